#include "walrus/protocol/scram.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>
#include <utility>
#include <vector>

#include "walrus/base/assert.h"
#include "walrus/protocol/base64.h"

namespace walrus::protocol {
namespace {

constexpr std::array kHashes = {ScramHash::kSha256, ScramHash::kSha512};
constexpr std::size_t kLongestMessage = 4096;
constexpr std::size_t kShortestSalt = 4;  // Administrators' clients choose it; ours take more.

const EVP_MD* digest_of(ScramHash hash) {
    return hash == ScramHash::kSha256 ? EVP_sha256() : EVP_sha512();
}

std::size_t size_of(ScramHash hash) {
    return static_cast<std::size_t>(EVP_MD_get_size(digest_of(hash)));
}

const unsigned char* bytes_of(std::string_view text) {
    return reinterpret_cast<const unsigned char*>(text.data());
}

unsigned char* bytes_of(std::string& text) {
    return reinterpret_cast<unsigned char*>(text.data());
}

std::string hash_of(ScramHash hash, std::string_view text) {
    std::string out(size_of(hash), '\0');
    const int done =
        EVP_Digest(text.data(), text.size(), bytes_of(out), nullptr, digest_of(hash), nullptr);
    WALRUS_ASSERT(done == 1);
    return out;
}

std::string hmac(ScramHash hash, std::string_view key, std::string_view text) {
    std::string out(size_of(hash), '\0');
    unsigned int size = 0;
    const unsigned char* const done =
        HMAC(digest_of(hash), key.data(), static_cast<int>(key.size()), bytes_of(text), text.size(),
             bytes_of(out), &size);
    WALRUS_ASSERT(done != nullptr && size == out.size());
    return out;
}

std::optional<std::string> from_base64(std::string_view text) {
    const auto bytes = text.size() > kLongestMessage ? std::nullopt : base64_decode(text);
    // Another text with the same bytes is none: it has bits behind the last byte.
    return bytes && !text.empty() && base64_encode(*bytes) == text ? bytes : std::nullopt;
}

Error malformed(const std::string& what) {
    return {Errc::kInvalidArgument, "SCRAM: " + what};
}

// What is before the next `end`, which goes with it.
std::string_view take_until(std::string_view& rest, char end) {
    std::size_t size = 0;
    while (size < rest.size() && rest[size] != end) ++size;
    const std::string_view taken = rest.substr(0, size);
    rest.remove_prefix(std::min(size + 1, rest.size()));
    return taken;
}

// Takes "x=..." up to the next comma from the front of `rest`; nothing: something else is there.
std::optional<std::string_view> take_attribute(std::string_view& rest, char name) {
    if (rest.size() < 2 || rest[0] != name || rest[1] != '=') return std::nullopt;
    return take_until(rest, ',').substr(2);
}

// "=2C" is a comma and "=3D" an equals sign.
std::optional<std::string> parse_name(std::string_view text) {
    std::string name;
    while (!text.empty()) {
        const bool is_comma = text.starts_with("=2C");
        if (text.front() == '=' && !is_comma && !text.starts_with("=3D")) return std::nullopt;
        const bool is_plain = text.front() != '=';
        name.push_back(is_plain ? text.front() : is_comma ? ',' : '=');
        text.remove_prefix(is_plain ? 1 : 3);
    }
    return name.empty() ? std::nullopt : std::optional(std::move(name));
}

}  // namespace

std::string_view mechanism_name(ScramHash hash) {
    return hash == ScramHash::kSha256 ? "SCRAM-SHA-256" : "SCRAM-SHA-512";
}

Result<ScramHash> parse_mechanism(std::string_view name) {
    const auto found = std::ranges::find(kHashes, name, &mechanism_name);
    if (found != kHashes.end()) return *found;
    return Error{Errc::kInvalidArgument,
                 "mechanism '" + std::string(name) + "': must be SCRAM-SHA-256 or SCRAM-SHA-512"};
}

std::string salt_password(ScramHash hash, std::string_view password, std::string_view salt,
                          std::uint32_t rounds) {
    std::string salted(size_of(hash), '\0');
    const int done =
        PKCS5_PBKDF2_HMAC(password.data(), static_cast<int>(password.size()), bytes_of(salt),
                          static_cast<int>(salt.size()), static_cast<int>(rounds), digest_of(hash),
                          static_cast<int>(salted.size()), bytes_of(salted));
    WALRUS_ASSERT(done == 1);
    return salted;
}

ScramSecret make_secret(ScramHash hash, std::string_view password, std::string salt,
                        std::uint32_t rounds) {
    const std::string salted = salt_password(hash, password, salt, rounds);
    return secret_of_salted(hash, salted, std::move(salt), rounds);
}

bool is_password_of(ScramHash hash, const ScramSecret& secret, std::string_view password) {
    const std::string key = make_secret(hash, password, secret.salt, secret.rounds).stored_key;
    return key.size() == secret.stored_key.size() &&
           CRYPTO_memcmp(key.data(), secret.stored_key.data(), key.size()) == 0;
}

ScramSecret secret_of_salted(ScramHash hash, std::string_view salted, std::string salt,
                             std::uint32_t rounds) {
    return {.salt = std::move(salt),
            .stored_key = hash_of(hash, hmac(hash, salted, "Client Key")),
            .server_key = hmac(hash, salted, "Server Key"),
            .rounds = rounds};
}

std::string secret_text(const ScramSecret& secret) {
    return "salt=" + base64_encode(secret.salt) +
           ",stored_key=" + base64_encode(secret.stored_key) +
           ",server_key=" + base64_encode(secret.server_key) +
           ",iterations=" + std::to_string(secret.rounds);
}

Result<ScramSecret> parse_secret(ScramHash hash, std::string_view text) {
    ScramSecret secret;
    bool has_rounds = false;
    while (!text.empty()) {
        std::string_view value = take_until(text, ',');
        const std::string_view name = take_until(value, '=');
        const std::string key(name);
        if (name == "iterations") {
            const auto [stop, error] =
                std::from_chars(value.data(), value.data() + value.size(), secret.rounds);
            has_rounds = error == std::errc{} && stop == value.data() + value.size() &&
                         secret.rounds >= kFewestRounds && secret.rounds <= kMostRounds;
            if (!has_rounds)
                return malformed("iterations: must be a number from " +
                                 std::to_string(kFewestRounds) + " to " +
                                 std::to_string(kMostRounds));
            continue;
        }
        std::string* const place = name == "salt"         ? &secret.salt
                                   : name == "stored_key" ? &secret.stored_key
                                   : name == "server_key" ? &secret.server_key
                                                          : nullptr;
        if (place == nullptr) return malformed("'" + key + "' is no part of a secret");
        auto bytes = from_base64(value);
        if (!bytes) return malformed(key + ": must be base64");
        *place = *std::move(bytes);
    }
    const std::size_t size = size_of(hash);
    if (!has_rounds || secret.salt.size() < kShortestSalt || secret.stored_key.size() != size ||
        secret.server_key.size() != size)
        return malformed("a secret has salt, stored_key, server_key and iterations, and keys of " +
                         std::to_string(size) + " bytes");
    return secret;
}

Result<std::string> ScramLogin::begin(std::string_view message) {
    if (message.size() > kLongestMessage) return malformed("the first message is too long");
    std::string_view rest = message;
    // 'y': it knows how to bind a login to its channel, and that we do not.
    if (!rest.starts_with("n,") && !rest.starts_with("y,"))
        return malformed("the client wants to bind its login to the channel, or sent no SCRAM");
    rest.remove_prefix(2);
    const auto for_whom = take_attribute(rest, 'a');
    if (!for_whom && !rest.starts_with(',')) return malformed("the first message has no header");
    if (!for_whom) rest.remove_prefix(1);
    header_ = message.substr(0, message.size() - rest.size());
    exchange_ = rest;
    const auto name = take_attribute(rest, 'n');
    const auto nonce = take_attribute(rest, 'r');
    const auto user = name ? parse_name(*name) : std::nullopt;
    if (!user || !nonce || nonce->empty())
        return malformed("the first message has no name, or no nonce");
    if (for_whom && parse_name(*for_whom) != user)
        return malformed("nobody may log in for somebody else");
    if (rest.find("tokenauth=true") != std::string_view::npos)
        return malformed("there are no delegation tokens");
    user_ = *user;
    secret_ = secret_of_(user_);
    nonce_.insert(0, *nonce);
    std::string answer = "r=" + nonce_ + ",s=" + base64_encode(secret_.salt) +
                         ",i=" + std::to_string(secret_.rounds);
    exchange_ += "," + answer;
    return answer;
}

Result<std::string> ScramLogin::finish(std::string_view message) {
    const std::string exchange = std::exchange(exchange_, {});
    if (message.size() > kLongestMessage || exchange.empty())
        return malformed("the last message is too long, or none is due");
    std::string_view rest = message;
    const auto header = take_attribute(rest, 'c');
    const auto nonce = take_attribute(rest, 'r');
    // As Kafka does: librdkafka 2.0 has its own nonce in front of it once more.
    const bool is_ours = nonce && nonce->ends_with(nonce_);
    if (!header || from_base64(*header) != header_ || !is_ours)
        return malformed("the last message belongs to another login");
    const std::size_t at = message.rfind(",p=");
    if (at == std::string_view::npos) return malformed("the last message has no proof");
    const auto proof = from_base64(message.substr(at + 3));
    if (!proof || proof->size() != size_of(hash_)) return malformed("the proof is none");

    const std::string everything = exchange + "," + std::string(message.substr(0, at));
    std::string client_key = hmac(hash_, secret_.stored_key, everything);
    std::ranges::transform(client_key, *proof, client_key.begin(),
                           [](char a, char b) { return static_cast<char>(a ^ b); });
    const std::string stored_key = hash_of(hash_, client_key);
    const bool is_right =
        CRYPTO_memcmp(stored_key.data(), secret_.stored_key.data(), stored_key.size()) == 0;
    if (!is_right) return Error{Errc::kNotFound, "the user or the password is wrong"};
    return "v=" + base64_encode(hmac(hash_, secret_.server_key, everything));
}

ScramClient::ScramClient(ScramHash hash, std::string_view user, std::string nonce)
    : hash_(hash), nonce_(std::move(nonce)) {
    for (const char c : user) said_ += c == ',' ? "=2C" : c == '=' ? "=3D" : std::string(1, c);
    said_ += ",r=" + nonce_;
}

Result<std::string> ScramClient::last(std::string_view answer, std::string_view password) {
    const Error senseless{Errc::kInvalidArgument, "login: the server's answer makes no sense"};
    const std::size_t salt_at = answer.find(",s=");
    const std::size_t rounds_at = answer.find(",i=", salt_at);
    if (rounds_at == answer.npos || !answer.starts_with("r=" + nonce_)) return senseless;
    const auto salt = from_base64(answer.substr(salt_at + 3, rounds_at - salt_at - 3));
    std::uint32_t rounds = 0;
    std::from_chars(answer.data() + rounds_at + 3, answer.data() + answer.size(), rounds);
    if (!salt || rounds < kFewestRounds || rounds > kMostRounds) return senseless;

    const std::string salted = salt_password(hash_, password, *salt, rounds);
    const ScramSecret secret = secret_of_salted(hash_, salted, *salt, rounds);
    const std::string message = "c=biws," + std::string(answer.substr(0, salt_at));
    const std::string exchange = said_ + "," + std::string(answer) + "," + message;
    std::string key = hmac(hash_, salted, "Client Key");
    const std::string signature = hmac(hash_, secret.stored_key, exchange);
    for (std::size_t i = 0; i < key.size(); ++i) key[i] ^= signature[i];
    proof_ = "v=" + base64_encode(hmac(hash_, secret.server_key, exchange));
    return message + ",p=" + base64_encode(key);
}

}  // namespace walrus::protocol
