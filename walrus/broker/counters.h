// What a broker and its logs count, for the admin pages.
#pragma once

#include <cstdint>
#include <string>

#include "walrus/broker/latency_histogram.h"
#include "walrus/wal/wal.h"

namespace walrus::broker {

// Since the start, of this node.
template <class Count>
struct BasicBrokerCounters {
    Count appends = 0;  // Acknowledged batches; the next two are of these.
    Count append_records = 0;
    Count append_bytes = 0;
    Count duplicates = 0;
    Count refused = 0;         // Appends answered with any other outcome.
    Count appends_waited = 0;  // Had to wait for their leader.
    Count fetches = 0;
    Count fetched_bytes = 0;
    Count cold_fetches = 0;           // Of them, those that went to the disk.
    Count topics = 0;                 // Now.
    Count partitions = 0;             // Now.
    LatencyHistogram append_latency;  // From append() to its answer.
};
using BrokerCounters = BasicBrokerCounters<std::uint64_t>;
// One shard updates these, and the main loop reads them.
using ShardCounters = BasicBrokerCounters<RelaxedCounter>;

inline void add_counters(const ShardCounters& shard, BrokerCounters& sum) {
    sum.appends += shard.appends;
    sum.append_records += shard.append_records;
    sum.append_bytes += shard.append_bytes;
    sum.duplicates += shard.duplicates;
    sum.refused += shard.refused;
    sum.appends_waited += shard.appends_waited;
    sum.fetches += shard.fetches;
    sum.fetched_bytes += shard.fetched_bytes;
    sum.append_latency.add(shard.append_latency);
}

struct LogStats {
    std::string name;  // "meta" or a durability class.
    wal::Stats stats;
};

}  // namespace walrus::broker
