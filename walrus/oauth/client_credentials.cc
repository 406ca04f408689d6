#include "walrus/oauth/client_credentials.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <mutex>

#include "walrus/base/printable.h"
#include "walrus/base/text.h"
#include "walrus/http/http_client.h"
#include "walrus/http/url.h"
#include "walrus/oauth/json.h"
#include "walrus/protocol/base64.h"

namespace walrus::oauth {
namespace {

constexpr std::uint32_t kTokenTimeoutMs = 10'000;
constexpr std::uint64_t kTokenRetryMs = 1'000;

// Uses expires_in, which does not depend on the provider's clock, and else the claim exp.
std::uint64_t token_lifetime_ms(const Json& response, std::uint64_t wall_ms) {
    constexpr double kUnknownLifetimeS = 300;
    constexpr double kLongestLifetimeS = 365 * 86'400;
    const std::string token = text_member(response, "access_token");
    const std::size_t begin = token.find('.') + 1;
    const auto claims = parse_object(
        base64url_decode(token.substr(begin, token.find('.', begin) - begin)).value_or(""));
    double seconds = kUnknownLifetimeS;
    if (claims && member(*claims, "exp").is_number())
        seconds = claims->at("exp").get<double>() - static_cast<double>(wall_ms) / 1'000;
    if (const auto text = parse_number<std::uint32_t>(text_member(response, "expires_in")))
        seconds = *text;
    if (member(response, "expires_in").is_number())
        seconds = response.at("expires_in").get<double>();
    return static_cast<std::uint64_t>(std::clamp(seconds, 1.0, kLongestLifetimeS) * 1'000);
}

Result<AccessToken> request_token(const ClientCredentials& credentials, std::uint64_t wall_ms) {
    const auto failure = [&](Errc code, const std::string& cause) {
        return Error{code,
                     printable(fmt::format("cannot obtain a token for client '{}' from {}: {}",
                                           credentials.client_id, credentials.token_url, cause))};
    };
    const auto address = http::parse_web_address(credentials.token_url);
    if (!address)
        return failure(Errc::kInvalidArgument,
                       "sasl.oauthbearer.token.endpoint.url must be an http or https URL");
    http::Fields form = {{"grant_type", "client_credentials"}};
    if (!credentials.scope.empty()) form["scope"] = credentials.scope;
    if (!credentials.audience.empty()) form["audience"] = credentials.audience;
    const std::string body = http::query_string(form);
    const std::string basic =
        protocol::base64_encode(http::uri_encode(credentials.client_id) + ":" +
                                http::uri_encode(credentials.client_secret));
    const auto response =
        http::HttpClient(credentials.ca_file, "https.ca.location")
            .send({.method = "POST",
                   .url = credentials.token_url,
                   .headers = {{"accept", "application/json"},
                               {"authorization", "Basic " + basic},
                               {"content-type", "application/x-www-form-urlencoded"}},
                   .body = body,
                   .limit_bytes = 1 << 20,
                   .timeout_ms = kTokenTimeoutMs,
                   .avoids_proxy = address->is_loopback});
    if (!response) return failure(response.error().code, response.error().message);
    const Json document = parse_object(response->body).value_or(Json::object());
    if (response->status >= 500 || response->status == 429)
        return failure(Errc::kIo,
                       fmt::format("the provider responded with status {}", response->status));
    if (!response->is_success() || text_member(document, "access_token").empty())
        return failure(
            Errc::kInvalidArgument,
            fmt::format(
                "the provider responded with status {} and no token (error: {}); check the "
                "URL, sasl.oauthbearer.client.id, sasl.oauthbearer.client.secret, "
                "sasl.oauthbearer.scope and sasl.oauthbearer.audience",
                response->status,
                shown(member(document, document.contains("error_description") ? "error_description"
                                                                              : "error"))));
    return AccessToken{text_member(document, "access_token"),
                       wall_ms + token_lifetime_ms(document, wall_ms)};
}

struct CachedToken {
    AccessToken token;
    Status failure;
    std::uint64_t renew_ms = 0;
};

}  // namespace

Result<AccessToken> client_token(const ClientCredentials& credentials, Clock& clock) {
    // They are never destroyed, because a thread of librdkafka can outlive main().
    static auto* const mutex = new std::mutex;
    static auto* const cache = new std::map<ClientCredentials, CachedToken>;
    const std::scoped_lock lock(*mutex);
    CachedToken& cached = (*cache)[credentials];
    if (const std::uint64_t now_ms = clock.wall_ms(); now_ms >= cached.renew_ms) {
        const Result<AccessToken> token = request_token(credentials, now_ms);
        cached = token ? CachedToken{*token, {}, (now_ms + token->expires_ms) / 2}
                       : CachedToken{cached.token, token.error(), clock.wall_ms() + kTokenRetryMs};
    }
    if (cached.failure || clock.wall_ms() < cached.token.expires_ms) return cached.token;
    return cached.failure.error();
}

}  // namespace walrus::oauth
