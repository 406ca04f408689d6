// Sasl: the authentication of one connection, and the session that follows it (KIP-368).
//
//   SaslHandshake -> SaslAuthenticate, once or twice -> other requests -> SaslHandshake -> ...
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "walrus/base/random.h"
#include "walrus/node/kafka/users.h"
#include "walrus/protocol/kafka/sasl_messages.h"

namespace walrus::node::kafka {

class Sasl {
public:
    // The result of one message of the client.
    struct Step {
        protocol::kafka::ErrorCode error = protocol::kafka::ErrorCode::kNone;
        std::string text = {};       // The mechanism's response, or the error for the client.
        std::string rejection = {};  // The reason for the audit log, if the client has failed.
        std::string user = {};       // The name that such a client has claimed, if it is known.
        bool is_complete = false;
        std::uint64_t session_lifetime_ms = 0;  // 0 means that the session does not expire.
        // The client gets no response, because it must try again on a new connection.
        bool disconnects = false;
        // If it is set, the token needs newer keys.  Call resume() once it returns true.
        std::function<bool()> is_ready = {};
    };

    bool has_logged_in() const { return !principal_.empty(); }
    const std::string& user() const { return principal_; }
    // Returns true if the client must complete an authentication before its next other request.
    bool is_session_over(std::uint64_t now_ms) const { return now_ms >= session_end_ms_; }
    bool has_expiry() const { return session_end_ms_ != UINT64_MAX; }
    // Returns true for the APIs that need no authentication.
    static bool is_open_to_strangers(protocol::kafka::ApiKey key);

    protocol::kafka::SaslHandshakeResponse begin(const Admission& admission, Random& random,
                                                 std::int16_t version,
                                                 const std::string& mechanism);
    // After a handshake of version 0, the next frames are for step(), and have no header.
    bool takes_bare_frames() const { return is_bare_ && stage_ != Stage::kIdle; }
    Step step(Bytes message, std::uint64_t now_ms);
    // Verifies the waiting token for the last time.
    Step resume(std::uint64_t now_ms);

private:
    enum class Stage : std::uint8_t {
        kIdle,
        kScramFirst,
        kScramFinal,
        kPassword,
        kToken,
        kTokenRejected,  // The client confirms that it has seen the rejection.
    };

    Step check_password(std::string_view message, std::uint64_t now_ms);
    Step check_token(bool may_wait, std::uint64_t now_ms);
    // Starts the session, unless the principal or the mechanism differs from the previous one.
    Step complete(std::string principal, std::string response, std::uint64_t lifetime_ms,
                  std::uint64_t now_ms);

    // These describe the running authentication.
    Stage stage_ = Stage::kIdle;
    Admission admission_;
    std::string mechanism_;
    std::optional<protocol::ScramLogin> scram_;
    std::string token_message_;
    bool is_bare_ = false;

    std::string principal_;
    std::string session_mechanism_;
    std::uint64_t session_end_ms_ = UINT64_MAX;
};

}  // namespace walrus::node::kafka
