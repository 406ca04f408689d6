// Reads the users of SASL from Java's login configuration (JAAS).
#pragma once

#include <map>
#include <string>

#include "walrus/base/result.h"

namespace walrus::node::properties {

using Passwords = std::map<std::string, std::string>;  // By user.

// In these functions, `text` is the value of sasl.jaas.config if `listener` is empty.  Otherwise it
// is a JAAS file, of which the section LISTENER.KafkaServer or else KafkaServer applies.  They fail
// with kInvalidArgument if the text does not parse, and with kNotFound if it lacks the login
// module.

// Returns the users of the PlainLoginModule.
Result<Passwords> jaas_users(std::string_view text, const std::string& listener);
// Returns the user as whom the broker itself authenticates with PLAIN or a SCRAM mechanism, if any.
Result<Passwords> jaas_login(std::string_view text, const std::string& listener, bool is_scram);

}  // namespace walrus::node::properties
