// BrokerConnection: a blocking Kafka connection to a broker on the loopback address.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "compare/cpu/load_options.h"
#include "walrus/client/tcp_stream.h"
#include "walrus/protocol/kafka/error_code.h"
#include "walrus/protocol/kafka/frame.h"

namespace walrus::cpu_load {

namespace kafka = protocol::kafka;

constexpr std::int32_t kTimeoutMs = 120'000;

// Prints the message and ends the program with exit code 1.  Any error invalidates a measurement.
[[noreturn]] void fail(std::string_view message);
// Ends the program unless `error` is kNone.
void expect_success(kafka::ErrorCode error, kafka::ApiKey request);

template <class Value>
Value value_or_fail(Result<Value> result) {
    if (!result) fail(result.error().message);
    return *std::move(result);
}

// Returns the first error of a response or of its partitions.
template <class Response>
kafka::ErrorCode first_error(const Response& response) {
    if constexpr (requires { response.topics.front().partitions; }) {
        for (const auto& topic : response.topics)
            for (const auto& partition : topic.partitions)
                if (partition.error != kafka::ErrorCode::kNone) return partition.error;
    }
    if constexpr (requires { response.error; }) return response.error;
    return kafka::ErrorCode::kNone;
}

// Used by one thread at a time.  All requests in flight must have the same version.
class BrokerConnection {
public:
    explicit BrokerConnection(const LoadOptions& options);

    template <class Request>
    void send(std::int16_t version, const Request& request) {
        id_.version = version;
        // The buffer is reused, so that the client takes little CPU time from the broker.
        sent_.clear();
        sent_ += kafka::begin_request(Request::kKey, id_);
        kafka::Writer(sent_, version, kafka::api_of(Request::kKey).is_flexible(version))(request);
        send_frame();
    }
    // Returns the next response.  Its records are valid until the next call.
    template <class Response>
    Response receive() {
        return value_or_fail(kafka::decode_response<Response>(receive_frame(), id_));
    }

private:
    void send_frame();
    Bytes receive_frame();
    Bytes receive_exactly(std::size_t size_bytes);

    client::TcpStream stream_;
    kafka::RequestId id_{.client_id = "cpu-load"};
    std::string sent_;
    std::vector<std::byte> received_;
};

}  // namespace walrus::cpu_load
