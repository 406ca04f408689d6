// Questions about partitions, asked of whoever leads them.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/client/kafka_nodes.h"

namespace walrus::client::backup {

// Topic and partition.
using Place = std::pair<std::string, std::int32_t>;

std::string to_string(const Place& place);

// kStable: where the oldest open transaction begins, else the end.
enum class Edge : std::uint8_t { kStart, kCompacted, kStable, kEnd };

// The offset of each; one that no longer exists is left out.  Leaders may change meanwhile.
Result<std::map<Place, std::int64_t>> offsets_at(KafkaNodes& nodes, std::vector<Place> places,
                                                 Edge edge);

// Nothing before `offset`, up to which all was acknowledged, can be read from now on.
Status delete_before(KafkaNodes& nodes, const Place& place, std::int64_t offset);

// The connection to each place's leader with those that it leads, a request's worth at a time.
using OfLeader = std::vector<std::pair<KafkaLink*, std::vector<Place>>>;
Result<OfLeader> by_leader(KafkaNodes& nodes, const std::vector<Place>& places);

}  // namespace walrus::client::backup
