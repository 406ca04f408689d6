// ClusterSecret and SecretHandshake: how two brokers prove to each other that they share a secret.
//
//   dialer                                   listener
//   kDialerNonce    32 random bytes      ->
//                                        <-  kListenerNonce  32 random bytes
//   kDialerProofs   one for each secret  ->
//                                        <-  kListenerProof  for the first secret that matched
//
// A proof is HMAC-SHA-256 of the step's number, both nonces and the TLS channel binding, which is
// empty without TLS.  Its key is PBKDF2-HMAC-SHA-256 of the secret.  The listener can respond with
// kNoSecret or kMismatch instead.  The dialer proves first, so connecting to a broker yields
// nothing against which a secret could be guessed.  Later frames are not signed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace walrus::net {

// The keys of the secrets that a broker accepts.  There are several during a rotation.
class ClusterSecret {
public:
    static constexpr std::size_t kMaxSecrets = 4;

    // `secrets` must have 1 to kMaxSecrets entries.
    explicit ClusterSecret(std::span<const std::string> secrets);
    // Returns a secret that no other broker has.
    static std::shared_ptr<const ClusterSecret> make_private();

    const std::vector<std::string>& keys() const { return keys_; }

private:
    std::vector<std::string> keys_;
};

using ClusterSecretPtr = std::shared_ptr<const ClusterSecret>;

enum class SecretStep : std::uint8_t {
    kDialerNonce = 1,
    kListenerNonce = 2,
    kDialerProofs = 3,
    kListenerProof = 4,
    kNoSecret = 5,
    kMismatch = 6,
};

struct SecretMessage {
    SecretStep step = {};
    std::string payload = {};
};

// One side of one handshake.  It does no I/O.
class SecretHandshake {
public:
    // `secret` is null if the listener has none.
    explicit SecretHandshake(ClusterSecretPtr secret);

    // Makes this side the dialer, and returns its first message.
    SecretMessage begin();
    // Takes the other side's message, and returns the response if there is one.  A response must
    // also be sent after a failure.
    std::optional<SecretMessage> receive(const SecretMessage& message, std::string_view binding);

    // Returns true once the other side has proved the secret.
    bool is_proved() const { return is_proved_; }
    // Returns the cause of the failure and its remedy, or "" if the handshake has not failed.
    std::string_view failure() const { return failure_; }

private:
    std::string proof(const std::string& key, SecretStep step, std::string_view binding) const;
    // Returns the first key for which `proofs` has the proof of this step, or null.
    const std::string* proved_key(std::string_view proofs, SecretStep step,
                                  std::string_view binding) const;
    std::optional<SecretMessage> fail(std::string_view cause, std::optional<SecretStep> response);

    const ClusterSecretPtr secret_;
    std::string nonces_;  // The dialer's nonce, followed by the listener's.
    std::optional<SecretStep> expected_ = SecretStep::kDialerNonce;  // Nothing follows the end.
    bool is_proved_ = false;
    std::string_view failure_;
};

}  // namespace walrus::net
