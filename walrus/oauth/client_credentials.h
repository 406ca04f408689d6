// Obtains access tokens with the client credentials grant (RFC 6749, section 4.4).
#pragma once

#include <compare>
#include <cstdint>
#include <string>

#include "walrus/base/clock.h"
#include "walrus/base/result.h"

namespace walrus::oauth {

struct ClientCredentials {
    std::string token_url = {};
    std::string client_id = {};
    std::string client_secret = {};
    std::string scope = {};
    std::string ca_file = {};
    std::string audience = {};  // Auth0 requires this parameter, which RFC 6749 does not have.

    auto operator<=>(const ClientCredentials&) const = default;
};

struct AccessToken {
    std::string value = {};
    std::uint64_t expires_ms = 0;  // By the wall clock.
};

// Returns a token, which all clients of this process share for the first half of its lifetime, or
// until its end while the provider is down.  It blocks, and any thread may call it.
// kInvalidArgument: the provider rejects the credentials.  kIo, kTimeout: it cannot be reached.
Result<AccessToken> client_token(const ClientCredentials& credentials, Clock& clock);

}  // namespace walrus::oauth
