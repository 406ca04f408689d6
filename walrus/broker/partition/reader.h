// Batches of a topic, from this node's copies, from another's, or from object storage.
#pragma once

#include <cstdint>
#include <vector>

#include "walrus/broker/core.h"

namespace walrus::broker {

using Batches = std::vector<member::ReadBatch>;

struct Reading {
    cluster::TopicId topic = 0;
    Offset from = {};
    std::uint64_t max_bytes = 0;
    std::weak_ptr<const void> reader = {};  // Who is gone need not be answered.
};

// Whole batches from the one that holds `from`, or, where offsets were given up, from the next one.
// One segment at most.  kNotFound; kOutOfRange: not kept, or not readable yet; kTimeout: no node
// that has the segment can be reached; kCorruption, kIo: every copy that was tried fails.
void read_batches(Core& core, Reading reading, member::ReadCallback done);

// Like read_batches(), for a consumer's offset below the high watermark.  A consumer reacts to
// kOutOfRange by skipping records, so this fails with kBusy instead while the offset is retained.
void read_for_consumer(Core& core, Reading reading, member::ReadCallback done);

// Such a batch is of no segment of its topic.  It comes from compaction output or object storage.
inline bool is_compacted(const member::ReadBatch& batch) {
    return batch.segment == 0;
}

// Returns the leader epoch of the segment that contains `offset`, or else of the first segment.
std::int32_t segment_leader_epoch(const cluster::Topic& partition, Offset offset);
// Returns the leader epoch in which the batch was appended, or kNoClientEpoch if its segment has
// just been deleted.  `partition` may be null.
std::int32_t leader_epoch_of(const cluster::Topic* partition, const member::ReadBatch& batch);

}  // namespace walrus::broker
