// Checks the validity period of a certificate.
#pragma once

#include <cstdint>
#include <string_view>

#include "walrus/net/tls/tls_context.h"

namespace walrus::net {

// Returns "has expired" or "is not valid yet" for the first certificate of a PEM file or key store.
// Returns "" if the certificate is valid at the Unix time `now_s`, or if there is none.
std::string_view validity_problem(std::string_view content, std::int64_t now_s,
                                  const std::optional<StorePasswords>& passwords = {});

}  // namespace walrus::net
