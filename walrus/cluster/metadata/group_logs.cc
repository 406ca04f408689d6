#include "walrus/cluster/metadata/group_logs.h"

#include <algorithm>

#include "walrus/base/wire.h"
#include "walrus/cluster/metadata/share_state.h"

namespace walrus::cluster {
namespace {

constexpr std::uint8_t kReadFloorVersion = 1;

}  // namespace

template <class Io>
void fields(Io& io, wire::Like<Io, ReadFloor>& floor) {
    io(floor.config_version, floor.confirmed, floor.candidate);
}

bool has_group_logs(const ClusterData& data) {
    return data.notes.contains(kGroupLogsNote);
}

std::string read_floor_note(TopicId partition) {
    return std::string(kReadFloorNotes) + std::to_string(partition);
}

std::string encode(const ReadFloor& floor) {
    return wire::encode(kReadFloorVersion, floor);
}

ReadFloor read_floor_of(const ClusterData& data, const Topic& partition) {
    const ReadFloor unknown{.config_version = partition.version};
    const auto note = data.notes.find(read_floor_note(partition.id));
    if (note == data.notes.end()) return unknown;
    const auto floor =
        wire::decode<ReadFloor>(kReadFloorVersion, as_bytes(note->second.text), "read floor");
    return floor && floor->config_version == partition.version ? *floor : unknown;
}

std::optional<Offset> slowest_logged_position(const ClusterData& data, const Topic& partition) {
    const std::optional<Offset> share_start = slowest_share_start(data, partition.id);
    const Offset floor =
        has_group_logs(data) ? read_floor_of(data, partition).confirmed : ReadFloor::kNoGroup;
    if (floor == ReadFloor::kNoGroup) return share_start;
    return std::min(floor, share_start.value_or(floor));
}

}  // namespace walrus::cluster
