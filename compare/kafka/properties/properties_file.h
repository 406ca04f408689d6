// Parses the client properties files of librdkafka and of the Java client.
#pragma once

#include <string>
#include <string_view>

#include "harness/driver/driver.h"

namespace walrus::compare {

// Returns the properties in `text`.  A later line replaces an earlier one, as in both clients.
//
// Both formats have "name=value" lines and comments.  Java also has ":" and white space as
// separators, continued lines, and backslash escapes, while librdkafka takes a backslash literally.
// Escapes are therefore decoded only if the file has a property that only the Java client knows.
//
// Fails with kInvalidArgument, naming `path` and the line.  The message never quotes a value.
Result<harness::Settings> parse_properties(std::string_view text, const std::string& path);

}  // namespace walrus::compare
