// Scram: how a client proves that it knows a password, and the server that it knows the user,
// without either telling the other what it knows (RFC 5802, RFC 7677).
//
//   client  n,,n=NAME,r=NONCE            -> begin()
//   server  r=NONCE...,s=SALT,i=ROUNDS
//   client  c=biws,r=NONCE...,p=PROOF    -> finish()
//   server  v=SIGNATURE
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "walrus/base/result.h"

namespace walrus::protocol {

enum class ScramHash : std::uint8_t { kSha256, kSha512 };

// "SCRAM-SHA-256"
std::string_view mechanism_name(ScramHash hash);
// kInvalidArgument: we know no such mechanism.
Result<ScramHash> parse_mechanism(std::string_view name);

// What is kept of a password: it tells whether a proof is right, and nothing with which somebody
// could log in.
struct ScramSecret {
    std::string salt = {};
    std::string stored_key = {};
    std::string server_key = {};
    std::uint32_t rounds = 0;

    bool operator==(const ScramSecret&) const = default;
};

inline constexpr std::uint32_t kFewestRounds = 4096;  // As the RFC and Kafka have it.
inline constexpr std::uint32_t kMostRounds = 1 << 24;

ScramSecret make_secret(ScramHash hash, std::string_view password, std::string salt,
                        std::uint32_t rounds);
// In two steps: the first is the client's, so that the password never travels.
std::string salt_password(ScramHash hash, std::string_view password, std::string_view salt,
                          std::uint32_t rounds);
ScramSecret secret_of_salted(ScramHash hash, std::string_view salted, std::string salt,
                             std::uint32_t rounds);
// Takes as long whatever the answer is.
bool is_password_of(ScramHash hash, const ScramSecret& secret, std::string_view password);

// "salt=...,stored_key=...,server_key=...,iterations=4096", as Kafka writes it down.
std::string secret_text(const ScramSecret& secret);
// kInvalidArgument: it is none of this hash; the message says what is wrong.
Result<ScramSecret> parse_secret(ScramHash hash, std::string_view text);

// The server's side of one login.
class ScramLogin {
public:
    // For a stranger a secret, too, which no password fits: he must not learn that he is one.
    using SecretOf = std::function<ScramSecret(const std::string& user)>;

    // `nonce`: printable characters without a comma, never used before.
    ScramLogin(ScramHash hash, std::string nonce, SecretOf secret_of)
        : hash_(hash), nonce_(std::move(nonce)), secret_of_(std::move(secret_of)) {}

    // What is answered to the client's first message.  kInvalidArgument: it is malformed, or asks
    // for what we do not have.
    Result<std::string> begin(std::string_view message);
    // And to its last one, once: it is the user.  kInvalidArgument: malformed, or of another login.
    // kNotFound: the password is wrong, or there is no such user.
    Result<std::string> finish(std::string_view message);

    const std::string& user() const { return user_; }

private:
    const ScramHash hash_;
    std::string nonce_;
    const SecretOf secret_of_;
    std::string user_;
    ScramSecret secret_;
    std::string header_;    // As the client sent it: its last message repeats it.
    std::string exchange_;  // What was said so far, without that header.
};

// The client's side of one login.
class ScramClient {
public:
    ScramClient(ScramHash hash, std::string_view user, std::string nonce);

    std::string first() const { return "n,," + said_; }
    // What follows the server's answer to that.  kInvalidArgument: it is none.
    Result<std::string> last(std::string_view answer, std::string_view password);
    // Does the answer to that show that the server knows the user?
    bool is_proof(std::string_view answer) const { return !proof_.empty() && answer == proof_; }

private:
    const ScramHash hash_;
    const std::string nonce_;
    std::string said_ = "n=";
    std::string proof_;
};

}  // namespace walrus::protocol
