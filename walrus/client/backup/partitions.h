// Questions about partitions, asked of whoever leads them.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/client/backup/manifest.h"
#include "walrus/client/kafka_nodes.h"

namespace walrus::client::backup {

// Topic and partition.
using Place = std::pair<std::string, std::int32_t>;

using Offsets = std::map<Place, std::int64_t>;

std::string to_string(const Place& place);
std::vector<Place> places_of(const Topic& topic);
std::vector<Place> places_of(const std::vector<Topic>& topics);

// kStable: where the oldest open transaction begins, else the end.
enum class Edge : std::uint8_t { kStart, kCompacted, kStable, kEnd };

// The offset of each; one that no longer exists is left out.  Leaders may change meanwhile.
Result<Offsets> offsets_at(KafkaNodes& nodes, std::vector<Place> places, Edge edge);

struct TimedOffset {
    std::int64_t offset = -1;
    std::int64_t timestamp_ms = -1;
};
// Returns each partition's first record with at least this timestamp.  Its offset is -1 if there is
// no such record.
Result<std::map<Place, TimedOffset>> offsets_by_time(KafkaNodes& nodes, std::vector<Place> places,
                                                     std::int64_t timestamp_ms,
                                                     bool is_committed_only = false);
// Does the same with a separate timestamp for each partition.
using Timestamps = std::map<Place, std::int64_t>;
Result<std::map<Place, TimedOffset>> offsets_by_time(KafkaNodes& nodes, const Timestamps& times_ms,
                                                     bool is_committed_only = false);

// Nothing before `offset`, up to which all was acknowledged, can be read from now on.
Status delete_before(KafkaNodes& nodes, const Place& place, std::int64_t offset);

// The connection to each place's leader with those that it leads, a request's worth at a time.
using OfLeader = std::vector<std::pair<KafkaLink*, std::vector<Place>>>;
Result<OfLeader> by_leader(KafkaNodes& nodes, const std::vector<Place>& places);

}  // namespace walrus::client::backup
