// The methods of ClusterOffsets that only read.
#include <algorithm>
#include <tuple>
#include <utility>

#include "walrus/broker/groups/group_types.h"
#include "walrus/broker/groups/logs/log_offsets.h"
#include "walrus/broker/groups/offsets.h"
#include "walrus/broker/topics/topic_names.h"
#include "walrus/broker/transactions/transaction_coordinator.h"

namespace walrus::broker {
namespace {

// A cluster that a release below this version has created keeps its offsets by default.
constexpr cluster::ClusterVersion kFirstOriginWithExpiry = cluster::kClusterVersion3;
constexpr std::size_t kOffsetsPerPage = 1'024;

}  // namespace

// A group that was loaded during its deletion would stay in memory afterwards.
std::string ClusterOffsets::kept_group(std::string_view group) const {
    if (operations_.is_deleting_consumer_group(group)) return {};
    return is_in_a_log(group) ? core_.log_offsets->kept_group(group) : kept_.find(group);
}

std::optional<CommittedOffset> ClusterOffsets::committed(std::string_view group,
                                                         std::string_view topic,
                                                         std::int32_t partition) const {
    const cluster::Topic* found = core_.find(topic, partition);
    if (found == nullptr) return std::nullopt;
    if (is_in_a_log(group)) return core_.log_offsets->committed(group, found->id);
    const auto cursor = found->cursors.find(std::string(group));
    if (cursor == found->cursors.end()) return std::nullopt;
    return committed_of(cursor->second);
}

const std::vector<cluster::TopicId>& ClusterOffsets::partitions_of(std::string_view group) const {
    static const std::vector<cluster::TopicId> kNone;
    const cluster::GroupIndex::Groups& groups = core_.state().data().group_index.groups();
    const auto found = groups.find(group);
    return found == groups.end() ? kNone : found->second.partitions;
}

// A position is a partition id.
std::optional<std::uint64_t> ClusterOffsets::read_page(std::string_view group,
                                                       std::uint64_t position,
                                                       std::vector<OffsetCommit>& page) const {
    if (is_in_a_log(group)) {
        std::optional<std::uint64_t> next;
        const std::size_t full = page.size() + kOffsetsPerPage;
        const auto add = [&](const cluster::Topic& partition, CommittedOffset committed) {
            if (page.size() == full) next = partition.id;
            if (const auto place = parse_cluster_topic(partition.name); place && !next)
                page.push_back({std::string(place->topic), place->partition, std::move(committed)});
            return !next;
        };
        core_.log_offsets->visit_offsets(group, position, add);
        return next;
    }
    const std::string consumer(group);
    const std::vector<cluster::TopicId>& partitions = partitions_of(group);
    auto next = std::ranges::lower_bound(partitions, position);
    for (std::size_t count = 0; count < kOffsetsPerPage && next != partitions.end(); ++count) {
        const cluster::Topic* const topic = core_.topic(*next++);
        if (topic == nullptr) continue;
        const auto place = parse_cluster_topic(topic->name);
        const auto cursor = topic->cursors.find(consumer);
        if (!place || cursor == topic->cursors.end()) continue;
        page.push_back({std::string(place->topic), place->partition, committed_of(cursor->second)});
    }
    return next == partitions.end() ? std::nullopt : std::optional(*next);
}

std::vector<OffsetCommit> ClusterOffsets::of_group(std::string_view group) const {
    std::vector<OffsetCommit> all;
    all.reserve(partitions_of(group).size());
    for (std::optional<std::uint64_t> position = 0; position;)
        position = read_page(group, *position, all);
    const auto is_before = [](const OffsetCommit& a, const OffsetCommit& b) {
        return std::tie(a.topic, a.partition) < std::tie(b.topic, b.partition);
    };
    if (!std::ranges::is_sorted(all, is_before)) std::ranges::sort(all, is_before);
    return all;
}

bool ClusterOffsets::has_offsets(std::string_view group) const {
    if (!is_in_a_log(group))
        return std::ranges::any_of(partitions_of(group),
                                   [&](cluster::TopicId id) { return core_.topic(id) != nullptr; });
    bool has_any = false;
    core_.log_offsets->visit_offsets(group, 0, [&](const cluster::Topic&, const CommittedOffset&) {
        has_any = true;
        return false;
    });
    return has_any;
}

std::uint64_t ClusterOffsets::offset_count() const {
    if (core_.has_group_logs) return core_.log_offsets->offset_count();
    return core_.state().data().group_index.offset_count();
}

std::vector<std::string> ClusterOffsets::groups() const {
    std::vector<std::string> names;
    for (std::optional<std::string> name = ""; name; name = group_after(*name))
        if (has_offsets(*name)) names.push_back(*name);
    return names;
}

std::optional<std::string> ClusterOffsets::group_after(std::string_view after) const {
    std::optional<std::string> first;
    if (core_.has_group_logs) {
        lower_to_next_key(first, core_.log_offsets->groups(), after);
        return first;
    }
    first = kept_.group_after(after);
    lower_to_next_key(first, core_.state().data().group_index.groups(), after);
    return first;
}

bool ClusterOffsets::expires_by_default() const {
    return cluster::cluster_origin(core_.state().data()) >= kFirstOriginWithExpiry;
}

bool ClusterOffsets::has_pending_offsets(std::string_view group) const {
    if (is_in_a_log(group)) return !core_.log_offsets->pending_partitions(group).empty();
    return !transactions_.pending_offsets().partitions_of(std::string(group)).empty();
}

std::optional<TransactionCoordinator::Places> ClusterOffsets::unstable(
    std::string_view group) const {
    if (!is_in_a_log(group)) return transactions_.unstable(std::string(group));
    if (!coordinates(group)) return std::nullopt;
    TransactionCoordinator::Places places;
    for (const cluster::TopicId id : core_.log_offsets->pending_partitions(group))
        if (const cluster::Topic* const partition = core_.topic(id))
            if (const auto place = parse_cluster_topic(partition->name))
                places.emplace(place->topic, place->partition);
    return places;
}

bool ClusterOffsets::has_running_operation(std::string_view group) const {
    return operations_.is_running(group) || core_.log_offsets->is_deleting(group);
}

}  // namespace walrus::broker
