// ApiVersions, Metadata, DescribeCluster, FindCoordinator, InitProducerId: what a client asks
// before it works.
#include <algorithm>
#include <set>

#include "walrus/broker/groups/logs/group_router.h"
#include "walrus/broker/transactions/transaction_coordinator.h"
#include "walrus/node/kafka/caught_up.h"
#include "walrus/node/kafka/metadata_description.h"
#include "walrus/node/kafka/requests.h"
#include "walrus/node/kafka/share/share_access.h"
#include "walrus/node/kafka/waiting_answer.h"

namespace walrus::node::kafka {

using namespace protocol::kafka;

namespace {

// Kafka 4.4 (4.4-IV2), whose protocol this broker offers.  Consoles derive the version from it.
constexpr std::int16_t kMetadataVersionLevel = 33;

std::vector<ApiVersionRange> all_versions() {
    std::vector<ApiVersionRange> ranges;
    for (const Api& api : kApis)
        ranges.push_back({static_cast<std::int16_t>(api.key), api.min_version, api.max_version});
    return ranges;
}

// Checks that the client has reached the broker that it expects at this address (KIP-1242).
ErrorCode check_addressee(const Context& context, const ApiVersionsRequest& request) {
    if (request.cluster_id.has_value() != (request.node_id != -1))
        return ErrorCode::kInvalidRequest;
    if (!request.cluster_id) return ErrorCode::kNone;
    const broker::ClusterDescription cluster = context.broker.cluster();
    const bool is_expected =
        request.cluster_id == cluster.cluster_id && request.node_id == cluster.self;
    return is_expected ? ErrorCode::kNone : ErrorCode::kRebootstrapRequired;
}

ErrorCode not_there(const Context& context, ErrorCode unknown) {
    return is_behind(context) ? ErrorCode::kLeaderNotAvailable : unknown;
}

MetadataDescription::Topic describe_topic(const Context& context, const std::string& name,
                                          BrokerLists& lists) {
    MetadataDescription::Topic topic{.name = name,
                                     .id = context.broker.topic_uuid(name),
                                     .is_internal = name == broker::kOffsetsTopic};
    // A whole description has every config, too.
    for (std::int32_t i = 0;; ++i) {
        const broker::PartitionView* const partition = context.broker.find(name, i);
        if (partition == nullptr) break;
        const broker::PartitionInfo info = partition->replica_info();
        topic.partitions.push_back(
            {.error = info.leader < 0 ? ErrorCode::kLeaderNotAvailable : ErrorCode::kNone,
             .index = info.index,
             .leader_id = info.leader,
             .leader_epoch = info.client_epoch,
             .replica_nodes = lists.share(info.replicas),
             .isr_nodes = lists.share(info.in_sync),
             .offline_replicas = lists.share(info.offline)});
    }
    if (topic.partitions.empty())
        topic.error = is_topic_name(name) ? not_there(context, ErrorCode::kUnknownTopicOrPartition)
                                          : ErrorCode::kInvalidTopicException;
    return topic;
}

// Clients send administrative requests to the broker that Metadata names as the controller, and
// kafkajs gives up if that broker is not listed.  Every broker executes those requests, so another
// one is named while there is no controller, and a live one if possible.  librdkafka retries a dead
// broker, but after -1 it waits for its whole timeout.  A broker names itself only if it is the
// controller, because backups rely on that to read a current list of topics.
broker::BrokerId controller_for_clients(const broker::ClusterDescription& cluster) {
    if (std::ranges::count(cluster.brokers, cluster.controller, &broker::BrokerAddress::id) > 0)
        return cluster.controller;
    broker::BrokerId named = cluster.controller;
    for (const broker::BrokerAddress& other : cluster.brokers) {
        if (other.id == cluster.self) continue;
        if (!other.is_fenced) return other.id;
        named = other.id;
    }
    return named;
}

void describe_cluster(const Context& context, MetadataDescription& response) {
    broker::ClusterDescription cluster = cluster_at(context.broker, context.listener);
    response.cluster_id = std::move(cluster.cluster_id);
    response.brokers.clear();
    std::erase_if(cluster.brokers, [](const auto& each) { return !each.is_in_metadata; });
    response.elected_controller = cluster.controller;
    response.controller_id = controller_for_clients(cluster);
    for (broker::BrokerAddress& address : cluster.brokers)
        response.brokers.push_back({.node_id = address.id,
                                    .host = std::move(address.kafka_host),
                                    .port = address.kafka_port,
                                    .rack = std::move(address.rack)});
}

// A client that has lost a leader asks other brokers before they have noticed the failure.  If it
// learns of a dead leader or of none, it asks again only after a second.  A response therefore
// waits this long for a successor, unless its leaders prove to be alive.
constexpr std::uint64_t kNewsMs = 50;
constexpr std::uint64_t kLookMs = 10;
constexpr std::uint64_t kElectionMs = OutageAges::kFailoverMs;

using MetadataAnswer = std::shared_ptr<WaitingAnswer<MetadataDescription>>;

// Returns true if the set of partitions without a leader has just changed in one of the topics.
bool is_failing_over(const Context& context, const MetadataDescription& response) {
    bool is_recent = false;
    for (const MetadataDescription::Topic& topic : response.topics) {
        std::uint64_t state = 0;
        for (const auto& part : topic.partitions)
            if (part.leader_id < 0)
                state += (static_cast<std::uint64_t>(part.index + 1) << 32) +
                         static_cast<std::uint32_t>(part.leader_epoch);
        if (state != 0)
            is_recent |= context.outages->is_recent(topic.name, state, context.loop.now_ms());
        else if (!topic.partitions.empty())
            context.outages->end(topic.name);
    }
    return is_recent;
}

// Returns true if the cluster has just lost its controller.  No topic has the empty name.
bool is_electing(const Context& context, const MetadataDescription& response) {
    if (response.elected_controller < 0)
        return context.outages->is_recent("", 0, context.loop.now_ms());
    context.outages->end("");
    return false;
}

// So many partitions are described in one iteration of the event loop.
constexpr std::size_t kPartitionsPerStep = 2'000;

// Calls `visit` for the indexes from `first` to `count`, and then `done`.  `visit` returns how many
// partitions it described, and the loop serves other clients after each kPartitionsPerStep.
void visit_in_steps(const Context& context, std::size_t first, std::size_t count,
                    std::function<std::size_t(std::size_t)> visit, std::function<void()> done) {
    for (std::size_t described = 0; first < count && described < kPartitionsPerStep; ++first)
        described += 1 + visit(first);
    if (first == count) return done();
    context.loop.after_ms(
        0, [context, first, count, visit = std::move(visit), done = std::move(done)] {
            if (!context.alive.expired()) visit_in_steps(context, first, count, visit, done);
        });
}

// Returns the shortest time between two descriptions of the response's partitions during a
// failover. Describing many partitions again and again would slow down the failover itself.
std::uint64_t refresh_pause_ms(const MetadataDescription& response) {
    constexpr std::size_t kPartitionsPerMs = 100;
    std::size_t partitions = 0;
    for (const MetadataDescription::Topic& topic : response.topics)
        partitions += topic.partitions.size();
    return std::min(partitions / kPartitionsPerMs, kElectionMs);
}

// The last one to hold the answer sends it.  Only a controller can tell that a leader is dead, and
// a new one needs a moment for that.
void look_again(const Context& context, const MetadataAnswer& answer, std::uint64_t after_ms,
                std::uint64_t until_ms) {
    const auto refresh = [context, answer](std::size_t i) {
        MetadataDescription::Topic& topic = answer->response.topics[i];
        if (topic.partitions.empty()) return std::size_t{0};
        MetadataDescription::Topic now =
            describe_topic(context, topic.name, answer->response.lists);
        now.authorized_operations = topic.authorized_operations;
        topic = std::move(now);
        return topic.partitions.size();
    };
    const auto decide = [context, answer, until_ms] {
        const std::int32_t former_controller = answer->response.elected_controller;
        describe_cluster(context, answer->response);
        const bool awaits_controller = is_electing(context, answer->response);
        if (context.loop.now_ms() >= until_ms) return;
        const std::uint64_t pause_ms = refresh_pause_ms(answer->response);
        const std::int32_t controller = answer->response.elected_controller;
        if (controller >= 0 && controller != former_controller)
            look_again(context, answer, std::max(kNewsMs, pause_ms), until_ms);
        else if (is_failing_over(context, answer->response) || awaits_controller)
            look_again(context, answer, std::max(kLookMs, pause_ms), until_ms);
    };
    context.loop.after_ms(after_ms, [context, answer, refresh, decide] {
        if (context.alive.expired()) return;
        visit_in_steps(context, 0, answer->response.topics.size(), refresh, decide);
    });
}

std::uint64_t applied_metadata_index(const Context& context) {
    const broker::ClusterDescription cluster = context.broker.cluster();
    return cluster.metadata ? cluster.metadata->applied_index : 0;
}

// Holds a response that names other leaders until they are confirmed or may have been replaced.
// Its description began at `described_index` of the metadata log.
void await_leaders(const Context& context, const MetadataAnswer& answer,
                   std::uint64_t described_index) {
    const broker::ClusterDescription cluster = context.broker.cluster();
    std::set<broker::BrokerId> leaders;
    for (const MetadataDescription::Topic& topic : answer->response.topics)
        for (const auto& partition : topic.partitions)
            if (partition.leader_id != cluster.self) leaders.insert(partition.leader_id);
    const bool has_lost_quorum = !is_electing(context, answer->response) && cluster.controller < 0;
    if (!is_failing_over(context, answer->response)) leaders.erase(-1);
    if (!cluster.metadata || leaders.empty() || has_lost_quorum) return;
    const bool is_settled = cluster.controller >= 0 && !leaders.contains(-1);
    const std::uint64_t pause_ms = leaders.contains(-1) ? refresh_pause_ms(answer->response) : 0;
    context.broker.confirm_leaders(
        std::move(leaders), [context, answer, described_index, is_settled, pause_ms,
                             asked_ms = context.loop.now_ms()](bool are_alive) {
            if (context.alive.expired()) return;
            if (are_alive && is_settled && applied_metadata_index(context) == described_index)
                return;
            const std::uint64_t waited_ms = std::min(context.loop.now_ms() - asked_ms, kNewsMs);
            look_again(context, answer, std::max(pause_ms, are_alive ? 0 : kNewsMs - waited_ms),
                       asked_ms + kElectionMs);
        });
}

// Describes the topic at `index` of the response, and creates it if it is missing and may be.
void describe_asked(const Context& context, const MetadataAnswer& answer,
                    const MetadataRequest& request, std::size_t index) {
    const Asker& asker = answer->asker();
    MetadataDescription::Topic& topic = answer->response.topics[index];
    const std::string name = topic.name;
    if (request.topics && !asker.may(Operation::kDescribe, Resource::kTopic, name)) {
        topic.error = ErrorCode::kTopicAuthorizationFailed;
        return;
    }
    topic = describe_topic(context, name, answer->response.lists);
    if (request.include_topic_authorized_operations)
        topic.authorized_operations = asker.operations_on(Resource::kTopic, name);
    const bool may_create = context.options.auto_create_topics &&
                            request.allow_auto_topic_creation && name != kMetadataTopic;
    if (topic.error != ErrorCode::kUnknownTopicOrPartition || !may_create || !request.topics)
        return;
    if (!may_create_topic(asker, name)) {
        topic.error = ErrorCode::kTopicAuthorizationFailed;
        return;
    }
    const std::uint32_t factor = context.options.default_replication_factor;
    if (factor > 1 && factor > usable_broker_count(context.broker.cluster()))
        return;  // The client retries.
    if (const auto& meter = answer->meter();
        meter != nullptr &&
        !meter->admit_mutations(context.options.default_partitions, true, context.loop.now_ms()))
        return;  // The client retries after the throttle time.
    broker::TopicSpec spec{.name = name, .partitions = context.options.default_partitions};
    context.broker.create_topic(
        std::move(spec), false, [context, answer, index, name](const Status& status) {
            if (context.guard != nullptr && !context.alive.expired() &&
                (status || status.error().code != Errc::kAlreadyExists))
                context.guard->audit()->record(answer->asker().audit_client(),
                                               topic_creation_event("Metadata", name, status));
            MetadataDescription::Topic& made = answer->response.topics[index];
            if (status || status.error().code == Errc::kAlreadyExists)
                made = describe_topic(context, name, answer->response.lists);
            else
                made.error = admin_error(status);
        });
}

// What is asked for, each topic once: names, and ids that are of no topic.  Of all topics, those
// that the client may see.
struct AskedTopics {
    std::vector<std::string> names;
    std::vector<Uuid> strangers;
    std::vector<Uuid> denied;  // Ids of topics that the client may not describe.
};

AskedTopics asked_topics(const Context& context, const MetadataRequest& request, const Call& call) {
    if (asks_for_all(request, call)) {
        std::vector<std::string> names = context.broker.topic_names();
        std::erase_if(names, [&](const std::string& name) {
            return !call.asker.sees(Resource::kTopic, name);
        });
        return {.names = std::move(names), .strangers = {}, .denied = {}};
    }
    std::set<std::string> names;
    std::set<Uuid> strangers;
    std::set<Uuid> denied;
    for (const MetadataTopic& topic : *request.topics) {
        const bool has_id = topic.id != Uuid{};
        const std::string* const known = has_id ? context.broker.topic_name(topic.id) : &topic.name;
        // An id tells nobody the name of what he may not see.
        if (known == nullptr)
            strangers.insert(topic.id);
        else if (has_id && !call.asker.may(Operation::kDescribe, Resource::kTopic, *known))
            denied.insert(topic.id);
        else
            names.insert(*known);
    }
    return {{names.begin(), names.end()},
            {strangers.begin(), strangers.end()},
            {denied.begin(), denied.end()}};
}

Coordinator find_coordinator(const Context& context, const broker::ClusterDescription& cluster,
                             const Asker& asker, std::int8_t key_type, std::string key) {
    constexpr std::int8_t kTransaction = 1;
    Coordinator found{.key = std::move(key)};
    if (key_type != 0 && key_type != kTransaction) {
        found.error = ErrorCode::kInvalidRequest;
        found.error_message = "unsupported coordinator key type: use 0 (group) or 1 (transaction)";
        return found;
    }
    const bool is_group = key_type != kTransaction;
    if (!asker.may(Operation::kDescribe, is_group ? Resource::kGroup : Resource::kTransaction,
                   found.key)) {
        found.error = is_group ? ErrorCode::kGroupAuthorizationFailed
                               : ErrorCode::kTransactionalIdAuthorizationFailed;
        return found;
    }
    // Any broker rejects an empty id.
    const broker::BrokerId id = !found.key.empty()
                                    ? context.broker.group_router().coordinator_of(found.key)
                                    : cluster.controller;
    const auto coordinator = std::ranges::find(cluster.brokers, id, &broker::BrokerAddress::id);
    if (coordinator == cluster.brokers.end()) {
        found.error = ErrorCode::kCoordinatorNotAvailable;
        return found;
    }
    found.node_id = coordinator->id;
    found.host = coordinator->kafka_host;
    found.port = coordinator->kafka_port;
    return found;
}

}  // namespace

void handle(const Context& context, ApiVersionsRequest request, Call call) {
    if (const ErrorCode error = check_addressee(context, request); error != ErrorCode::kNone)
        return call.answer(ApiVersionsResponse{.error = error});
    ApiVersionsResponse response{.api_keys = all_versions(),
                                 .features = {{"group.version", 1},
                                              {"metadata.version", kMetadataVersionLevel},
                                              {"share.version", 2},
                                              {"transaction.version", 2}}};
    response.features_epoch = 2;
    call.answer(response);
}

void answer_unsupported_api_versions(Call call) {
    call.version = 0;
    call.answer(
        ApiVersionsResponse{.error = ErrorCode::kUnsupportedVersion, .api_keys = all_versions()});
}

void handle(const Context& context, MetadataRequest request, Call call) {
    const auto [names, strangers, denied] = asked_topics(context, request, call);
    auto answer = make_waiting_answer<MetadataDescription>(std::move(call));
    if (request.include_cluster_authorized_operations)
        answer->response.cluster_authorized_operations =
            answer->asker().operations_on(Resource::kCluster);
    std::vector<MetadataDescription::Topic>& topics = answer->response.topics;
    for (const std::string& name : names) topics.push_back({.name = name});
    for (const Uuid& id : denied)
        topics.push_back({.error = ErrorCode::kTopicAuthorizationFailed, .id = id});
    for (const Uuid& id : strangers)
        topics.push_back({.error = not_there(context, ErrorCode::kUnknownTopicId), .id = id});
    const auto asked = std::make_shared<const MetadataRequest>(std::move(request));
    const auto describe = [context, answer, asked](std::size_t i) {
        describe_asked(context, answer, *asked, i);
        return answer->response.topics[i].partitions.size();
    };
    const std::uint64_t index = applied_metadata_index(context);
    visit_in_steps(context, 0, names.size(), describe, [context, answer, asked, index] {
        describe_cluster(context, answer->response);
        if (asked->topics) await_leaders(context, answer, index);
    });
}

void handle(const Context& context, DescribeClusterRequest request, Call call) {
    constexpr std::int8_t kBrokers = 1;
    constexpr std::int8_t kControllers = 2;
    if (request.endpoint_type != kBrokers)
        return call.answer(DescribeClusterResponse{
            .error = request.endpoint_type == kControllers ? ErrorCode::kMismatchedEndpointType
                                                           : ErrorCode::kUnsupportedEndpointType,
            .error_message =
                "unsupported endpoint type: Walrus has only broker endpoints (type 1)"});
    broker::ClusterDescription known = cluster_at(context.broker, context.listener);
    DescribeClusterResponse response{.cluster_id = std::move(known.cluster_id),
                                     .controller_id = known.controller};
    if (request.include_authorized_operations)
        response.authorized_operations = call.asker.operations_on(Resource::kCluster);
    for (broker::BrokerAddress& address : known.brokers) {
        if (address.is_fenced && !request.include_fenced_brokers) continue;
        response.brokers.push_back({.id = address.id,
                                    .host = std::move(address.kafka_host),
                                    .port = address.kafka_port,
                                    .rack = std::move(address.rack),
                                    .is_fenced = address.is_fenced});
    }
    call.answer(response);
}

void handle(const Context& context, FindCoordinatorRequest request, Call call) {
    constexpr std::int16_t kSeveralKeys = 4;
    const broker::ClusterDescription cluster = cluster_at(context.broker, context.listener);
    FindCoordinatorResponse response;
    if (call.version < kSeveralKeys) {
        Coordinator found = find_coordinator(context, cluster, call.asker, request.key_type,
                                             std::move(request.key));
        response.error = found.error;
        response.error_message = std::move(found.error_message);
        response.node_id = found.node_id;
        response.host = std::move(found.host);
        response.port = found.port;
    } else {
        for (std::string& key : request.keys)
            response.coordinators.push_back(
                find_coordinator(context, cluster, call.asker, request.key_type, std::move(key)));
    }
    call.answer(response);
}

void handle(const Context& context, InitProducerIdRequest request, Call call) {
    if (request.transactional_id)
        return init_transactions(context, std::move(request), std::move(call));
    // Who may write at all may do it without duplicates.
    if (!call.asker.may_write_somewhere() &&
        !call.asker.may(Operation::kIdempotentWrite, Resource::kCluster))
        return call.answer(InitProducerIdResponse{.error = ErrorCode::kClusterAuthorizationFailed});
    context.broker.new_producer_id([call = share(std::move(call))](const Result<std::int64_t>& id) {
        if (!id) return call->answer(InitProducerIdResponse{.error = admin_error(id.error())});
        call->answer(InitProducerIdResponse{.producer_id = *id, .producer_epoch = 0});
    });
}

}  // namespace walrus::node::kafka
