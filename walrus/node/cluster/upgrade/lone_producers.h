// What a node that ran alone (lone_node.h) had written down of a partition's producers, and of the
// times of its records, so that only the end of its log has to be read.
//
// A partition has two files, written by turns and without a sync, for they are only a short cut:
// one that is absent, torn or ahead of the log is passed over, at worst the whole log is read.
//
//   user_data/producers/<topic id>.<partition>.{a,b}:
//   0 magic "WALRPRD2"  8 CRC-32C of the rest u32  12 length of what follows at 32 u32
//   16 sequence of the snapshot u64  24 offset up to which the log was read u64
//   32 length of the producers' table u32  36 the table, then the time index
//
// "WALRPRD1" has the table alone, at 32.
#pragma once

#include <cstdint>
#include <string>

#include "walrus/broker/partition/time_index.h"
#include "walrus/env/env.h"
#include "walrus/records/producer_table.h"

namespace walrus::node {

struct LoneProducers {
    std::uint64_t sequence = 0;  // Counts up; 0 is before the first.
    Offset upto = {};
    records::ProducerTable table = {};
    broker::TimeIndex times = {};
};

// The newest that is whole and not ahead of `log_end`; an empty one otherwise.
LoneProducers read_producers(env::Env& env, const std::string& directory, std::uint64_t topic_id,
                             std::uint32_t partition, Offset log_end);

}  // namespace walrus::node
