// The syntax of Java's login configuration (JAAS).
//
// The parsers fail with kInvalidArgument.  A message has the line number, and never quotes the
// text, which has passwords.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/base/result.h"

namespace walrus::protocol {

struct LoginModule {
    std::string class_name;
    std::map<std::string, std::string> options = {};  // The last value of a repeated name counts.
};

using JaasSections = std::map<std::string, std::vector<LoginModule>>;  // By name.

// Parses the value of sasl.jaas.config, which has exactly one login module.
Result<LoginModule> parse_jaas_entry(std::string_view text);

// Parses a JAAS file.  It does not expand system properties.
Result<JaasSections> parse_jaas_file(std::string_view text);

}  // namespace walrus::protocol
