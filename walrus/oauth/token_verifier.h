// TokenVerifier: the rules for tokens that a broker applies now, with the keys that they need.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "walrus/oauth/key_fetcher.h"
#include "walrus/oauth/token.h"

namespace walrus::oauth {

struct Verification {
    // kNotFound: the token's key is unknown.  kBusy: the broker cannot fetch the keys.
    Result<TokenIdentity> identity;
    // It is set if the keys are being refreshed.  It returns true when a refresh of the keys has
    // ended that began after the verification.  The token may pass then.
    std::function<bool()> has_refreshed = {};
};

// Thread-safe.  `disk` and `clock` must outlive it.
class TokenVerifier {
public:
    TokenVerifier(env::Env& disk, Clock& clock) : disk_(disk), clock_(clock) {}

    // Replaces the rules, and keeps the keys of the sources that remain.  There is either one
    // source with a URL, or one for each issuer.  It does not block.
    void configure(TokenRules rules, const std::vector<KeySource>& sources,
                   const std::string& directory);
    // With `may_refresh`, an unknown key causes a refresh.
    Verification verify(std::string_view token, bool may_refresh) const;
    std::vector<KeyStatus> key_status() const;

private:
    struct Configuration {
        TokenRules rules;
        std::vector<std::shared_ptr<KeyFetcher>> fetchers;
    };

    std::shared_ptr<const Configuration> current() const;

    env::Env& disk_;
    Clock& clock_;
    mutable Mutex mutex_;  // It guards the rest.
    std::shared_ptr<const Configuration> current_ = std::make_shared<Configuration>();
    std::vector<std::shared_ptr<KeyFetcher>> stopping_;  // They are kept until their threads end.
};

}  // namespace walrus::oauth
