// KafkaLink: one connection that speaks Kafka's protocol with the project's own frames, so that
// record batches come and go as they are; librdkafka hands out records only.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/client/address.h"
#include "walrus/client/connection_settings.h"
#include "walrus/client/kafka_options.h"
#include "walrus/client/tcp_stream.h"
#include "walrus/protocol/frame_decoder.h"
#include "walrus/protocol/kafka/error_code.h"
#include "walrus/protocol/kafka/frame.h"

namespace walrus::client {

// What an error code of the server's means for who asked for `what`; `message` is the server's own.
// kNotLeader: another node has it, or nobody for the moment; worth another try.
Error kafka_error(protocol::kafka::ErrorCode code, std::string_view what,
                  std::string_view message = {});
// Returns true if a broker has rejected the client's credentials or its SASL mechanism.
bool is_login_error(const Error& error);

// One thread at a time.  Requests may be sent without waiting: answers come in their order.  After
// an error of a call the connection has lost its place: every later call fails; connect again.
class KafkaLink {
public:
    // kClosed: nobody listens there.  kTimeout.  kInvalidArgument: the options ask for what this
    // connection cannot do.
    static Result<KafkaLink> connect(const Address& address, const KafkaOptions& options);

    template <class Request>
    Status send(const Request& request, std::int16_t version) {
        const protocol::kafka::RequestId id = next_id(version);
        return send_frame(protocol::kafka::encode_request(id, request), id);
    }

    // The answer to the oldest request that has none.  A Bytes in it is valid until the next call.
    template <class Response>
    Result<Response> receive() {
        const auto frame = next_frame();
        if (!frame) return frame.error();
        auto response = protocol::kafka::decode_response<Response>(*frame, unanswered_.front());
        unanswered_.pop_front();
        if (!response) lost_ = true;
        if constexpr (requires { response->throttle_time_ms; })
            if (response) note_throttle(response->throttle_time_ms);
        return response;
    }

    template <class Response, class Request>
    Result<Response> ask(const Request& request, std::int16_t version) {
        WALRUS_RETURN_IF_ERROR(send(request, version));
        return receive<Response>();
    }

    // Returns the highest version of `api` that the broker offers, or -1 if it offers none.  No
    // request may be in flight.
    Result<std::int16_t> max_version(protocol::kafka::ApiKey api);

    std::size_t unanswered() const { return unanswered_.size(); }
    bool lost() const { return lost_; }

private:
    Status log_in();
    // Sends one message of the SASL mechanism, and returns the broker's.
    Result<std::string> exchange_sasl(const std::string& message);
    Status present_token();
    Error login_error(std::string_view why) const;
    // Authenticates again (KIP-368), and keeps the responses to the requests in flight.
    Status renew_session();
    KafkaLink(TcpStream stream, const Address& address, const KafkaOptions& options);

    protocol::kafka::RequestId next_id(std::int16_t version);
    Status send_frame(const std::string& frame, const protocol::kafka::RequestId& id);
    Result<Bytes> next_frame();
    Result<Bytes> read_frame();
    Error fail(Error error);
    // A broker that enforces a quota ignores the connection for the time that it reports (KIP-219).
    // That time does not count towards the timeout.  A signal ends the wait.
    void note_throttle(std::int32_t throttle_time_ms);
    void wait_for_throttle();

    TcpStream stream_;
    std::string peer_;
    std::string client_id_;
    std::uint32_t timeout_ms_;
    protocol::FrameDecoder decoder_;
    std::vector<std::byte> room_;
    std::deque<protocol::kafka::RequestId> unanswered_;
    std::map<protocol::kafka::ApiKey, std::int16_t> max_versions_;
    SaslCredentials sasl_;
    std::uint64_t renew_session_ns_ = UINT64_MAX;
    std::deque<std::string> early_frames_;  // They were read before a re-authentication.
    std::string early_frame_;               // The one that was returned last.
    std::uint64_t throttled_until_ns_ = 0;
    std::int32_t last_id_ = 0;
    bool lost_ = false;
};

}  // namespace walrus::client
