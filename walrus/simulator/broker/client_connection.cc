#include "walrus/simulator/broker/client_connection.h"

namespace walrus::broker_sim {
namespace {

constexpr std::uint64_t kReconnectBackoffMs = 60;
constexpr std::uint64_t kDiscoveryTimeoutMs = 400;

}  // namespace

std::int16_t ClientConnection::version_of(wire::ApiKey key, const SendOptions& options) const {
    const wire::Api& api = wire::api_of(key);
    const std::int16_t newest = std::min(options.max_version, api.max_version);
    if (version_seed_ % 2 == 0) return newest;
    const int versions = newest - std::max(options.min_version, api.min_version) + 1;
    const auto age = SeededRandom(version_seed_ + static_cast<std::uint64_t>(key))
                         .below(static_cast<std::uint64_t>(versions));
    return static_cast<std::int16_t>(newest - static_cast<int>(age));
}

wire::RequestId ClientConnection::next_id(wire::ApiKey key, const SendOptions& options) {
    return {version_of(key, options), ++last_correlation_id_, "simulated"};
}

void ClientConnection::note_response(wire::ApiKey key, std::int16_t version, ErrorCode error) {
    const std::string_view api = wire::api_of(key).name;
    if (error == ErrorCode::kNone) return context_.count(api);
    context_.trace("{} v{} at broker {} {}: {}", api, version, broker_,
                   partition_ ? partition_->topic : "", wire::error_name(error));
    if (error == ErrorCode::kUnknownServerError)
        context_.fail("unexpected-error", "{} failed with UNKNOWN_SERVER_ERROR", api);
}

void ClientConnection::disconnect() {
    if (link_ != nullptr) std::exchange(link_, nullptr)->close();
}

void ClientConnection::connect(NodeId broker) {
    if (broker == broker_ && link_ != nullptr && link_->is_open()) return;
    disconnect();
    broker_ = broker;
    BrokerHost& host = cluster_.host(broker);
    link_ = host.platform().connect(*host.config().kafka_port, any_ ? any_->certified_name : "");
}

bool ClientConnection::should_retry(ErrorCode error) {
    if (!is_retriable(error) && !is_unknown_topic(error)) return false;
    if (error != ErrorCode::kCoordinatorLoadInProgress &&
        error != ErrorCode::kConcurrentTransactions)
        disconnect();
    return true;
}

bool ClientConnection::has_reached_coordinator(std::uint64_t term) {
    const BrokerHost* const coordinator = cluster_.coordinator(*group_);
    return coordinator != nullptr && coordinator->id() == broker_ &&
           cluster_.coordinator_term(*group_) == term;
}

void ClientConnection::aim_at(const std::string& group) {
    if (std::exchange(group_, group).value_or(group) != group && !partition_ && !any_) disconnect();
}

void ClientConnection::enqueue(Outgoing request) {
    if (generation_ != cluster_.generation()) return;
    if (waiting_.empty() && link_ != nullptr && link_->is_open())
        return link_->request(request.frame, request.timeout_ms, std::move(request.done));
    waiting_.push_back(std::move(request));
    if (waiting_.size() == 1) discover();
}

void ClientConnection::discover() {
    const NodeId asked = cluster_.random_host().id();
    if (any_) return flush(static_cast<std::int32_t>(asked));
    connect(asked);
    if (link_ == nullptr) return flush(-1);
    const auto ask = [this]<class Request>(const Request& request, std::int16_t min_version,
                                           auto broker_in) {
        const wire::RequestId id = next_id(Request::kKey, {min_version});
        link_->request(wire::encode_request(id, request), kDiscoveryTimeoutMs,
                       decoder<Request>(id, [this, broker_in](ErrorCode, const auto& response) {
                           flush(broker_in(response));
                       }));
    };
    if (!partition_)
        return ask(wire::FindCoordinatorRequest{.key = *group_, .keys = {*group_}}, 0,
                   [](const wire::FindCoordinatorResponse& response) {
                       return response.coordinators.empty() ? response.node_id
                                                            : response.coordinators[0].node_id;
                   });
    // Earlier versions cannot forbid the creation of the topic.
    ask(wire::MetadataRequest{std::vector{wire::MetadataTopic{partition_->topic}}, false}, 4,
        [this](const wire::MetadataResponse& response) {
            for (const wire::MetadataTopicResponse& topic : response.topics)
                for (const wire::MetadataPartition& each : topic.partitions)
                    if (each.index == partition_->partition) return each.leader_id;
            return -1;
        });
}

void ClientConnection::flush(std::int32_t broker) {
    broker > 0 ? connect(static_cast<NodeId>(broker)) : disconnect();
    for (Outgoing& request : std::exchange(waiting_, {})) {
        if (link_ != nullptr)
            link_->request(request.frame, request.timeout_ms, std::move(request.done));
        else
            context_.after_ms(kReconnectBackoffMs,
                              [done = std::move(request.done)] { done(std::nullopt); });
    }
}

wire::OffsetCommitRequest commit_request(const BrokerCluster& cluster, const std::string& group,
                                         const std::string& topic, std::int64_t offset) {
    return {.group_id = group,
            .generation_id = -1,
            .topics = {{topic, {{0, offset}}, cluster.topic_id(topic)}}};
}

}  // namespace walrus::broker_sim
