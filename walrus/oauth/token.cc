#include "walrus/oauth/token.h"

#include <fmt/format.h>

#include <algorithm>

#include "walrus/base/printable.h"
#include "walrus/base/text.h"
#include "walrus/oauth/json.h"

namespace walrus::oauth {
namespace {

constexpr std::size_t kMaxSubjectBytes = 1'024;
// A client needs about this much time to authenticate again.
constexpr std::int64_t kShortestSessionMs = 1'000;
// Clients convert the lifetime to nanoseconds, which must not overflow.
constexpr std::int64_t kLongestSessionMs = 366 * 86'400'000LL;

Error invalid_token(std::string why) {
    return {Errc::kInvalidArgument, std::move(why)};
}

std::optional<Json> decode_part(std::string_view part) {
    const std::optional<std::string> text = base64url_decode(part);
    return text ? parse_object(*text) : std::nullopt;
}

Result<SignedText> read_header(const Json& header) {
    SignedText signed_text{text_member(header, "alg"), {}, {}, {}};
    if (!is_signature_algorithm(signed_text.algorithm))
        return invalid_token(fmt::format("its alg is {}, and must be of the RS, PS or ES family",
                                         shown(member(header, "alg"))));
    if (header.contains("crit"))
        return invalid_token("it has the unknown critical headers " + shown(header.at("crit")));
    const Json& key_id = member(header, "kid");
    if (key_id.is_string())
        signed_text.key_id = key_id.get<std::string>();
    else if (!key_id.is_null())
        return invalid_token(fmt::format("its kid is {}, and must be a string", shown(key_id)));
    return signed_text;
}

bool is_one_of(const Json& value, const std::vector<std::string>& expected) {
    return value.is_string() && std::ranges::count(expected, value.get<std::string>()) > 0;
}

Status check_audience(const Json& claims, const TokenRules& rules) {
    const std::vector<std::string>& expected = rules.audiences;
    const Json& audience = member(claims, rules.audience_claim);
    const auto is_expected = [&](const Json& each) { return is_one_of(each, expected); };
    if (expected.empty() || is_expected(audience) ||
        (audience.is_array() && std::any_of(audience.begin(), audience.end(), is_expected)))
        return {};
    // Only the scopes are a list with spaces as separators (RFC 8693, section 4.2).
    if (rules.audience_claim == rules.scope_claim &&
        std::ranges::any_of(split_words(text_member(claims, rules.scope_claim)), is_expected))
        return {};
    return invalid_token(fmt::format("its {} is {}, but sasl_oauthbearer_expected_audience is {}",
                                     rules.audience_claim, shown(audience), shown(expected)));
}

// Returns how far the time of a claim lies in the future.
Result<std::int64_t> time_until_ms(const Json& claims, const std::string& name,
                                   std::uint64_t wall_ms) {
    constexpr double kFarthestMs = 1e15;
    const Json& time = member(claims, name);
    if (!time.is_number())
        return invalid_token(fmt::format("its {} is {}, and must be a number", name, shown(time)));
    return static_cast<std::int64_t>(std::clamp(
        time.get<double>() * 1'000 - static_cast<double>(wall_ms), -kFarthestMs, kFarthestMs));
}

Result<std::uint64_t> remaining_ms(const Json& claims, const TokenRules& rules,
                                   std::uint64_t wall_ms) {
    const auto skew_ms = static_cast<std::int64_t>(rules.clock_skew_ms);
    const Result<std::int64_t> left_ms = time_until_ms(claims, "exp", wall_ms);
    if (!left_ms) return left_ms.error();
    if (*left_ms + skew_ms <= 0)
        return invalid_token(
            fmt::format("it has expired: its exp is {}, the time is {}, and "
                        "sasl_oauthbearer_clock_skew_seconds is {}",
                        shown(claims.at("exp")), wall_ms / 1'000, skew_ms / 1'000));
    if (!member(claims, "nbf").is_null()) {
        const Result<std::int64_t> wait_ms = time_until_ms(claims, "nbf", wall_ms);
        if (!wait_ms) return wait_ms.error();
        if (*wait_ms > skew_ms)
            return invalid_token(
                fmt::format("it is not valid yet: its nbf is {}, the time is {}, and "
                            "sasl_oauthbearer_clock_skew_seconds is {}",
                            shown(claims.at("nbf")), wall_ms / 1'000, skew_ms / 1'000));
    }
    return static_cast<std::uint64_t>(
        std::min(kLongestSessionMs, *left_ms < kShortestSessionMs ? *left_ms + skew_ms : *left_ms));
}

Result<std::string> subject_of(const Json& claims, const TokenRules& rules) {
    std::string subject = text_member(claims, rules.subject_claim);
    const std::string principal = rules.principal_prefix + subject;
    if (subject.find_first_not_of(' ') != std::string::npos && subject.size() <= kMaxSubjectBytes &&
        printable(subject) == subject && principal != "ANONYMOUS" && principal != "*")
        return subject;
    return invalid_token(fmt::format(
        "its {} (sasl_oauthbearer_sub_claim_name) is {}, and must be a name of at most "
        "{} bytes, without control characters, other than ANONYMOUS and *",
        rules.subject_claim, shown(member(claims, rules.subject_claim)), kMaxSubjectBytes));
}

Result<TokenIdentity> check_claims(const Json& claims, const TokenRules& rules,
                                   std::uint64_t wall_ms) {
    if (!rules.issuers.empty() && !is_one_of(member(claims, "iss"), rules.issuers))
        return invalid_token(
            fmt::format("its iss is {}, but sasl_oauthbearer_expected_issuer is {}",
                        shown(member(claims, "iss")), shown(rules.issuers)));
    WALRUS_RETURN_IF_ERROR(check_audience(claims, rules));
    const Result<std::uint64_t> lifetime_ms = remaining_ms(claims, rules, wall_ms);
    if (!lifetime_ms) return lifetime_ms.error();
    const Json& scope = member(claims, rules.scope_claim);
    if (!scope.is_null() && !scope.is_string() && !scope.is_array())
        return invalid_token(fmt::format("its {} is {}, and must be a string or a list",
                                         rules.scope_claim, shown(scope)));
    const Result<std::string> subject = subject_of(claims, rules);
    if (!subject) return subject.error();
    return TokenIdentity{*subject, rules.principal_prefix + *subject, *lifetime_ms};
}

}  // namespace

// The claims are checked first, so that a token that could never pass causes no refresh of keys.
Result<TokenIdentity> verify_token(std::string_view token, const TokenRules& rules,
                                   std::uint64_t wall_ms, const SignatureCheck& check_signature) {
    if (token.size() > kMaxTokenBytes)
        return invalid_token(
            fmt::format("it has {} bytes, and the limit is {}", token.size(), kMaxTokenBytes));
    if (std::ranges::count(token, '.') != 2)
        return invalid_token(
            "it is not a signed JWT with three parts; opaque and encrypted tokens are not "
            "supported");
    const std::size_t first_dot = token.find('.');
    const std::size_t last_dot = token.rfind('.');
    const auto header = decode_part(token.substr(0, first_dot));
    const auto claims = decode_part(token.substr(first_dot + 1, last_dot - first_dot - 1));
    std::optional<std::string> signature = base64url_decode(token.substr(last_dot + 1));
    if (!header || !claims)
        return invalid_token(
            fmt::format("its {} is malformed: it must be a JSON object in base64url",
                        header ? "payload" : "header"));
    if (!signature) return invalid_token("its signature is malformed: it must be in base64url");
    Result<SignedText> signed_text = read_header(*header);
    if (!signed_text) return signed_text.error();
    signed_text->text = token.substr(0, last_dot);
    signed_text->signature = *std::move(signature);
    Result<TokenIdentity> identity = check_claims(*claims, rules, wall_ms);
    if (identity)
        WALRUS_RETURN_IF_ERROR(check_signature(text_member(*claims, "iss"), *signed_text));
    return identity;
}

}  // namespace walrus::oauth
