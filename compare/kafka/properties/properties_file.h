// Parses the client properties files of librdkafka and of the Java client.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "harness/driver/driver.h"

namespace walrus::compare {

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
// Returns the items of a comma-separated list, without surrounding white space.
std::vector<std::string> split_property_list(std::string_view value);
std::string_view trim_property(std::string_view text);
std::string lower_case_property(std::string value);

}  // namespace walrus::compare
