#include "walrus/node/kafka/sasl.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "walrus/base/printable.h"
#include "walrus/oauth/sasl_message.h"
#include "walrus/oauth/token_verifier.h"

namespace walrus::node::kafka {

using namespace protocol::kafka;

namespace {

constexpr std::array kMechanisms = {protocol::ScramHash::kSha256, protocol::ScramHash::kSha512};

// 128 bits, in letters.
std::string draw_nonce(Random& random) {
    std::string nonce;
    for (int i = 0; i < 2; ++i)
        for (std::uint64_t bits = random.next(), digit = 0; digit < 16; ++digit, bits >>= 4)
            nonce.push_back(static_cast<char>('a' + bits % 16));
    return nonce;
}

std::vector<std::string> offered_mechanisms(const Admission& admission) {
    std::vector<std::string> names;
    if (admission.users != nullptr) {
        for (const protocol::ScramHash hash : kMechanisms)
            names.emplace_back(protocol::mechanism_name(hash));
        if (admission.takes_passwords || !admission.mechanisms.empty()) names.emplace_back("PLAIN");
    }
    if (admission.tokens != nullptr &&
        (admission.takes_passwords || admission.takes_plaintext_tokens))
        names.emplace_back(oauth::kMechanism);
    std::erase_if(names, [&listed = admission.mechanisms](const std::string& name) {
        return !listed.empty() && std::ranges::count(listed, name) == 0;
    });
    return names;
}

Sasl::Step failed_step(const std::string& user, const std::string& why) {
    return {ErrorCode::kSaslAuthenticationFailed, "Authentication failed: " + why, why, user};
}

}  // namespace

bool Sasl::is_open_to_strangers(ApiKey key) {
    return key == ApiKey::kApiVersions || key == ApiKey::kSaslHandshake ||
           key == ApiKey::kSaslAuthenticate;
}

SaslHandshakeResponse Sasl::begin(const Admission& admission, Random& random, std::int16_t version,
                                  const std::string& mechanism) {
    if (stage_ == Stage::kTokenRejected) return {.error = ErrorCode::kIllegalSaslState};
    stage_ = Stage::kIdle;
    if (!admission.has_sasl() || (has_logged_in() && !has_expiry()))
        return {.error = ErrorCode::kIllegalSaslState};
    if (has_logged_in()) session_end_ms_ = 0;
    SaslHandshakeResponse response{.mechanisms = offered_mechanisms(admission)};
    if (std::ranges::count(response.mechanisms, mechanism) == 0) {
        response.error = ErrorCode::kUnsupportedSaslMechanism;
        return response;
    }
    admission_ = admission;
    mechanism_ = mechanism;
    is_bare_ = version == 0;
    stage_ = mechanism == "PLAIN" ? Stage::kPassword : Stage::kToken;
    if (const auto hash = protocol::parse_mechanism(mechanism)) {
        stage_ = Stage::kScramFirst;
        scram_.emplace(*hash, draw_nonce(random),
                       [admission, hash = *hash](const std::string& user) {
                           return admission.secret(user, hash)
                               .value_or(admission.users->secret_of(user, hash));
                       });
    }
    return response;
}

Sasl::Step Sasl::step(Bytes message, std::uint64_t now_ms) {
    const Stage stage = std::exchange(stage_, Stage::kIdle);
    switch (stage) {
        case Stage::kIdle:
            return {ErrorCode::kIllegalSaslState,
                    "SaslAuthenticate requires a successful SaslHandshake first"};
        case Stage::kPassword: return check_password(as_text(message), now_ms);
        case Stage::kToken: token_message_ = as_text(message); return check_token(true, now_ms);
        case Stage::kTokenRejected:
            return {ErrorCode::kSaslAuthenticationFailed,
                    std::string(oauth::kInvalidTokenResponse)};
        case Stage::kScramFirst:
        case Stage::kScramFinal: break;
    }
    Result<std::string> response = stage == Stage::kScramFirst ? scram_->begin(as_text(message))
                                                               : scram_->finish(as_text(message));
    if (!response) return failed_step(scram_->user(), response.error().message);
    if (stage == Stage::kScramFinal)
        return complete(scram_->user(), *std::move(response), 0, now_ms);
    stage_ = Stage::kScramFinal;
    return {.text = *std::move(response)};
}

Sasl::Step Sasl::resume(std::uint64_t now_ms) {
    return check_token(false, now_ms);
}

// The message has an authorization id, a user and a password, separated by zeros (RFC 4616).
Sasl::Step Sasl::check_password(std::string_view message, std::uint64_t now_ms) {
    constexpr std::uint32_t kMaxPlainRounds = 16'384;  // They run on the event loop.
    const std::string why = "invalid user name or password";
    const std::size_t first = message.find('\0');
    const std::size_t second = message.find('\0', first + 1);
    if (second == message.npos) return failed_step("", why);
    const std::string user(message.substr(first + 1, second - first - 1));
    const auto own = admission_.plain_users.find(admission_.listener);
    const Admission source =
        own == admission_.plain_users.end() ? admission_ : Admission{.users = own->second};
    const bool has_only_second =
        !source.secret(user, kMechanisms[0]) && source.secret(user, kMechanisms[1]);
    const protocol::ScramHash hash = kMechanisms[has_only_second ? 1 : 0];
    const auto known = source.secret(user, hash);
    const protocol::ScramSecret secret = known.value_or(source.users->secret_of(user, hash));
    const bool is_valid = secret.rounds <= kMaxPlainRounds &&
                          protocol::is_password_of(hash, secret, message.substr(second + 1)) &&
                          (first == 0 || message.substr(0, first) == user);
    return is_valid ? complete(user, {}, 0, now_ms) : failed_step(known ? user : "", why);
}

Sasl::Step Sasl::check_token(bool may_wait, std::uint64_t now_ms) {
    std::string message = std::exchange(token_message_, {});
    const auto parsed = oauth::parse_client_message(message);
    if (!parsed) return failed_step("", parsed.error().message);
    oauth::Verification verification = admission_.tokens->verify(parsed->token, may_wait);
    if (verification.has_refreshed) {
        token_message_ = std::move(message);
        return {.is_ready = std::move(verification.has_refreshed)};
    }
    const Result<oauth::TokenIdentity>& identity = verification.identity;
    if (!identity && identity.error().code == Errc::kBusy)
        return {.rejection = "cannot verify the OAUTHBEARER token: " + identity.error().message,
                .disconnects = true};
    if (!identity) {
        stage_ = Stage::kTokenRejected;
        return {
            .text = std::string(oauth::kInvalidTokenResponse),
            .rejection = "the OAUTHBEARER token is invalid, because " + identity.error().message};
    }
    const std::string& id = parsed->authorization_id;
    if (!id.empty() && id != identity->principal && id != identity->subject)
        return failed_step(identity->principal,
                           "the authorization id is not the token's principal");
    return complete(identity->principal, {}, identity->lifetime_ms, now_ms);
}

Sasl::Step Sasl::complete(std::string principal, std::string response, std::uint64_t lifetime_ms,
                          std::uint64_t now_ms) {
    if (has_logged_in() && (principal != principal_ || mechanism_ != session_mechanism_))
        return failed_step(
            principal_,
            fmt::format("a session of '{}' with {} cannot re-authenticate as '{}' with {}",
                        printable(principal_), session_mechanism_, printable(principal),
                        mechanism_));
    if (admission_.max_session_ms != 0 &&
        (lifetime_ms == 0 || lifetime_ms > admission_.max_session_ms))
        lifetime_ms = admission_.max_session_ms;
    principal_ = std::move(principal);
    session_mechanism_ = mechanism_;
    session_end_ms_ = lifetime_ms == 0 ? UINT64_MAX : now_ms + lifetime_ms;
    return {.text = std::move(response), .is_complete = true, .session_lifetime_ms = lifetime_ms};
}

}  // namespace walrus::node::kafka
