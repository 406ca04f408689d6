// ClientConnection: how a simulated client sends requests to a coordinator or a partition leader.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "walrus/simulator/broker/broker_cluster.h"

namespace walrus::broker_sim {

using broker::ErrorCode;

inline constexpr std::uint64_t kRequestTimeoutMs = 1'200;

template <class Response>
using Respond = std::function<void(Response)>;

// Like a Kafka client, the connection keeps its broker until a request fails, and then asks any
// broker for the right one.  It can therefore talk to a deposed coordinator or leader.  Requests
// arrive in order.  Network partitions do not affect clients, but message loss does.
class ClientConnection {
public:
    // Connects to the coordinator of groups and transactions.
    explicit ClientConnection(BrokerCluster& cluster) : cluster_(cluster) {}
    // Connects to the leader of a partition.
    ClientConnection(BrokerCluster& cluster, broker::TopicPartition partition)
        : cluster_(cluster), partition_(std::move(partition)) {}

    // Runs `serve` on the broker's loop, and delivers its response to `done`.  `done` is called
    // once, never before this returns.  It receives nothing if the connection fails or the request
    // times out.  The request may still take effect after that.
    template <class Response>
    void request(std::function<void(BrokerHost&, const Respond<Response>&)> serve,
                 std::function<void(std::optional<Response>)> done,
                 std::uint64_t timeout_ms = kRequestTimeoutMs) {
        const auto response = std::make_shared<std::optional<Response>>();
        send(
            [serve = std::move(serve), response](BrokerHost& host,
                                                 const std::function<void()>& respond) {
                serve(host, [response, respond](Response value) {
                    *response = std::move(value);
                    respond();
                });
            },
            [done = std::move(done), response](bool has_response) {
                done(has_response ? std::move(*response) : std::nullopt);
            },
            timeout_ms);
    }

    // Makes the next request look for its broker again.
    void disconnect() { broker_ = cluster::kNobody; }
    // Sends the next requests to this broker.
    void connect(NodeId broker) { broker_ = broker; }
    // Returns true, and disconnects, if the request should be sent again after this error.
    bool should_retry(ErrorCode error);

private:
    using Serve = std::function<void(BrokerHost&, const std::function<void()>& respond)>;

    void send(Serve serve, std::function<void(bool has_response)> done, std::uint64_t timeout_ms);
    // Asks a random broker for the coordinator or the leader.
    void discover();
    // Returns true if bad weather loses the next request or response.
    bool loses_message();

    BrokerCluster& cluster_;
    const std::optional<broker::TopicPartition> partition_;
    NodeId broker_ = cluster::kNobody;
};

}  // namespace walrus::broker_sim
