#include "walrus/node/kafka/sasl.h"

#include <array>
#include <utility>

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

}  // namespace

bool Sasl::is_open_to_strangers(ApiKey key) {
    return key == ApiKey::kApiVersions || key == ApiKey::kSaslHandshake ||
           key == ApiKey::kSaslAuthenticate;
}

SaslHandshakeResponse Sasl::begin(const Admission& admission, Random& random, std::int16_t version,
                                  const std::string& mechanism) {
    SaslHandshakeResponse response;
    login_.reset();
    plain_.reset();
    is_bare_ = version == 0;
    if (admission.users == nullptr || is_done_) {
        response.error = ErrorCode::kIllegalSaslState;
        return response;
    }
    for (const protocol::ScramHash hash : kMechanisms)
        response.mechanisms.emplace_back(protocol::mechanism_name(hash));
    if (admission.takes_passwords) response.mechanisms.emplace_back("PLAIN");
    if (admission.takes_passwords && mechanism == "PLAIN") {
        plain_ = admission;
        return response;
    }
    const auto hash = protocol::parse_mechanism(mechanism);
    if (!hash) {
        response.error = ErrorCode::kUnsupportedSaslMechanism;
        return response;
    }
    login_.emplace(*hash, draw_nonce(random), [admission, hash = *hash](const std::string& user) {
        return admission.secret(user, hash).value_or(admission.users->secret_of(user, hash));
    });
    has_begun_ = false;
    return response;
}

// RFC 4616: as whom, who, and the password, with zeros between them.
Sasl::Step Sasl::check_password(std::string_view message) {
    constexpr std::uint32_t kMostPlainRounds = 16'384;  // They are the loop's to do.
    const Admission admission = *std::exchange(plain_, {});
    const Step refusal{ErrorCode::kSaslAuthenticationFailed,
                       "Authentication failed: invalid user name or password"};
    const std::size_t first = message.find('\0');
    const std::size_t second = message.find('\0', first + 1);
    if (second == message.npos) return refusal;
    const std::string user(message.substr(first + 1, second - first - 1));
    const bool has_only_second =
        !admission.secret(user, kMechanisms[0]) && admission.secret(user, kMechanisms[1]);
    const protocol::ScramHash hash = kMechanisms[has_only_second ? 1 : 0];
    const auto known = admission.secret(user, hash);
    const protocol::ScramSecret secret = known.value_or(admission.users->secret_of(user, hash));
    user_ = known ? user : "";
    is_done_ = secret.rounds <= kMostPlainRounds &&
               protocol::is_password_of(hash, secret, message.substr(second + 1)) &&
               (first == 0 || message.substr(0, first) == user);
    return is_done_ ? Step() : refusal;
}

Sasl::Step Sasl::step(Bytes message) {
    if (plain_) return check_password(as_text(message));
    if (!login_)
        return {ErrorCode::kIllegalSaslState,
                "SaslAuthenticate requires a successful SaslHandshake first"};
    const bool is_last = std::exchange(has_begun_, true);
    Result<std::string> answer =
        is_last ? login_->finish(as_text(message)) : login_->begin(as_text(message));
    if (answer && !is_last) return {.text = *std::move(answer)};
    user_ = login_->user();
    is_done_ = answer.has_value();
    login_.reset();
    if (answer) return {.text = *std::move(answer)};
    return {ErrorCode::kSaslAuthenticationFailed,
            "Authentication failed: " + answer.error().message};
}

}  // namespace walrus::node::kafka
