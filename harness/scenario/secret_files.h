// Recognises files that must stay out of a bundle.  This header is private to the module.
#pragma once

#include <string>
#include <string_view>

namespace walrus::harness {

// Returns true if the name is that of a key or a credential, if the content has a private key, or
// if the content assigns a literal value to a name such as "password".
bool may_hold_secret(const std::string& file_name, std::string_view content);

}  // namespace walrus::harness
