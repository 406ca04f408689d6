// Output: the work that this room hands to its driver.  Rules of order: segment_node.h.
#pragma once

#include <cstdint>
#include <optional>
#include <variant>
#include <vector>

#include "walrus/cluster/metadata/command.h"
#include "walrus/cluster/segments/message.h"

namespace walrus::cluster {

// --- writes: one ordered stream per segment; a crash leaves a prefix of it ---

struct PromiseEpoch {
    Epoch epoch = {};

    bool operator==(const PromiseEpoch&) const = default;
};
// Directly behind what was stored before.
struct StoreBatches {
    Mark before = {};
    std::vector<Batch> batches = {};
    std::vector<Mark> ends = {};  // Behind each.

    bool operator==(const StoreBatches&) const = default;
};
// Drops everything behind `end`, which is a boundary between batches.
struct CutTo {
    Mark end = {};

    bool operator==(const CutTo&) const = default;
};
// The copy goes, with its promises; the last operation of its stream.
struct RemoveCopy {
    bool operator==(const RemoveCopy&) const = default;
};

struct DiskWrite {
    SegmentKey key = {};
    std::uint64_t ticket = 0;  // Rises by one within a segment.
    // How sure it must be before it is reported; a promise is always kDisk.
    Durability durability = Durability::kDisk;
    Durability kept = Durability::kDisk;  // Of the segment's records.
    std::variant<PromiseEpoch, StoreBatches, CutTo, RemoveCopy> operation = {};

    bool operator==(const DiskWrite&) const = default;
};

// The short way of a batch whose only copy is here, in a class that waits for no disk: no message,
// no queue, no turn.  It leaves the machines as the long way does after its next tick.
struct DirectAppend {
    SegmentKey key = {};
    Offset offset = {};
    Mark before = {};
    Mark end = {};
};

// --- reads ---

struct DiskRead {
    SegmentKey key = {};
    NodeId for_node = kNobody;  // These two come back unchanged.
    Epoch epoch = {};
    std::uint64_t first = 0;  // A boundary between batches.
    std::uint64_t max_bytes = 0;

    bool operator==(const DiskRead&) const = default;
};
struct DiskReadDone {
    DiskRead request = {};
    bool ok = false;
    bool damaged = false;       // The disk no longer has what it had.
    ChainHash prev_chain = {};  // Hash at request.first.
    std::vector<Batch> batches = {};
};

// --- answers to the node's own callers ---

enum class AppendOutcome : std::uint8_t {
    kCommitted,       // Durable on the ack quorum, at `offset`.
    kDuplicate,       // It was appended before; `offset` if it is still known.
    kOutcomeUnknown,  // The leader lost its reign; the batch may or may not be there.
    kNotLeader,       // Ask the leader of the topic; nothing was appended.
    kBusy,            // Rolling over or full; nothing was appended, try again.
    kTooLarge,        // It cannot fit into any segment of this topic.
    kOutOfOrder,      // An earlier batch of the producer is missing, says a confirmed leader.
    kProducerFenced,
    kTooManyProducers,  // The producer is new, and a ProducerLimit is reached; nothing was
                        // appended.
};

struct AppendDone {
    std::uint64_t request = 0;  // As given to append().
    TopicId topic = 0;
    AppendOutcome outcome = AppendOutcome::kCommitted;
    std::optional<Offset> offset = {};

    bool operator==(const AppendDone&) const = default;
};

// "There was nothing beyond `end` when you asked", or not confirmed: ask the leader again.
struct ReadDone {
    std::uint64_t request = 0;
    TopicId topic = 0;
    bool confirmed = false;
    Offset end = {};

    bool operator==(const ReadDone&) const = default;
};

struct Output {
    std::vector<Message> messages = {};  // Send at once: they promise nothing that is not durable.
    std::vector<DiskWrite> writes = {};
    std::vector<DiskRead> reads = {};
    std::vector<CommandBody> proposals =
        {};  // For the metadata log, if it is still so; may be dropped.
    std::vector<AppendDone> appends = {};
    std::vector<ReadDone> reads_done = {};
    // Replicas that hold all of their sealed segment, have no write in flight, and whose producer
    // table is no longer needed.  The store may forget the table and keep the rest on disk only.
    std::vector<SegmentKey> retired = {};
    // Replicas of which the metadata has made more records readable.
    std::vector<SegmentKey> readable = {};
    // Messages to this broker that pass between the main shard and another shard.
    std::vector<Message> between_shards = {};

    bool empty() const {
        return messages.empty() && writes.empty() && reads.empty() && proposals.empty() &&
               appends.empty() && reads_done.empty() && retired.empty() && readable.empty() &&
               between_shards.empty();
    }
    // Keeps the memory.
    void clear() {
        messages.clear();
        writes.clear();
        reads.clear();
        proposals.clear();
        appends.clear();
        reads_done.clear();
        retired.clear();
        readable.clear();
        between_shards.clear();
    }
    // Moves everything into an empty output, without allocating or freeing memory.
    void move_into(Output& other) {
        if (!messages.empty()) messages.swap(other.messages);
        if (!writes.empty()) writes.swap(other.writes);
        if (!reads.empty()) reads.swap(other.reads);
        if (!proposals.empty()) proposals.swap(other.proposals);
        if (!appends.empty()) appends.swap(other.appends);
        if (!reads_done.empty()) reads_done.swap(other.reads_done);
        if (!retired.empty()) retired.swap(other.retired);
        if (!readable.empty()) readable.swap(other.readable);
        if (!between_shards.empty()) between_shards.swap(other.between_shards);
    }
};

}  // namespace walrus::cluster
