// ClusterState: the replicated state machine of the metadata.
//
// Every node applies the same commands at the same indexes and so has the same state, byte for
// byte: ordered containers only, no clock, no randomness.  What comes from the log is input: a
// command that does not fit is a rejected outcome, never an abort.  Rules: spec/metadata.md.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "walrus/base/bytes.h"
#include "walrus/base/lookup_cache.h"
#include "walrus/base/result.h"
#include "walrus/cluster/metadata/cluster_version.h"
#include "walrus/cluster/metadata/command.h"
#include "walrus/cluster/metadata/dedup_table.h"
#include "walrus/cluster/metadata/group_index.h"
#include "walrus/cluster/metadata/metadata.h"

namespace walrus::cluster {

// Bounds of the state.  They decide outcomes, so all nodes must have the same: constants.
inline constexpr std::size_t kMaxNodes = 1024;
inline constexpr std::size_t kMaxTopics = 100'000;
inline constexpr std::size_t kMaxCursorsPerTopic = 250'000;  // Of AcquireCursor only.
inline constexpr std::size_t kMaxNamedProducers = 100'000;
inline constexpr std::size_t kMaxNameBytes = 1024;
inline constexpr std::size_t kMaxAddressBytes = 512;
inline constexpr std::size_t kMaxReasonBytes = 1024;
inline constexpr std::size_t kMaxCommitsPerCommand = 1024;
inline constexpr std::size_t kMaxTrimsPerCommand = 1024;
inline constexpr std::size_t kMaxCommitMetadataBytes = 32'767;
inline constexpr std::size_t kMaxNotesPerCommand = 1024;
inline constexpr std::size_t kMaxNoteNameBytes = 1536;
inline constexpr std::size_t kMaxNoteBytes = 512 << 10;
// Of all notes with their names, below cluster version 3.  Later limits are in note_budget.h.
inline constexpr std::size_t kMaxNotesBytes = 64 << 20;

// The whole state as a value: what a snapshot holds.  A stored collection that can grow large must
// be a SnapshotMap, because a snapshot encodes every other field in one step.
struct ClusterData {
    Index applied_index = 0;
    // Over all commands and outcomes so far: two nodes with the same index must have the same.
    std::uint64_t history_hash = 0;
    TopicId next_topic = 1;
    ProducerId next_producer = 1;
    std::map<NodeId, Node> nodes;
    SnapshotMap<TopicId, Topic> topics;
    SnapshotMap<std::string, NamedProducer> producers;
    DedupTable dedup;
    SnapshotMap<std::string, KeptNote> notes;
    SnapshotMap<TopicId, RemoteLog> remote_logs;
    SnapshotMap<ObjectId, StoredObject> objects;
    SnapshotMap<std::string, TopicRecord> topic_records;  // By topic name.
    std::map<TopicId, TopicRestore> topic_restores;       // By TopicRecord::id.
    // The partitions that accepted commands have yet to create.  Follows from `topic_records`.
    std::uint64_t reserved_partitions = 0;
    ObjectTotals object_totals;                             // Follows from `objects`.
    std::map<std::string, TopicId, std::less<>> topic_ids;  // By name; follows from `topics`.
    std::uint64_t notes_bytes = 0;                          // Follows from `notes`.
    // Parts of `notes_bytes`.  count_note() in note_budget.h maintains all of them.
    std::uint64_t transaction_notes_bytes = 0;
    std::uint64_t cluster_notes_bytes = 0;
    std::uint64_t share_notes_bytes = 0;
    std::map<NodeId, std::string> racks;  // Follows from `notes`; see racks.h.
    GroupIndex group_index;               // Follows from `topics`.

    // Returns null if no record of the partition is in object storage.
    const RemoteLog* remote_log(TopicId topic) const {
        const auto found = remote_logs.find(topic);
        return found == remote_logs.end() ? nullptr : &found->second;
    }

    bool operator==(const ClusterData&) const = default;
};

// What is wrong with the state, or nothing.  Holds after every command; a snapshot that fails it is
// refused.
std::optional<std::string> fault_of(const ClusterData& data);

// Takes the offsets from `from` on out of the partition's remote log, except for remote history.
// `index` is that of the command that does so.
void forget_extents(ClusterData& data, TopicId topic, Offset from, Index index);
// Makes the unstable extents readable that have the lost offsets [from, to), by aborting the
// transactions that are open in them.  It does nothing if those transactions are unknown.
void keep_uploaded_records(ClusterData& data, TopicId topic, Offset from, Offset to, Index index);

struct StateUpdate;

// One thread at a time.  Copies are independent.
class ClusterState {
public:
    ClusterState() = default;

    // kCorruption: not a snapshot of this version, or an impossible state.
    static Result<ClusterState> restore(Bytes snapshot);
    // The same for the result of decode_snapshot().
    static Result<ClusterState> restore(Result<ClusterData> data);
    // Encodes the whole state in one step.  An event loop must use a SnapshotEncoder instead.
    std::string snapshot() const;

    // Applies the command at `index`, which must be above applied_index().
    CommandResult apply(Index index, const Command& command);
    // As it comes from the log.  `decoded` receives the command unless it is stale or malformed.
    CommandResult apply(Index index, Bytes encoded, CommandBody* decoded = nullptr);
    // Changes a partial state (partial_state.h).
    void apply_update(StateUpdate update);

    // Frees up to `max_offsets` committed offsets of deleted partitions.  The state stays the same.
    void reclaim_deleted_offsets(std::size_t max_offsets) {
        data_.group_index.reclaim(max_offsets);
    }

    const ClusterData& data() const { return data_; }
    Index applied_index() const { return data_.applied_index; }
    // Formats and peer messages of a higher version must not be written (cluster_version.h).
    ClusterVersion cluster_version() const { return cluster_version_; }
    bool has(Feature feature) const { return cluster_version_ >= first_version_of(feature); }
    // Returns false for a new cluster until it has its version, for older data until its
    // conversion, and while a broker replays the part of the log before either.
    bool is_served() const { return cluster_version_ >= kMinServedVersion; }
    // Over the whole state; costs as much as a snapshot.
    std::uint64_t state_hash() const;

    const Node* node(NodeId id) const;
    const Topic* topic(TopicId id) const;
    const Topic* find_topic(std::string_view name) const;
    const Segment* segment(const SegmentKey& key) const;
    // An empty one of version 0: there is none.
    const KeptNote& note(std::string_view name) const;
    // The id was given out and the topic deleted since: its data may go.
    bool was_deleted(TopicId id) const;

private:
    CommandResult run(Index index, const Command& command);
    void finish(Index index, Bytes encoded, const CommandResult& result);

    ClusterData data_;
    LookupCache<TopicId, Topic> topic_cache_;
    ClusterVersion cluster_version_ = kClusterVersion1;  // Follows from `data_`.
};

}  // namespace walrus::cluster
