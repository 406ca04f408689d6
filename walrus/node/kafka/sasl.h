// Sasl: who is on a connection, as far as he has said and shown it.
//
//   SaslHandshake: a mechanism -> SaslAuthenticate, twice -> everything else
#pragma once

#include <optional>
#include <string>

#include "walrus/base/random.h"
#include "walrus/node/kafka/users.h"
#include "walrus/protocol/kafka/sasl_messages.h"

namespace walrus::node::kafka {

class Sasl {
public:
    // What a step of a login comes to.
    struct Step {
        protocol::kafka::ErrorCode error = protocol::kafka::ErrorCode::kNone;
        std::string text = {};  // For the client: the mechanism's answer, or what is wrong.
    };

    bool has_logged_in() const { return is_done_; }
    const std::string& user() const { return user_; }
    // May a client that has not logged in ask this?
    static bool is_open_to_strangers(protocol::kafka::ApiKey key);

    protocol::kafka::SaslHandshakeResponse begin(const Admission& admission, Random& random,
                                                 std::int16_t version,
                                                 const std::string& mechanism);
    // After a handshake of version 0 the next frames are for step(), without any header.
    bool takes_bare_frames() const { return is_bare_ && (login_ || plain_); }
    Step step(Bytes message);

private:
    Step check_password(std::string_view message);

    std::optional<Admission> plain_;             // A password comes next.
    std::optional<protocol::ScramLogin> login_;  // Under way.
    bool has_begun_ = false;                     // Its first message was answered.
    bool is_bare_ = false;
    bool is_done_ = false;
    std::string user_;
};

}  // namespace walrus::node::kafka
