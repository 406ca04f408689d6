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
constexpr std::int16_t kMetadataWithIdsVersion = 10;
constexpr std::int16_t kFindCoordinatorVersion = 1;
constexpr std::int32_t kOfBootstrap = -1;
constexpr int kPauseMs = 100;

bool passes_by_itself(Errc code) {
    return code == Errc::kNotLeader || code == Errc::kClosed || code == Errc::kTimeout;
}

std::uint64_t monotonic_ms() {
    return system_clock().monotonic_ns() / 1'000'000;
}

}  // namespace

Result<std::unique_ptr<KafkaNodes>> KafkaNodes::open(KafkaOptions options) {
    auto addresses = parse_addresses(options.bootstrap, kDefaultKafkaPort);
    if (!addresses) return std::move(addresses).error();
    std::unique_ptr<KafkaNodes> nodes(new KafkaNodes(std::move(options)));
    nodes->bootstrap_ = std::move(*addresses);
    WALRUS_RETURN_IF_ERROR(nodes->refresh());
    return nodes;
}

Result<KafkaLink*> KafkaNodes::any() {
    std::erase_if(links_, [](const auto& link) { return link.second->lost(); });
    if (!links_.empty()) return links_.begin()->second.get();
    std::vector<Address> addresses = bootstrap_;
    for (const MetadataBroker& broker : metadata_.brokers)
        addresses.push_back({broker.host, static_cast<std::uint16_t>(broker.port)});
    Error last{Errc::kClosed, options_.bootstrap + ": no broker accepts connections"};
    for (const Address& address : addresses) {
        auto link = KafkaLink::connect(address, options_);
        if (link)
            return (links_[kOfBootstrap] = std::make_unique<KafkaLink>(std::move(*link))).get();
        last = std::move(link).error();
    }
    return last;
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
    const auto link = follows_controller_ ? find_controller() : any();
    if (!link) return link.error();
    const auto offered = (*link)->max_version(ApiKey::kMetadata);
    if (!offered) return offered.error();
    auto answer = (*link)->ask<MetadataResponse>(
        MetadataRequest{.allow_auto_topic_creation = false,
                        .include_topic_authorized_operations = true},
        std::clamp(*offered, kOldestMetadataVersion, kMetadataWithIdsVersion));
    if (!answer) return std::move(answer).error();
    if (follows_controller_ && answer->controller_id != metadata_.controller_id)
        return Error{Errc::kNotLeader, "cannot list the topics: the controller has changed"};
    metadata_ = std::move(*answer);
    leaders_.clear();
    for (MetadataTopicResponse& topic : metadata_.topics) {
        std::ranges::sort(topic.partitions, {}, &MetadataPartition::index);
        for (const MetadataPartition& partition : topic.partitions)
            leaders_[{topic.name, partition.index}] = partition.leader_id;
    }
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
    const auto found = leaders_.find({topic, partition});
    return found == leaders_.end() ? -1 : found->second;
}

Result<KafkaLink*> KafkaNodes::leader(const std::string& topic, std::int32_t partition) {
    const std::string what = "topic " + topic + ", partition " + std::to_string(partition);
    const auto found = leaders_.find({topic, partition});
    if (found == leaders_.end())
        return Error{Errc::kNotFound, what + ": the partition does not exist"};
    if (found->second < 0) return Error{Errc::kNotLeader, what + ": the partition has no leader"};
    return node(found->second);
}

Result<KafkaLink*> KafkaNodes::node(std::int32_t id) {
    const auto found = links_.find(id);
    if (found != links_.end() && !found->second->lost()) return found->second.get();
    auto link = connect(id);
    if (!link) return std::move(link).error();
    return (links_[id] = std::make_unique<KafkaLink>(std::move(*link))).get();
}

Result<KafkaLink> KafkaNodes::connect(std::int32_t id) const {
    const auto broker = std::ranges::find(metadata_.brokers, id, &MetadataBroker::node_id);
    if (broker == metadata_.brokers.end())
        return Error{Errc::kNotLeader, fmt::format("broker {} is not in the cluster metadata", id)};
    return KafkaLink::connect({broker->host, static_cast<std::uint16_t>(broker->port)}, options_);
}

Result<KafkaLink*> KafkaNodes::controller() {
    if (metadata_.controller_id < 0) return any();
    // Without a majority, Metadata names a dead broker.  A live one waits for the controller.
    Result<KafkaLink*> link = node(metadata_.controller_id);
    return link || follows_controller_ ? std::move(link) : any();
}

Result<KafkaLink*> KafkaNodes::coordinator(std::string_view group) {
    const auto link = any();
    if (!link) return link.error();
    const auto found = (*link)->ask<FindCoordinatorResponse>(
        FindCoordinatorRequest{.key = std::string(group)}, kFindCoordinatorVersion);
    if (!found) return found.error();
    if (found->error != ErrorCode::kNone)
        return kafka_error(found->error, "cannot find the group coordinator",
                           found->error_message.value_or(""));
    return node(found->node_id);
}

Status KafkaNodes::persist(const std::function<Status()>& work, const std::uint64_t* moved) {
    std::uint64_t seen = moved == nullptr ? 0 : *moved;
    std::uint64_t deadline_ms = monotonic_ms() + options_.timeout_ms;
    while (true) {
        const Status done = work();
        if (done || !passes_by_itself(done.error().code)) return done;
        if (moved != nullptr && *moved != seen) {
            seen = *moved;
            deadline_ms = monotonic_ms() + options_.timeout_ms;
        }
        if (monotonic_ms() >= deadline_ms) return done;
        ::poll(nullptr, 0, kPauseMs);
        // What it says is of the moment; the next round tells whether that was enough.
        static_cast<void>(refresh().has_value());
    }
}

}  // namespace walrus::client
