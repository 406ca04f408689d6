// What the metadata log agrees on: nodes, topics, segments, cursors, producers.
//
// Plain values.  Who may change what, and when, is cluster_state.h; bytes are in snapshot_codec.h.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "walrus/cluster/metadata/snapshot_map.h"
#include "walrus/cluster/metadata/types.h"

namespace walrus::cluster {

enum class NodeState : std::uint8_t {
    kLive,
    kDown,      // Does not answer; its copies are kept but not counted as live.
    kDraining,  // Serves what it has and gets nothing new.
    kRemoved,   // Gone for good; the id stays taken.
};
constexpr NodeState last_of(NodeState) {
    return NodeState::kRemoved;
}

struct Node {
    NodeId id = kNobody;
    std::string peer_address = {};
    std::string text_address = {};
    std::string kafka_address = {};
    BootId boot = 0;
    DiskId disk = 0;
    NodeState state = NodeState::kLive;
    Index version = 0;  // Index of the last command that changed it.

    // Keeps what it has: copies there count.
    bool serves() const { return state == NodeState::kLive || state == NodeState::kDraining; }

    bool operator==(const Node&) const = default;
};

// When a segment is rolled over.  0 is "no limit" for bytes and age.
struct SegmentLimits {
    std::uint64_t max_records = 1'000'000;  // Strict: bounds the offsets of an unsealed segment.
    std::uint64_t max_bytes = std::uint64_t{1} << 30;
    std::uint64_t max_age_ms = 0;

    bool operator==(const SegmentLimits&) const = default;
};

// What is kept of a topic; 0 is "no limit".  Whole sealed segments are dropped.
struct Retention {
    std::uint64_t max_age_ms = 0;
    std::uint64_t max_bytes = 0;
    std::uint64_t max_records = 0;
    bool reclaim_read = false;  // Everything below the slowest cursor.

    bool operator==(const Retention&) const = default;
};

struct TopicConfig {
    std::uint32_t replication_factor = 3;
    std::uint32_t ack_quorum = 2;
    // A segment may open with fewer replicas than replication_factor as long as this many remain.
    std::uint32_t min_ack = 2;
    Durability durability = Durability::kDisk;
    SegmentLimits limits = {};
    Retention retention = {};
    std::uint64_t max_message_bytes = 0;  // Of a batch; 0: what the nodes take.
    bool append_time = false;             // Records get the leader's time, not the client's.
    // Names and values that are kept and shown, and have no effect.
    std::map<std::string, std::string> settings = {};
    // Where an operator wants the copies, the leader first; others stand in for those that are
    // away.  Empty, or as many as replication_factor.
    std::vector<NodeId> assigned = {};

    bool operator==(const TopicConfig&) const = default;
};
inline constexpr std::size_t kMaxSettingsBytes = 4096;
// Returns the size of the names and values that count towards kMaxSettingsBytes.
std::size_t settings_bytes(const TopicConfig& config);

// Why the configuration is impossible, or nullptr.
const char* fault_of(const TopicConfig& config);

enum class SegmentState : std::uint8_t {
    kOpen,     // `leader` may append.
    kSealing,  // Nobody may append; a coordinator finds the length.
    kSealed,   // Length, bytes and chain are final; the complete replicas hold all of it.
};
constexpr SegmentState last_of(SegmentState) {
    return SegmentState::kSealed;
}

struct Segment {
    SegmentNumber number = 0;
    Epoch epoch = {};
    SegmentState state = SegmentState::kOpen;
    LeaderId leader = {};
    std::vector<ReplicaId> replicas = {};
    std::uint32_t ack_quorum = 1;  // A
    Durability durability = Durability::kDisk;
    std::uint64_t max_records = 0;  // In force for this segment.
    Offset base = {};
    std::uint64_t length = 0;  // These four: 0 until sealed.
    std::uint64_t bytes = 0;
    ChainHash chain = {};
    std::uint64_t lost_records = 0;  // Offsets after `length` given up by an unclean seal.
    std::uint64_t opened_ms = 0;     // Wall clock of who proposed it; for age limits only.
    std::uint64_t sealed_ms = 0;
    Index version = 0;  // Index of the last command that changed it.
    // Kafka's: rises when another incarnation leads the topic.
    std::uint32_t leader_epoch = 0;
    // Bit i is set if replicas[i] of an unsealed segment has lost records.  Only reports use this,
    // because the segment protocol asks the replicas themselves.  It is 0 once the segment is
    // sealed.
    std::uint16_t failed_replicas = 0;

    // F: so many fenced replicas prove that nobody can reach the ack quorum any more.
    std::uint32_t fence_quorum() const {
        return static_cast<std::uint32_t>(replicas.size()) - ack_quorum + 1;
    }
    // First offset of the next segment; sealed segments only.
    Offset end() const { return base + length + lost_records; }
    // Returns true if the segment lists a replica on the broker, even an incomplete one.
    bool has_replica(NodeId node) const;
    // Returns true if the broker has a replica that is not recorded as incomplete or failed.
    bool has_complete_replica(NodeId node) const;
    const ReplicaId* replica(NodeId node) const;

