#include "walrus/oauth/token_verifier.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace walrus::oauth {

void TokenVerifier::configure(TokenRules rules, const std::vector<KeySource>& sources,
                              const std::string& directory) {
    const MutexLock lock(mutex_);
    Configuration next{std::move(rules), {}};
    for (const KeySource& source : sources) {
        const auto old = std::ranges::find_if(current_->fetchers, [&](const auto& fetcher) {
            return fetcher->source().name() == source.name();
        });
        const bool is_known = old != current_->fetchers.end();
        if (is_known && (*old)->source() == source) {
            (*old)->request_fetch();
            next.fetchers.push_back(*old);
        } else {
            next.fetchers.push_back(std::make_shared<KeyFetcher>(
                source, directory, disk_, clock_, is_known ? (*old)->status() : KeyStatus()));
        }
    }
    std::erase_if(stopping_, [](const auto& fetcher) { return fetcher->has_stopped(); });
    for (const std::shared_ptr<KeyFetcher>& fetcher : current_->fetchers)
        if (std::ranges::count(next.fetchers, fetcher) == 0)
            stopping_.emplace_back(fetcher)->stop();
    current_ = std::make_shared<const Configuration>(std::move(next));
}

std::shared_ptr<const TokenVerifier::Configuration> TokenVerifier::current() const {
    const MutexLock lock(mutex_);
    return current_;
}

Verification TokenVerifier::verify(std::string_view token, bool may_refresh) const {
    const std::shared_ptr<const Configuration> configuration = current();
    std::function<bool()> has_refreshed;
    const auto check_signature = [&](const std::string& issuer, const SignedText& text) -> Status {
        const auto found = std::ranges::find_if(configuration->fetchers, [&](const auto& fetcher) {
            return !fetcher->source().jwks_url.empty() || fetcher->source().issuer == issuer;
        });
        if (found == configuration->fetchers.end())
            return Error{Errc::kInvalidArgument, "OAUTHBEARER has just been turned off"};
        const KeyStatus status = (*found)->status();
        Status verified =
            status.keys != nullptr
                ? status.keys->verify(text)
                : Error{Errc::kBusy, fmt::format("the broker has no keys from {}", status.source)};
        if (!verified && may_refresh)
            has_refreshed = [weak = std::weak_ptr(*found), number = (*found)->request_fetch(),
                             had_keys = status.keys != nullptr] {
                const std::shared_ptr<KeyFetcher> fetcher = weak.lock();
                return fetcher == nullptr || fetcher->has_fetched(number) ||
                       (!had_keys && fetcher->status().keys != nullptr);
            };
        // The key may be new, and clients do not try again after a rejection.
        if (!verified && status.keys != nullptr && status.is_failing)
            return Error{Errc::kBusy, fmt::format("{}, and the broker cannot fetch newer keys",
                                                  verified.error().message)};
        return verified;
    };
    auto identity = verify_token(token, configuration->rules, clock_.wall_ms(), check_signature);
    return {std::move(identity), std::move(has_refreshed)};
}

std::vector<KeyStatus> TokenVerifier::key_status() const {
    const std::shared_ptr<const Configuration> configuration = current();
    std::vector<KeyStatus> all;
    all.reserve(configuration->fetchers.size());
    for (const auto& fetcher : configuration->fetchers) all.push_back(fetcher->status());
    return all;
}

}  // namespace walrus::oauth
