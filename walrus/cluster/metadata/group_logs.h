// What the metadata knows about groups whose state is in coordinator logs (spec/coordinators.md).
// Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "walrus/cluster/metadata/cluster_state.h"

namespace walrus::cluster {

// Once this entry exists, the leader of a coordinator log coordinates the log's groups and
// transactional ids.  It is never changed or deleted.
inline constexpr const char* kGroupLogsNote = "cluster/group-logs";

bool has_group_logs(const ClusterData& data);

// Stands for the committed offsets of the coordinator logs in a partition with walrus.reclaim.read.
struct ReadFloor {
    static constexpr Offset kNoGroup{UINT64_MAX};

    Index config_version = 0;  // The floor is void if the partition's config has another version.
    Offset confirmed = {};     // No acknowledged offset is below it.
    // It is at least `confirmed`.  A coordinator lowers it before it acknowledges a lower offset.
    Offset candidate = {};

    bool operator==(const ReadFloor&) const = default;
};

inline constexpr std::string_view kReadFloorNotes = "cluster/read-floor/";
std::string read_floor_note(TopicId partition);
std::string encode(const ReadFloor& floor);
// Returns zero offsets if the partition has no valid floor.
ReadFloor read_floor_of(const ClusterData& data, const Topic& partition);

// Returns the lowest position of the share groups and of the groups in coordinator logs, or nothing
// if no such group reads the partition.
std::optional<Offset> slowest_logged_position(const ClusterData& data, const Topic& partition);

}  // namespace walrus::cluster
