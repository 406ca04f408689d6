// Users: who may log in, as a file says it.
//
//   # name   mechanism       what is kept of the password (protocol/scram.h)
//   alice    SCRAM-SHA-256   salt=...,stored_key=...,server_key=...,iterations=4096
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "walrus/base/random.h"
#include "walrus/base/result.h"
#include "walrus/node/access/caller.h"
#include "walrus/protocol/scram.h"

namespace walrus::oauth {
class TokenVerifier;
}  // namespace walrus::oauth

namespace walrus::node::kafka {

// Does not change: another file makes another one.
class Users {
public:
    // Parses the text of a users file, whose lines can end in LF, CRLF or CR.  Fails with
    // kInvalidArgument if lines are invalid.  The message names `path` and each such line.
    static Result<std::shared_ptr<const Users>> parse(const std::string& path,
                                                      std::string_view text, Random& random);
    // Derives credentials for all mechanisms from the passwords, which are given by user.
    static std::shared_ptr<const Users> from_passwords(
        const std::map<std::string, std::string>& passwords, Random& random);

    std::size_t count() const { return secrets_.size(); }
    const std::map<std::pair<std::string, protocol::ScramHash>, protocol::ScramSecret>& all()
        const {
        return secrets_;
    }
    // For a stranger one that looks like the others, is the same each time, and fits no password.
    protocol::ScramSecret secret_of(const std::string& user, protocol::ScramHash hash) const;

private:
    std::map<std::pair<std::string, protocol::ScramHash>, protocol::ScramSecret> secrets_;
    std::string strangers_key_;
};

// Who is served.
struct Admission {
    std::shared_ptr<const Users> users = {};  // If it is null, SCRAM and PLAIN are off.
    bool is_required = false;      // Only who has logged in, or shown a certificate, is served.
    const Guard* guard = nullptr;  // Has the users that the cluster keeps.
    bool takes_passwords = false;  // PLAIN: nobody can listen in.
    const oauth::TokenVerifier* tokens = nullptr;  // If it is null, OAUTHBEARER is off.
    bool takes_plaintext_tokens = false;
    std::uint64_t max_session_ms = 0;  // 0 means that only a token limits a session.
    // Unless it is empty, only these are offered, and PLAIN among them needs no TLS.
    std::vector<std::string> mechanisms = {};
    // At these listeners, PLAIN accepts only these users.
    std::map<std::string, std::shared_ptr<const Users>> plain_users = {};
    std::string listener = {};  // The name of the connection's listener.

    bool has_sasl() const { return users != nullptr || tokens != nullptr; }

    // Who is in the file has its secrets alone.  Nothing: he has none of this kind.
    std::optional<protocol::ScramSecret> secret(const std::string& user,
                                                protocol::ScramHash hash) const;
};

}  // namespace walrus::node::kafka
