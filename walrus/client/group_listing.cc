#include "walrus/client/group_listing.h"

#include <fmt/format.h>

#include <algorithm>

#include "walrus/base/crc32c.h"
#include "walrus/client/internal_topics.h"
#include "walrus/protocol/kafka/group_admin_messages.h"
#include "walrus/protocol/kafka/offset_messages.h"

namespace walrus::client {

using namespace protocol::kafka;

namespace {

constexpr std::size_t kCoordinatorLogCount = 64;

Error listing_error(std::int32_t broker, const Error& cause) {
    return {cause.code,
            fmt::format("cannot list the consumer groups of broker {}: {}", broker, cause.message)};
}

Status add_listed_groups(KafkaNodes& nodes, std::int32_t broker, const ListGroupsRequest& request,
                         CoordinatedGroups& groups) {
    constexpr std::int16_t kOldestVersion = 2;
    constexpr std::int16_t kTypesFilterVersion = 5;
    const auto link = nodes.node(broker);
    const auto offered = link ? (*link)->max_version(ApiKey::kListGroups) : link.error();
    if (!offered) return offered.error();
    if (!request.types_filter.empty() && *offered < kTypesFilterVersion)
        return Error{Errc::kUnsupported, "the broker does not support share groups"};
    auto response = (*link)->ask<ListGroupsResponse>(
        request, std::clamp(*offered, kOldestVersion, kTypesFilterVersion));
    if (!response) return response.error();
    if (response->error != ErrorCode::kNone)
        return kafka_error(response->error, "ListGroups failed");
    for (ListedGroup& group : response->groups)
        groups[std::move(group.group_id)] = {std::move(group.protocol_type), std::move(group.state),
                                             broker};
    return {};
}

Result<CoordinatedGroups> list_on_all_brokers(KafkaNodes& nodes, const ListGroupsRequest& request) {
    const auto brokers = nodes.brokers();
    if (!brokers) return brokers.error();
    CoordinatedGroups groups;
    for (const std::int32_t broker : *brokers)
        if (const Status added = add_listed_groups(nodes, broker, request, groups); !added)
            return listing_error(broker, added.error());
    return groups;
}

// Returns the leader of each partition of the offsets topic.  These brokers are Kafka's group
// coordinators.  Fails if a partition is offline, because no broker would list its groups.
Result<std::vector<std::int32_t>> offsets_topic_leaders(const KafkaNodes& nodes) {
    std::vector<std::int32_t> ids;
    const MetadataTopicResponse* const topic = nodes.topic(std::string(kConsumerOffsetsTopic));
    if (topic == nullptr) return ids;
    for (const MetadataPartition& partition : topic->partitions) {
        if (partition.leader_id < 0) return offline_coordinator(partition.index);
        ids.push_back(partition.leader_id);
    }
    return ids;
}

Result<CoordinatedGroups> list_kafka_groups(KafkaNodes& nodes) {
    const auto before = offsets_topic_leaders(nodes);
    if (!before) return before.error();
    auto groups = list_groups(nodes);
    if (!groups) return groups;
    // A group that moved between two ListGroups requests may be in neither response.
    WALRUS_RETURN_IF_ERROR(nodes.refresh());
    const auto after = offsets_topic_leaders(nodes);
    if (!after) return after.error();
    if (*before == *after) return groups;
    return Error{Errc::kNotLeader,
                 "cannot list the consumer groups: the group coordinators keep changing"};
}

// Fails unless the broker coordinates all of `probes`.  Unlike ListGroups, OffsetFetch has an error
// for a broker that is not the coordinator.
Status confirm_coordinator(KafkaNodes& nodes, std::int32_t broker,
                           const std::vector<std::string>& probes) {
    constexpr std::int16_t kOneGroupVersion = 5;
    constexpr std::int16_t kSeveralGroupsVersion = 8;
    const auto link = nodes.node(broker);
    const auto offered = link ? (*link)->max_version(ApiKey::kOffsetFetch) : link.error();
    if (!offered) return offered.error();
    // The releases without version 8 have one coordinator, so one probe is enough for them.
    OffsetFetchRequest request{.group_id = probes.front()};
    for (const std::string& probe : probes) request.groups.push_back({.group_id = probe});
    const auto response = (*link)->ask<OffsetFetchResponse>(
        request, *offered < kSeveralGroupsVersion ? kOneGroupVersion : kSeveralGroupsVersion);
    if (!response) return response.error();
    const auto status_of_probe = [](ErrorCode error) -> Status {
        if (error == ErrorCode::kNone || error == ErrorCode::kGroupIdNotFound) return {};
        return kafka_error(error, "OffsetFetch failed");
    };
    for (const auto& group : response->groups) WALRUS_RETURN_IF_ERROR(status_of_probe(group.error));
    return status_of_probe(response->error);
}

// The brokers that coordinate nothing are not contacted, because Metadata lists a failed broker for
// some time, and a backup holds the commits of transactions while it lists the groups.
Result<CoordinatedGroups> list_walrus_groups(KafkaNodes& nodes) {
    const std::vector<std::string> probes = coordinator_probes();
    WALRUS_RETURN_IF_ERROR(nodes.look_up_coordinators(probes, false));
    std::map<std::int32_t, std::vector<std::string>> probes_by_broker;
    for (const std::string& probe : probes) {
        const auto broker = nodes.find_coordinator(probe, false);
        if (!broker)
            return Error{broker.error().code, fmt::format("cannot list all consumer groups: {}",
                                                          broker.error().message)};
        probes_by_broker[*broker].push_back(probe);
    }
    CoordinatedGroups groups;
    for (const auto& [broker, its_probes] : probes_by_broker) {
        Status listed = confirm_coordinator(nodes, broker, its_probes);
        if (listed) listed = add_listed_groups(nodes, broker, {}, groups);
        if (listed) listed = confirm_coordinator(nodes, broker, its_probes);
        if (!listed) return listing_error(broker, listed.error());
    }
    return groups;
}

}  // namespace

Result<CoordinatedGroups> list_groups(KafkaNodes& nodes) {
    return list_on_all_brokers(nodes, {});
}

Result<CoordinatedGroups> list_share_groups(KafkaNodes& nodes) {
    auto groups = list_on_all_brokers(nodes, {.types_filter = {std::string(kShareProtocolType)}});
    if (groups)
        std::erase_if(*groups, [](const auto& group) {
            return group.second.protocol_type != kShareProtocolType;
        });
    return groups;
}

Result<CoordinatedGroups> list_groups_completely(KafkaNodes& nodes, bool is_walrus) {
    return is_walrus ? list_walrus_groups(nodes) : list_kafka_groups(nodes);
}

std::vector<std::string> coordinator_probes() {
    std::vector<std::string> probes(kCoordinatorLogCount);
    for (std::size_t number = 0, found = 0; found < probes.size(); ++number) {
        std::string id = fmt::format("walrus-probe-{}", number);
        std::string& probe = probes[crc32c(as_bytes(id)) % probes.size()];
        if (!probe.empty()) continue;
        probe = std::move(id);
        ++found;
    }
    return probes;
}

}  // namespace walrus::client
