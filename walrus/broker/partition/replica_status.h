// A partition's replicas in Kafka's terms: the replica list, the in-sync replicas (ISR) and the
// min.insync.replicas check.
//
// Walrus stores a replica set for each segment, and a new segment leaves out dead brokers.  Kafka's
// tools expect one fixed list for the partition, so that list is derived here.
#pragma once

#include "walrus/broker/core.h"
#include "walrus/broker/partition/segment_summary.h"
#include "walrus/broker/types.h"

namespace walrus::broker {

// Fills `replicas`, `in_sync` and `offline` of `info`, whose `leader` must be set.
//
// The replica list has as many brokers as the replication factor.  It starts with the replicas of
// the last segment.  Missing places go to assigned brokers, then to dead ones, then to any other.
// A replica is in sync if it is alive, belongs to the last segment, and is not missing an older
// segment that is under-replicated.  A broker that has returned is in sync once it has caught up in
// all partitions of the leader.  The leader is always in sync.
//
// During a reassignment, the list has the target brokers and then the other original ones.  A
// broker that is being added is in sync only if it has the whole partition.
void describe_replicas(const Core& core, const cluster::Topic& partition,
                       const SegmentSummary& segments, PartitionInfo& info);

// Returns true if the broker is in sync, and stores every sealed segment and the compaction output.
bool has_whole_partition(const Core& core, const cluster::Topic& partition,
                         const SegmentSummary& segments, cluster::NodeId id);

// Returns false if the topic's durability class, ack quorum or min.insync.replicas is now above
// what the open segment was opened with.  The next write then needs a new segment.
bool is_durable_enough(const cluster::Topic& partition);

// Succeeds if a write can be acknowledged now, or once a new segment has replaced the dead
// replicas.  Otherwise it fails with kResourceExhausted, and the caller must not append.
Status check_min_in_sync(const Core& core, const cluster::Topic& partition);

// Returns true if fewer brokers are reachable than min.insync.replicas or a Raft quorum requires.
// check_min_in_sync() also fails for a moment while a broker restarts, which this ignores.
bool lacks_brokers(const Core& core, const cluster::TopicConfig& config);

}  // namespace walrus::broker
