// Recognises files that must stay out of a bundle.  This header is private to the module.
#pragma once

#include <string>
#include <string_view>

#include "harness/driver/secrets.h"

namespace walrus::harness {

// Returns true if the name is that of a key or a credential, or if the content has a secret, and
// adds the file's secrets to `secrets`.  `is_named_secret` says that the file is known to be one.
bool collect_file_secrets(const std::string& path, std::string_view content, SecretValues& secrets,
                          bool is_named_secret = false);

}  // namespace walrus::harness
