// Checks the validity period of a certificate.
#pragma once

#include <cstdint>
#include <string_view>

namespace walrus::net {

// Returns "has expired" or "is not valid yet" for the first certificate in `pem`.  Returns "" if
// the certificate is valid at the Unix time `now_s`, or if there is none.
std::string_view validity_problem(std::string_view pem, std::int64_t now_s);

}  // namespace walrus::net
