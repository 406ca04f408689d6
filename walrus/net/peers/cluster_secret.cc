#include "walrus/net/peers/cluster_secret.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include <array>
#include <utility>

#include "walrus/base/assert.h"

namespace walrus::net {
namespace {

// The size of a nonce, a key and a proof.
constexpr std::size_t kSecretPartBytes = 32;
// A secret can be Kafka's inter-broker password, so it is stretched as SCRAM stretches one.
constexpr int kSecretIterations = 4096;
constexpr std::string_view kSecretSalt = "walrus cluster secret";

constexpr std::string_view kSecretsDiffer =
    "the two brokers have no cluster secret in common; give all brokers the same "
    "cluster_secret_file";

unsigned char* octets(std::string& text) {
    return reinterpret_cast<unsigned char*>(text.data());
}

const unsigned char* octets(std::string_view text) {
    return reinterpret_cast<const unsigned char*>(text.data());
}

std::string random_secret_part() {
    std::string bytes(kSecretPartBytes, '\0');
    const int made = RAND_bytes(octets(bytes), kSecretPartBytes);
    WALRUS_ASSERT(made == 1);
    return bytes;
}

}  // namespace

ClusterSecret::ClusterSecret(std::span<const std::string> secrets) {
    WALRUS_ASSERT(!secrets.empty() && secrets.size() <= kMaxSecrets);
    for (const std::string& secret : secrets) {
        const int derived =
            PKCS5_PBKDF2_HMAC(secret.data(), static_cast<int>(secret.size()), octets(kSecretSalt),
                              kSecretSalt.size(), kSecretIterations, EVP_sha256(), kSecretPartBytes,
                              octets(keys_.emplace_back(kSecretPartBytes, '\0')));
        WALRUS_ASSERT(derived == 1);
    }
}

ClusterSecretPtr ClusterSecret::make_private() {
    return std::make_shared<const ClusterSecret>(std::array{random_secret_part()});
}

SecretHandshake::SecretHandshake(ClusterSecretPtr secret) : secret_(std::move(secret)) {}

SecretMessage SecretHandshake::begin() {
    WALRUS_ASSERT(secret_ != nullptr);
    nonces_ = random_secret_part();
    expected_ = SecretStep::kListenerNonce;
    return {SecretStep::kDialerNonce, nonces_};
}

std::optional<SecretMessage> SecretHandshake::receive(const SecretMessage& message,
                                                      std::string_view binding) {
    using enum SecretStep;
    if (message.step == kMismatch) return fail(kSecretsDiffer, std::nullopt);
    if (message.step == kNoSecret)
        return fail("the peer has no cluster secret; give all brokers the same cluster_secret_file",
                    std::nullopt);
    const std::size_t max_parts = message.step == kDialerProofs ? ClusterSecret::kMaxSecrets : 1;
    if (message.step != std::exchange(expected_, std::nullopt) || message.payload.empty() ||
        message.payload.size() > max_parts * kSecretPartBytes ||
        message.payload.size() % kSecretPartBytes != 0)
        return fail("the peer violated the handshake of the cluster secret", std::nullopt);
    if (secret_ == nullptr)
        return fail(
            "the peer has a cluster secret, but this broker has none; give all brokers the same "
            "cluster_secret_file",
            kNoSecret);
    if (message.step == kDialerNonce) {
        const std::string own = random_secret_part();
        nonces_ = message.payload + own;
        expected_ = kDialerProofs;
        return SecretMessage{kListenerNonce, own};
    }
    if (message.step == kListenerNonce) {
        nonces_ += message.payload;
        expected_ = kListenerProof;
        SecretMessage proofs{kDialerProofs};
        for (const std::string& key : secret_->keys())
            proofs.payload += proof(key, kDialerProofs, binding);
        return proofs;
    }
    const std::string* const key = proved_key(message.payload, message.step, binding);
    const bool is_listener = message.step == kDialerProofs;
    if (key == nullptr)
        return fail(kSecretsDiffer, is_listener ? std::optional(kMismatch) : std::nullopt);
    is_proved_ = true;
    if (!is_listener) return std::nullopt;
    return SecretMessage{kListenerProof, proof(*key, kListenerProof, binding)};
}

std::string SecretHandshake::proof(const std::string& key, SecretStep step,
                                   std::string_view binding) const {
    const std::string text = static_cast<char>(step) + nonces_ + std::string(binding);
    std::string digest(kSecretPartBytes, '\0');
    const unsigned char* const made = HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
                                           octets(text), text.size(), octets(digest), nullptr);
    WALRUS_ASSERT(made != nullptr);
    return digest;
}

const std::string* SecretHandshake::proved_key(std::string_view proofs, SecretStep step,
                                               std::string_view binding) const {
    for (const std::string& key : secret_->keys()) {
        const std::string right = proof(key, step, binding);
        for (std::size_t at = 0; at < proofs.size(); at += kSecretPartBytes)
            if (CRYPTO_memcmp(proofs.data() + at, right.data(), kSecretPartBytes) == 0) return &key;
    }
    return nullptr;
}

std::optional<SecretMessage> SecretHandshake::fail(std::string_view cause,
                                                   std::optional<SecretStep> response) {
    expected_.reset();
    is_proved_ = false;
    failure_ = cause;
    if (!response) return std::nullopt;
    return SecretMessage{*response};
}

}  // namespace walrus::net
