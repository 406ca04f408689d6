// ClientConnection: how a simulated client finds its broker and sends Kafka requests to it.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "walrus/node/kafka/connections/coordinator_gate.h"
#include "walrus/simulator/broker/broker_cluster.h"
#include "walrus/simulator/broker/kafka_messages.h"

namespace walrus::broker_sim {

inline constexpr std::uint64_t kRequestTimeoutMs = 1'200;

// Receives the first error of a response, and the response, whose views last until it returns.  If
// the connection has failed, the error is REQUEST_TIMED_OUT and the response is empty.
template <class Request>
using OnResponse = std::function<void(ErrorCode, const ResponseOf<Request>&)>;

struct SendOptions {
    std::int16_t min_version = 0;
    std::int16_t max_version = INT16_MAX;
    std::uint64_t timeout_ms = kRequestTimeoutMs;
};

struct AnyBroker {
    std::string certified_name = {};
};

// Like a Kafka client, it keeps its broker until a request fails, and then asks any broker for the
// right one.  It can therefore talk to a deposed coordinator or leader.  Network partitions do not
// affect clients, but message loss does.  Half of the clients use the newest version of each API,
// and the others draw theirs.  It must not move or be destroyed while a request is pending.
class ClientConnection {
public:
    // Connects to the coordinator of each request's first group or transactional id, or else to the
    // controller.
    explicit ClientConnection(BrokerCluster& cluster) : cluster_(cluster) {}
    // Connects to the leader of a partition.
    ClientConnection(BrokerCluster& cluster, broker::TopicPartition partition)
        : cluster_(cluster), partition_(std::move(partition)) {}
    ClientConnection(BrokerCluster& cluster, AnyBroker any)
        : cluster_(cluster), any_(std::move(any)) {}

    // `done` is called once, never before this returns.
    template <class Request>
    void send(const Request& request, const SendOptions& options, OnResponse<Request> done) {
        const wire::RequestId id = next_id(Request::kKey, options);
        std::string group;
        if constexpr (node::kafka::needs_group_coordinator(Request::kKey))
            node::kafka::visit_groups(request, [&](const std::string& each) {
                if (group.empty()) group = each;
            });
        // Any broker gives out producer ids, so this request need not disturb the others.
        if constexpr (Request::kKey == wire::ApiKey::kInitProducerId)
            if (!request.transactional_id) group = group_.value_or("");
        aim_at(group);
        enqueue({wire::encode_request(id, request), options.timeout_ms,
                 decoder<Request>(id, std::move(done))});
    }
    // Returns the version in which this client sends such a request.
    std::int16_t version_of(wire::ApiKey key, const SendOptions& options) const;

    // Fails the requests in flight, and makes the next request look for its broker again.
    void disconnect();
    // Sends the next requests to this broker, if it accepts the connection.
    void connect(NodeId broker);
    // Returns true if the request should be sent again, and disconnects if the error suggests it.
    bool should_retry(ErrorCode error);
    // Returns false once either end has begun to close the connection.  It is for checkers.
    bool is_served() const {
        return link_ != nullptr && link_->is_open() && !link_->has_input_ended();
    }
    NodeId broker() const { return broker_; }  // The broker of the latest connection.
    // Returns true if that broker has been the only coordinator of the latest request's group since
    // BrokerCluster::coordinator_term() was `term`.
    bool has_reached_coordinator(std::uint64_t term);

private:
    struct Outgoing {
        std::string frame;
        std::uint64_t timeout_ms = 0;
        SimConnection::OnResponse done;
    };

    template <class Request>
    SimConnection::OnResponse decoder(const wire::RequestId& id, OnResponse<Request> done) {
        return [this, id, done = std::move(done)](std::optional<Bytes> frame) {
            if (!frame) return done(ErrorCode::kRequestTimedOut, {});
            const auto response = wire::decode_response<ResponseOf<Request>>(*frame, id);
            if (!response)
                return context_.fail("malformed-response", "{}", response.error().message);
            const ErrorCode error = first_error(*response);
            note_response(Request::kKey, id.version, error);
            done(error, *response);
        };
    }
    wire::RequestId next_id(wire::ApiKey key, const SendOptions& options);
    // Counts and traces a response.
    void note_response(wire::ApiKey key, std::int16_t version, ErrorCode error);
    // Leaves the broker if the next request needs another coordinator than the previous one.
    void aim_at(const std::string& group);
    void enqueue(Outgoing request);
    // Asks a random broker for the coordinator or the leader, and then calls flush().
    void discover();
    // Sends the waiting requests to this broker, or fails them if that is impossible.
    void flush(std::int32_t broker);

    BrokerCluster& cluster_;
    SimContext& context_ = cluster_.context();
    const std::optional<broker::TopicPartition> partition_;
    const std::optional<AnyBroker> any_;
    const std::uint32_t generation_ = cluster_.generation();
    const std::uint64_t version_seed_ = context_.random().next();
    std::optional<std::string> group_;  // That of the latest request.  "" finds the controller.
    NodeId broker_ = cluster::kNobody;
    std::shared_ptr<SimConnection> link_;
    std::vector<Outgoing> waiting_;  // They wait for discover().
    std::int32_t last_correlation_id_ = 0;
};

// Sends a request to the coordinator until it succeeds.  Records a violation if it does not.
template <class Request>
void set_up(BrokerCluster& cluster, const Request& request) {
    constexpr std::uint64_t kAttemptMs = 5'000;
    ClientConnection connection(cluster);
    std::optional<ErrorCode> result = ErrorCode::kRequestTimedOut;
    for (int attempt = 0; attempt < 100 && connection.should_retry(*result); ++attempt) {
        result.reset();
        connection.send(request, {.timeout_ms = kAttemptMs},
                        [&](ErrorCode error, const auto&) { result = error; });
        if (!cluster.context().run_until([&] { return result.has_value(); }, 2 * kAttemptMs))
            return;
    }
    connection.disconnect();
    if (result != ErrorCode::kNone && result != ErrorCode::kTopicAlreadyExists)
        cluster.context().fail("setup", "{} failed with {}", wire::api_of(Request::kKey).name,
                               wire::error_name(*result));
}

// Returns a request that commits one offset of a topic of BrokerCluster::create_topic().
wire::OffsetCommitRequest commit_request(const BrokerCluster& cluster, const std::string& group,
                                         const std::string& topic, std::int64_t offset);

}  // namespace walrus::broker_sim
