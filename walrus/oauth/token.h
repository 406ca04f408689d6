// Verifies a signed JSON Web Token (RFC 7519).  Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/oauth/key_set.h"

namespace walrus::oauth {

inline constexpr std::size_t kMaxTokenBytes = 64 << 10;

struct TokenRules {
    std::vector<std::string> issuers = {};    // If there is none, the issuer is not checked.
    std::vector<std::string> audiences = {};  // If there is none, the audience is not checked.
    std::string audience_claim = "aud";
    std::string subject_claim = "sub";
    std::string scope_claim = "scope";
    std::string principal_prefix = {};
    std::uint64_t clock_skew_ms = 30'000;
};

struct TokenIdentity {
    std::string subject;
    std::string principal;          // The subject with the prefix.
    std::uint64_t lifetime_ms = 0;  // The time for which a session may last.  It is positive.
};

// Verifies a signature with the keys of the issuer.
using SignatureCheck = std::function<Status(const std::string& issuer, const SignedText&)>;

// Fails with kInvalidArgument, or with the error of `check_signature`.  The message completes the
// sentence "The token is invalid, because", and never contains the token.
Result<TokenIdentity> verify_token(std::string_view token, const TokenRules& rules,
                                   std::uint64_t wall_ms, const SignatureCheck& check_signature);

}  // namespace walrus::oauth
