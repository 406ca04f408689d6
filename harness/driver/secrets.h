// Keeps passwords and private keys out of bundles, reports and messages.
#pragma once

#include <string>
#include <string_view>

#include "harness/driver/driver.h"

namespace walrus::harness {

inline constexpr std::string_view kMaskedSecret = "[hidden]";
// A driver keeps the keys and passwords that it creates in this directory, below its own.
inline constexpr const char* kCredentialsDirectory = "credentials";

// Returns true if a setting or client property of this name holds a secret.
bool is_secret(std::string_view name);

// Returns `settings` with kMaskedSecret in place of every secret value.
Settings mask_secrets(Settings settings);

// Masks one command-line word such as "sasl.password=x" or "--set=a.b={ password = 'x' }".  The
// rest of the word after the first secret name and its "=" is replaced.
std::string mask_secret_argument(const std::string& word);

}  // namespace walrus::harness
