#include "walrus/client/kafka_nodes.h"

#include <fmt/format.h>
#include <poll.h>

#include <algorithm>

#include "walrus/base/clock.h"
#include "walrus/protocol/kafka/group_messages.h"

namespace walrus::client {

using namespace protocol::kafka;

namespace {

constexpr std::int16_t kOldestMetadataVersion = 5;
constexpr std::int16_t kLightMetadataVersion = 4;
constexpr std::int16_t kMetadataWithIdsVersion = 10;
constexpr std::int16_t kFindCoordinatorVersion = 1;
constexpr std::int16_t kFindCoordinatorsVersion = 4;
constexpr std::size_t kKeysPerCoordinatorLookup = 1'000;
// A load generator has many light clients, and can use a million keys.
constexpr std::size_t kMaxLightCoordinators = 4'096;
constexpr std::int32_t kOfBootstrap = -1;
constexpr int kPauseMs = 100;
constexpr int kMaxLightPauseMs = 50;

bool passes_by_itself(Errc code) {
    return code == Errc::kNotLeader || code == Errc::kClosed || code == Errc::kTimeout;
}

std::uint64_t monotonic_ms() {
    return system_clock().monotonic_ns() / 1'000'000;
}

}  // namespace

Result<std::unique_ptr<KafkaNodes>> KafkaNodes::open(KafkaOptions options, Scope scope) {
    std::unique_ptr<KafkaNodes> nodes(new KafkaNodes(std::move(options)));
    nodes->scope_ = scope;
    WALRUS_RETURN_IF_ERROR(nodes->refresh());
    return nodes;
}

Result<KafkaLink> KafkaNodes::connect_to(const Address& address) const {
    auto link = KafkaLink::connect(address, options_);
    if (link && negotiates_) WALRUS_RETURN_IF_ERROR(link->max_version(ApiKey::kMetadata));
    return link;
}

Status KafkaNodes::try_servers(const std::function<Status(KafkaLink&)>& use) {
    auto servers = parse_addresses(options_.bootstrap, kDefaultKafkaPort);
    if (!servers) return std::move(servers).error();
    std::ranges::rotate(
        *servers, servers->begin() + static_cast<std::ptrdiff_t>(lookups_++ % servers->size()));
    for (const MetadataBroker& broker : metadata_.brokers)
        servers->push_back({broker.host, static_cast<std::uint16_t>(broker.port)});
    Status used;
    for (const Address& server : *servers) {
        auto link = connect_to(server);
        used = link ? use(*link) : link.error();
        if (used) return {};
    }
    return connection_error(used.error());
}

Result<KafkaLink*> KafkaNodes::any() {
    std::erase_if(links_, [](const auto& link) { return link.second.lost(); });
    if (links_.empty()) {
        WALRUS_RETURN_IF_ERROR(try_servers([this](KafkaLink& link) {
            links_.emplace(kOfBootstrap, std::move(link));
            return Status();
        }));
    }
    return &links_.begin()->second;
}

Status KafkaNodes::look_up(bool with_leaders) {
    MetadataRequest request{.allow_auto_topic_creation = false};
    request.topics.emplace();
    for (const std::string& name : *topics_)
        if (with_leaders) request.topics->push_back({.name = name});
    return try_servers([&](KafkaLink& link) -> Status {
        auto response = link.ask<Metadata>(
            request, negotiates_ ? kLibraryMetadataVersion : kLightMetadataVersion);
        if (!response) return response.error();
        metadata_.brokers = std::move(response->brokers);
        if (with_leaders) note_leaders(*response);
        return {};
    });
}

void KafkaNodes::note_leaders(const Metadata& metadata) {
    leaders_.clear();
    for (const MetadataTopicResponse& topic : metadata.topics) {
        std::vector<std::int32_t>& leaders = leaders_[topic.name];
        leaders.assign(topic.partitions.size(), -1);
        for (const MetadataPartition& partition : topic.partitions)
            if (const auto index = static_cast<std::size_t>(partition.index);
                index < leaders.size())
                leaders[index] = partition.leader_id;
    }
}

void KafkaNodes::close_busy_links() {
    std::erase_if(links_, [](const auto& link) {
        return link.second.lost() || link.second.unanswered() > 0;
    });
}

void KafkaNodes::forget_routes(bool with_brokers) {
    close_busy_links();
    leaders_.clear();
    coordinators_.clear();
    if (with_brokers) metadata_.brokers.clear();
}

Result<KafkaLink*> KafkaNodes::find_controller() {
    const auto link = any();
    if (!link) return link.error();
    auto response = (*link)->ask<MetadataResponse>(
        MetadataRequest{.topics = std::vector<MetadataTopic>()}, kOldestMetadataVersion);
    if (!response) return std::move(response).error();
    metadata_.brokers = std::move(response->brokers);
    metadata_.controller_id = response->controller_id;
    if (metadata_.controller_id >= 0) return node(metadata_.controller_id);
    return Error{Errc::kNotLeader, "cannot list the topics: the broker knows of no controller"};
}

Status KafkaNodes::refresh() {
    coordinators_.clear();
    const auto link = follows_controller_ ? find_controller() : any();
    if (!link) return link.error();
    const auto offered = (*link)->max_version(ApiKey::kMetadata);
    if (!offered) return offered.error();
    MetadataRequest request{.allow_auto_topic_creation = false,
                            .include_topic_authorized_operations = true};
    if (scope_ == Scope::kBrokers) request.topics.emplace();
    auto answer = (*link)->ask<MetadataResponse>(
        request, std::clamp(*offered, kOldestMetadataVersion, kMetadataWithIdsVersion));
    if (!answer) return std::move(answer).error();
    if (follows_controller_ && answer->controller_id != metadata_.controller_id)
        return Error{Errc::kNotLeader, "cannot list the topics: the controller has changed"};
    metadata_ = std::move(*answer);
    note_leaders(metadata_);
    for (MetadataTopicResponse& topic : metadata_.topics)
        std::ranges::sort(topic.partitions, {}, &MetadataPartition::index);
    std::ranges::sort(metadata_.topics, {}, &MetadataTopicResponse::name);
    return {};
}

const MetadataTopicResponse* KafkaNodes::topic(const std::string& name) const {
    const auto found =
        std::ranges::lower_bound(metadata_.topics, name, {}, &MetadataTopicResponse::name);
    return found == metadata_.topics.end() || found->name != name ? nullptr : &*found;
}

Result<bool> KafkaNodes::offers(ApiKey api) {
    const auto link = any();
    const auto version = link ? (*link)->max_version(api) : link.error();
    if (!version) return version.error();
    return *version >= 0;
}

std::int32_t KafkaNodes::leader_id(const std::string& topic, std::int32_t partition) const {
    const auto found = leaders_.find(topic);
    const auto index = static_cast<std::size_t>(partition);
    return found == leaders_.end() || index >= found->second.size() ? -1 : found->second[index];
}

Result<std::int32_t> KafkaNodes::find_leader(const std::string& topic, std::int32_t partition) {
    if (is_light() && leaders_.empty()) WALRUS_RETURN_IF_ERROR(look_up(true));
    return leader_id(topic, partition);
}

Result<KafkaLink*> KafkaNodes::leader(const std::string& topic, std::int32_t partition) {
    if (const std::int32_t id = leader_id(topic, partition); id >= 0) return node(id);
    const std::string what = "topic " + topic + ", partition " + std::to_string(partition);
    const auto found = leaders_.find(topic);
    if (found == leaders_.end() || static_cast<std::size_t>(partition) >= found->second.size())
        return Error{Errc::kNotFound, what + ": the partition does not exist"};
    return Error{Errc::kNotLeader, what + ": the partition has no leader"};
}

Result<std::vector<std::int32_t>> KafkaNodes::brokers() {
    if (is_light() && metadata_.brokers.empty()) WALRUS_RETURN_IF_ERROR(look_up(false));
    if (metadata_.brokers.empty()) return Error{Errc::kNotLeader, "the metadata lists no broker"};
    std::vector<std::int32_t> ids(metadata_.brokers.size());
    std::ranges::transform(metadata_.brokers, ids.begin(), &MetadataBroker::node_id);
    std::ranges::sort(ids);
    return ids;
}

Result<KafkaLink*> KafkaNodes::node(std::int32_t id) {
    const auto found = links_.find(id);
    if (found != links_.end() && !found->second.lost()) return &found->second;
    if (is_light()) WALRUS_RETURN_IF_ERROR(brokers());
    auto link = connect(id);
    if (!link) return connection_error(link.error());
    links_.erase(id);
    return &links_.emplace(id, std::move(*link)).first->second;
}

Result<KafkaLink> KafkaNodes::connect(std::int32_t id) const {
    const auto broker = std::ranges::find(metadata_.brokers, id, &MetadataBroker::node_id);
    if (broker == metadata_.brokers.end())
        return Error{Errc::kNotLeader, fmt::format("broker {} is not in the cluster metadata", id)};
    return connect_to({broker->host, static_cast<std::uint16_t>(broker->port)});
}

Result<KafkaLink*> KafkaNodes::controller() {
    if (metadata_.controller_id < 0) return any();
    // Without a majority, Metadata names a dead broker.  A live one waits for the controller.
    Result<KafkaLink*> link = node(metadata_.controller_id);
    return link || follows_controller_ ? std::move(link) : any();
}

Result<KafkaLink*> KafkaNodes::link_for_coordinator_lookup() {
    if (!is_light()) return any();
    const auto ids = brokers();
    return ids ? node((*ids)[coordinator_lookups_++ % ids->size()]) : ids.error();
}

Status KafkaNodes::look_up_coordinators(std::span<const std::string> keys, bool is_transaction) {
    if (is_light() && coordinators_.size() > kMaxLightCoordinators) coordinators_.clear();
    while (!keys.empty()) {
        FindCoordinatorRequest request{.key_type = is_transaction};
        for (; !keys.empty() && request.keys.size() < kKeysPerCoordinatorLookup;
             keys = keys.subspan(1))
            if (!knows_coordinator(keys.front(), is_transaction))
                request.keys.push_back(keys.front());
        if (request.keys.empty()) break;
        const auto link = link_for_coordinator_lookup();
        const auto offered = link ? (*link)->max_version(ApiKey::kFindCoordinator) : link.error();
        if (!offered) return connection_error(offered.error());
        if (*offered < kFindCoordinatorsVersion) break;
        auto response = (*link)->ask<FindCoordinatorResponse>(request, kFindCoordinatorsVersion);
        if (!response) return connection_error(response.error());
        for (Coordinator& found : response->coordinators)
            if (found.error == ErrorCode::kNone)
                coordinators_[{is_transaction, std::move(found.key)}] = found.node_id;
    }
    return {};
}

Result<std::int32_t> KafkaNodes::find_coordinator(const std::string& key, bool is_transaction) {
    if (const auto known = coordinators_.find({is_transaction, key}); known != coordinators_.end())
        return known->second;
    const auto link = link_for_coordinator_lookup();
    if (!link) return link.error();
    const auto found = (*link)->ask<FindCoordinatorResponse>(
        FindCoordinatorRequest{key, is_transaction}, kFindCoordinatorVersion);
    if (!found) return connection_error(found.error());
    if (found->error == ErrorCode::kNone)
        return coordinators_[{is_transaction, key}] = found->node_id;
    return kafka_error(found->error,
                       is_transaction ? "cannot find the transaction coordinator"
                                      : "cannot find the group coordinator",
                       found->error_message.value_or(""));
}

Result<KafkaLink*> KafkaNodes::coordinator(const std::string& group) {
    const auto id = find_coordinator(group, false);
    return id ? node(*id) : id.error();
}

Status KafkaNodes::persist(const std::function<Status()>& work, const std::uint64_t* moved) {
    std::uint64_t seen = moved == nullptr ? 0 : *moved;
    std::uint64_t deadline_ms = monotonic_ms() + options_.timeout_ms;
    for (int pause_ms = 0;; pause_ms = std::min(kMaxLightPauseMs, 2 * pause_ms + 1)) {
        const Status done = work();
        if (done || !passes_by_itself(done.error().code)) return done;
        if (moved != nullptr && *moved != seen) {
            seen = *moved;
            deadline_ms = monotonic_ms() + options_.timeout_ms;
        }
        if (monotonic_ms() >= deadline_ms) return done;
        if (is_light()) forget_routes(pause_ms > 0);
        ::poll(nullptr, 0, is_light() ? pause_ms : kPauseMs);
        // What it says is of the moment; the next round tells whether that was enough.
        if (!is_light()) static_cast<void>(refresh().has_value());
    }
}

}  // namespace walrus::client
