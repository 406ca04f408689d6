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

// Such an entry exists while a log that has lost a whole segment waits for the offsets of the
// checkpoints.  It has the text that kLastCheckpointNote had at the loss.
inline constexpr std::string_view kLostOffsetsNotes = "cluster/lost-offsets/";
inline std::string lost_offsets_note(std::uint32_t log) {
    return std::string(kLostOffsetsNotes) + std::to_string(log);
}
// Writes that entry, if the partition is a coordinator log and the cluster has a checkpoint.
void request_offset_refill(ClusterData& data, const Topic& partition, Index index);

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
