// Reads the users of SASL/PLAIN from Java's login configuration (JAAS).
#pragma once

#include <map>
#include <optional>
#include <string>

namespace walrus::node::properties {

// Returns the password of each user of the PlainLoginModule in a section, or nothing if the section
// has no such module.  The value of sasl.jaas.config is one section with the name "".
std::optional<std::map<std::string, std::string>> jaas_users(std::string_view text,
                                                             std::string_view section);

}  // namespace walrus::node::properties