    bool operator==(const Segment&) const = default;
};

inline constexpr std::uint32_t kNoLeaderEpoch = 0xFFFF'FFFF;  // Kafka's -1.

// What a client said when it committed an offset; for clients alone.
struct CommitNote {
    std::uint32_t leader_epoch = kNoLeaderEpoch;
    std::uint64_t commit_time_ms = 0;
    std::string metadata = {};

    bool operator==(const CommitNote&) const = default;
};

// A position of one consumer of one topic, owned by one node incarnation at a time.
struct Cursor {
    // Next record to read.  A group's is what its client committed, also when no record has it:
    // Kafka's negative offsets (-1: the end, -2: the start) are here in two's complement.
    Offset offset = {};
    // Index of the command that gave it to its owner, which fences earlier owners.  From cluster
    // version 3, a consumer group's offset has the index of its last commit.
    Index generation = 0;
    LeaderId owner = {};
    CommitNote note = {};
    // When the offset expires, if its commit asked for a retention time.  Otherwise 0.
    std::uint64_t expire_time_ms = 0;

    bool names_record() const { return offset.value >> 63 == 0; }

    bool operator==(const Cursor&) const = default;
};

// Tombstones below `end` were there when a compaction ended at `since_ms`.
struct TombstoneAge {
    Offset end = {};
    std::uint64_t since_ms = 0;

    bool operator==(const TombstoneAge&) const = default;
};
inline constexpr std::size_t kMaxTombstoneAges = 16;

// The beginning of a topic as compaction has left it.  Sealed segments never change, so it lies in
// another topic, the companion, which is copied and repaired as any other.
struct Compacted {
    TopicId companion = 0;  // 0: there is none.
    Offset base = {};       // Stands at the companion's offset 0.
    Offset end = {};
    std::vector<TombstoneAge> tombstones = {};  // Ascending.
    // If it is set, the records from this offset on were only copied, so their keys may repeat.
    std::optional<Offset> uncompacted_from = {};

    bool operator==(const Compacted&) const = default;
};

// What the names of companions begin with, and no name that a client may choose.
inline constexpr std::string_view kCompanionPrefix = "/compacted/";

struct Topic {
    TopicId id = 0;
    std::string name = {};
    TopicConfig config = {};
    Index version = 0;  // Index of the last command that changed the configuration.
    // Never empty; only the last one may be unsealed.  A missing number below the last belongs to a
    // segment that retention deleted, or that was removed because it was empty.
    SnapshotMap<SegmentNumber, Segment> segments = {};
    SnapshotMap<std::string, Cursor> cursors = {};
    // What is below it is deleted for readers, also where its segment is still there.
    Offset trimmed = {};
    // Invariant: with a companion, compacted.end <= last().base.  Without remote history, also
    // first().base <= compacted.end.
    Compacted compacted = {};
    // The offsets from `trimmed` or compacted.end up to first().base are only in the remote log.
    bool has_remote_history = false;
    // The records below this offset are deleted for clients, but kept for a checkpoint
    // (topics/pin.h).
    Offset deferred_trim = {};
    Index deferring_pin = 0;  // It is 0 unless a trim is deferred.
    // The encoded producer table at first().base, if every sealed record has been offloaded.
    std::string producer_state = {};

    const Segment& first() const { return segments.begin()->second; }
    const Segment& last() const { return segments.rbegin()->second; }
    Segment& last() { return segments.rbegin()->second; }
    const Segment* segment(SegmentNumber number) const;
    Offset log_start_offset() const { return std::max(deferred_trim, retained_start()); }
    // Returns the first offset that a checkpoint can still read.
    Offset retained_start() const {
        if (compacted.companion != 0) return std::max(trimmed, compacted.base);
        return has_remote_history ? trimmed : std::max(trimmed, first().base);
    }
    // Returns true if only object storage has this offset, provided that it is not deleted.
    bool is_remote(Offset offset) const {
        return has_remote_history && offset >= compacted.end && offset < first().base;
    }
    bool is_companion() const { return name.starts_with(kCompanionPrefix); }

    bool operator==(const Topic&) const = default;
};

// What a name of command.h's notes has.
struct KeptNote {
    std::string text = {};  // Never "".
    Index version = 0;      // Index of the last command that changed it.

    bool operator==(const KeptNote&) const = default;
};

struct NamedProducer {
    ProducerId id = 0;
    std::uint16_t epoch = 0;
    Index last_used = 0;  // Index of the last InitProducer.

    bool operator==(const NamedProducer&) const = default;
};

}  // namespace walrus::cluster
