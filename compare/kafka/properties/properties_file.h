// Parses the client properties files of librdkafka and of the Java client.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "harness/driver/driver.h"
#include "walrus/protocol/properties_text.h"

namespace walrus::compare {

using protocol::lower_case_property;
using protocol::split_property_list;
using protocol::trim_property;

enum class PropertySyntax { kDetect, kJava };

// Returns the properties in `text`.  A later line replaces an earlier one, as in both clients.
//
// Both formats have "name=value" lines and comments.  Java also has ":" and white space as
// separators, continued lines, and backslash escapes, while librdkafka takes a backslash literally.
// kDetect therefore decodes escapes only if the file has a property that only Java knows.
//
// Fails with kInvalidArgument, naming `path` and the line.  The message never quotes a value.
Result<harness::Settings> parse_properties(std::string_view text, const std::string& path,
                                           PropertySyntax syntax = PropertySyntax::kDetect);

// Returns the value of a property, or "" if it is not set.
std::string property_value(const harness::Settings& properties, const std::string& name);
// Removes a property, and returns its value.
std::optional<std::string> take_property(harness::Settings& properties, std::string_view name);

}  // namespace walrus::compare
