// The commands of the metadata log.  What comes of them: command_result.h.
//
// A proposal that timed out may still be applied, so every command is safe to send again: it
// carries a client command id that is answered from memory the second time, and what it expects of
// the state (an epoch, a version, a boot id), so that a late copy changes nothing.  Rules of each:
// spec/metadata.md.  Bytes: command_codec.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "walrus/cluster/metadata/command_result.h"
#include "walrus/cluster/metadata/metadata.h"
#include "walrus/cluster/metadata/remote_log.h"
#include "walrus/cluster/metadata/topics/topic_record.h"

namespace walrus::cluster {

// The boot id of a broker that the controller has admitted, and that has not started yet.  From
// cluster version 9 on, such a broker is down, so no segment is placed on it.
inline constexpr BootId kAdmittedBoot = ~BootId{0};

// Registers a node, or a new run of it.  `expect_boot` is the boot id registered before, 0 for
// none: of two runs only the one that saw the other wins.
struct UpsertNode {
    NodeId id = kNobody;
    BootId boot = 0;
    DiskId disk = 0;
    BootId expect_boot = 0;
    std::string peer_address = {};
    std::string text_address = {};
    std::string kafka_address = {};

    bool operator==(const UpsertNode&) const = default;
};

// Down, up again, draining, removed.
struct SetNodeState {
    NodeId id = kNobody;
    NodeState state = NodeState::kLive;
    Index expect_version = 0;

    bool operator==(const SetNodeState&) const = default;
};

// Who gets a new segment.  Must name registered, live incarnations and disks; the leader must be
// one of the replicas.
struct NextSegment {
    LeaderId leader = {};
    std::vector<ReplicaId> replicas = {};
    std::uint64_t wall_ms = 0;
    // False, as in all commands before version 3: the leader epoch rises with every segment.
    bool counts_leaders = false;

    bool operator==(const NextSegment&) const = default;
};

struct CreateTopic {
    std::string name = {};
    TopicConfig config = {};
    NextSegment next = {};

    bool operator==(const CreateTopic&) const = default;
};

// Takes effect with the next segment.
struct UpdateTopic {
    TopicId topic = 0;
    Index expect_version = 0;
    TopicConfig config = {};

    bool operator==(const UpdateTopic&) const = default;
};

struct DeleteTopic {
    TopicId topic = 0;
    Index expect_version = 0;

    bool operator==(const DeleteTopic&) const = default;
};

// What a sealed segment holds, for ever.
struct SealedContent {
    std::uint64_t length = 0;
    std::uint64_t bytes = 0;
    ChainHash chain = {};

    bool operator==(const SealedContent&) const = default;
};

// Graceful rollover by the leader, which has stopped admitting and has everything committed;
// `holders` have reported all of it durable.
struct SealAndOpen {
    SegmentKey key = {};
    Epoch expect_epoch = {};
    SealedContent content = {};
    std::vector<ReplicaId> holders = {};
    NextSegment next = {};

    bool operator==(const SealAndOpen&) const = default;
};

// Takes the segment from its leader, or from another coordinator, for the new epoch.
struct BeginSeal {
    SegmentKey key = {};
    Epoch expect_epoch = {};

    bool operator==(const BeginSeal&) const = default;
};

// The coordinator of `expect_epoch` has fenced F replicas, and `holders` have all of `content`.
// Without `next` the topic stays closed until OpenSegment.
struct Seal {
    SegmentKey key = {};
    Epoch expect_epoch = {};
    SealedContent content = {};
    std::vector<ReplicaId> holders = {};
    std::optional<NextSegment> next = {};
    std::uint64_t wall_ms = 0;

    bool operator==(const Seal&) const = default;
};

// What unreachable replicas may have is given up, by an operator or by LostEnds: `content` is what
// is left.  All offsets that the old leader may have given out are skipped and recorded as lost.
// Also the end of a sealed segment can go, where its copies promise less than the disk.
struct UncleanSeal {
    SegmentKey key = {};
    Epoch expect_epoch = {};
    SealedContent content = {};
    std::vector<ReplicaId> holders = {};
    std::string reason = {};
    std::uint64_t wall_ms = 0;

    bool operator==(const UncleanSeal&) const = default;
};

// Opens the segment after a sealed last one.
struct OpenSegment {
    TopicId topic = 0;
    SegmentNumber expect_last = 0;
    NextSegment next = {};

    bool operator==(const OpenSegment&) const = default;
};

// Repair of a sealed segment: `add` was verified against length and chain; `remove` goes after.
// From cluster version 9, adding a listed replica records whether it is incomplete (kNoDisk) or
// complete.  That also works on an unsealed segment, where it sets Segment::failed_replicas.
struct ChangeReplicas {
    SegmentKey key = {};
    Index expect_version = 0;
    std::vector<ReplicaId> add = {};
    std::vector<ReplicaId> remove = {};
    // Who holds what is added: a later run of it may have removed what nobody named.
    LeaderId holder = {};

    bool operator==(const ChangeReplicas&) const = default;
};

// Retention: drops the sealed segments below `first_kept`, and with them the remote history.
struct DropSegments {
    TopicId topic = 0;
    SegmentNumber first_kept = 0;
    Index config_version = 0;  // See may_clean_up() in topics/topic_lookup.h.
    // Unless it is 0, every group must still have read up to here.  It needs cluster version 9.
    Offset read_end = {};

    bool operator==(const DropSegments&) const = default;
};

// Makes `owner` the one incarnation that may move the cursor.  A new cursor starts at `reset_to` or
// at the topic's start; an existing one moves only when `reset_to` is given.
struct AcquireCursor {
    TopicId topic = 0;
    std::string consumer = {};
    LeaderId owner = {};
    Index expect_generation = 0;  // 0: there is no such cursor.
    std::optional<Offset> reset_to = {};
    bool anywhere = false;  // These two are about `reset_to`, and as in CursorCommit.
    CommitNote note = {};

    bool operator==(const AcquireCursor&) const = default;
};

struct CursorCommit {
    TopicId topic = 0;
    std::string consumer = {};
    Index generation = 0;
    Offset offset = {};
    // Also back, and where no record can be: a group may commit what it likes.
    bool anywhere = false;
    CommitNote note = {};

    bool operator==(const CursorCommit&) const = default;
};

// Each commit stands alone and has its own outcome; a cursor goes back only when told so.
struct CommitCursors {
    std::vector<CursorCommit> commits = {};

    bool operator==(const CommitCursors&) const = default;
};

struct DeleteCursor {
    TopicId topic = 0;
    std::string consumer = {};
    Index expect_generation = 0;

    bool operator==(const DeleteCursor&) const = default;
};

// A consumer group's new committed offset in one partition.
struct OffsetWrite {
    TopicId topic = 0;
    Offset offset = {};
    CommitNote note = {};
    std::uint64_t expire_time_ms = 0;  // See Cursor.

    bool operator==(const OffsetWrite&) const = default;
};

// Commits and deletes offsets of one consumer group, atomically.  Deleted partitions are skipped.
// Rejected if one of the offsets was committed after `observed_index`, so a delayed command of a
// former coordinator overwrites nothing.
struct GroupOffsetChanges {
    std::string group = {};
    Index observed_index = 0;  // The applied index of the state on which the proposer decided.
    std::vector<OffsetWrite> commits = {};
    std::vector<TopicId> deletions = {};
    // Unless empty, a metadata entry that must not have been written after `observed_index` either.
    std::string guard = {};

    bool operator==(const GroupOffsetChanges&) const = default;
};

// Applies the changes in order, with one outcome for each.  Needs cluster version 3.
struct ChangeOffsets {
    std::vector<GroupOffsetChanges> groups = {};

    bool operator==(const ChangeOffsets&) const = default;
};

// Gives out a producer id.  With a name: the same id with the next epoch, which fences the earlier
// holder of the name.
struct InitProducer {
    std::string name = {};

    bool operator==(const InitProducer&) const = default;
};

// Forgets names that were last used at or before `unused_since`.
struct ExpireProducers {
    Index unused_since = 0;

    bool operator==(const ExpireProducers&) const = default;
};

// Records below `log_start` are deleted.  It is at most the high watermark, which only the topic's
// leader knows.
struct TopicTrim {
    TopicId topic = 0;
    Offset log_start = {};
    Index config_version = 0;  // See may_clean_up() in topics/topic_lookup.h.

    bool operator==(const TopicTrim&) const = default;
};

// Each trim stands alone and has its own outcome.  A start never goes back: a lower one changes
// nothing.  Segments that are all below it are dropped by DropSegments.
struct TrimTopics {
    std::vector<TopicTrim> trims = {};

    bool operator==(const TrimTopics&) const = default;
};

// A text that the cluster keeps under a name, and does not look into.  Names begin with what they
// are about: "group/readers".
struct Note {
    std::string name = {};
    std::string text = {};  // "": there is none any more.
    // Of what it replaces; 0: there is none.  Nothing: whatever is there.
    std::optional<Index> expect_version = {};

    bool operator==(const Note&) const = default;
};

// All or nothing.
struct SetNotes {
    std::vector<Note> notes = {};

    bool operator==(const SetNotes&) const = default;
};

// Notes and groups' cursors in one step, while the note `guard` is as its proposer left it: who
// writes that anew fences his predecessor.  Cursors of topics that are gone are left out.
struct Settle {
    std::string guard = {};
    Index expect_version = 0;
    std::vector<Note> notes = {};
    std::vector<CursorCommit> cursors = {};

    bool operator==(const Settle&) const = default;
};

// Readers find the topic's beginning in another companion from now on, which has all of it sealed.
struct SetCompacted {
    TopicId topic = 0;
    TopicId expect_companion = 0;
    Compacted compacted = {};
    Index config_version = 0;  // See may_clean_up() in topics/topic_lookup.h.
    bool is_copy = false;      // No committed record was removed.  It needs cluster version 8.

    bool operator==(const SetCompacted&) const = default;
};

// Reserves the object whose id has this generation and the index of the command.  This command and
// the next four need cluster version 6.
struct ReserveObject {
    std::uint32_t generation = 0;

    bool operator==(const ReserveObject&) const = default;
};

// Adjacent extents that replace the partition's remote log from their base on.
struct RemoteAppend {
    TopicId topic = 0;
    // The partition had these two when the uploader began to read it.
    SegmentNumber last_segment = 0;
    TopicId compaction_output = 0;
    std::vector<Extent> extents = {};
    // The value of this field in the RemoteLog after the append.  It needs cluster version 9.
    std::optional<records::TransactionLedger> unstable_transactions = {};

    bool operator==(const RemoteAppend&) const = default;
};

// An existing extent whose bytes were copied to `position` of the new object.
struct ExtentMove {
    TopicId topic = 0;
    Extent extent = {};
    std::uint32_t position = 0;
    // If it is set, the copy is this extent, which lacks deleted records at the start.  It needs
    // cluster version 8.
    std::optional<Extent> trimmed = {};

    bool operator==(const ExtentMove&) const = default;
};

// Ends the reservation of an object, with either appends or moves.  Those that no longer fit their
// partition are skipped.  An object without extents is released, which also revokes a reservation.
struct CommitObject {
    ObjectId object = 0;
    std::uint32_t size_bytes = 0;
    std::vector<RemoteAppend> appends = {};
    std::vector<ExtentMove> moves = {};

    bool operator==(const CommitObject&) const = default;
};

// Removes released objects from the metadata, after they were deleted from the bucket.
struct ForgetObjects {
    std::vector<ObjectId> objects = {};

    bool operator==(const ForgetObjects&) const = default;
};

// Deletes the local segments below `first_kept`, provided that stable extents cover them.
struct OffloadSegments {
    TopicId topic = 0;
    SegmentNumber first_kept = 0;
    Index config_version = 0;         // See may_clean_up() in topics/topic_lookup.h.
    std::string producer_state = {};  // See Topic.  It needs cluster version 8.

    bool operator==(const OffloadSegments&) const = default;
};

// Takes extents out of remote logs, so that their records are uploaded again.  Remote history
// stays.
struct ForgetExtents {
    std::map<TopicId, Offset> from = {};  // The first offset to forget, by partition.
    bool is_for_all = false;              // It applies to all offsets of all partitions.

    bool operator==(const ForgetExtents&) const = default;
};

// The first segments of new partitions, by partition index.
using FirstSegments = std::map<std::uint32_t, NextSegment>;

// Creates a topic.  This command and the next four need cluster version 7.  They act on a whole
// topic, whereas CreateTopic, UpdateTopic and DeleteTopic act on one partition.
struct AddTopic {
    std::string name = {};
    TopicConfig config = {};
    TopicGrowth growth = {};
    FirstSegments segments = {};   // They must include that of partition 0.
    std::uint32_t max_topics = 0;  // The command is rejected if the cluster has so many.
    // If it is set, the topic stays hidden until RestoreHistory ends.  It needs cluster version 8.
    std::optional<TopicRestore> restore = {};

    bool operator==(const AddTopic&) const = default;
};

struct ConfigChange {
    TopicConfig config = {};  // Partition 0 gets this config, and the others follow.
    ReplicationChange replication = ReplicationChange::kNone;
    std::vector<std::string> conflicts = {};  // Replaces TopicRecord::conflicts.

    bool operator==(const ConfigChange&) const = default;
};

// Changes a topic's config, adds partitions, or does both.
struct AlterTopic {
    TopicId topic = 0;
    Index expect_version = 0;  // The version of partition 0.
    std::uint32_t expect_partition_count = 0;
    std::optional<ConfigChange> change = {};
    std::optional<TopicGrowth> growth = {};
    FirstSegments segments = {};

    bool operator==(const AlterTopic&) const = default;
};

// Deletes a topic with its partitions, its orphans and their compaction outputs.
struct RemoveTopic {
    TopicId topic = 0;

    bool operator==(const RemoveTopic&) const = default;
};

// Carries out the next slice of what was decided for a topic.  It is safe to repeat or delay.
struct ContinueTopic {
    TopicId topic = 0;
    FirstSegments segments = {};

    bool operator==(const ContinueTopic&) const = default;
};

// Creates the record of a topic that has only partitions.  It is rejected if one of them was
// created or configured after `observed_index`.
struct ConvertTopic {
    TopicId topic = 0;
    Index observed_index = 0;
    ConfigChange change = {};

    bool operator==(const ConvertTopic&) const = default;
};

// Adjacent stable extents that go before the remote history of a restored partition.
struct HistorySlice {
    TopicId topic = 0;
    Offset start = {};  // The log start offset when all slices have been added.
    std::vector<Extent> extents = {};
    Offset compacted_end = {};  // These two are as in RemoteLog.  Those of the first slice apply.
    std::vector<records::AbortedRange> aborted = {};

    bool operator==(const HistorySlice&) const = default;
};

// Adds records and the positions of groups to a topic that is being restored.  It is safe to
// repeat or delay, and needs cluster version 8.
struct RestoreHistory {
    TopicId topic = 0;
    Index fence_version = 0;  // The checkpoint existed after this version of kCleanupFenceNote.
    std::vector<HistorySlice> slices = {};
    std::map<ObjectId, std::uint32_t> object_bytes = {};  // The size of each object in `slices`.
    std::vector<CursorCommit> offsets = {};
    std::vector<Note> notes = {};  // The states of share groups.
    bool is_last = false;          // Clients see the topic afterwards.
    bool abandons = false;  // The command only deletes the topic, provided that it is still hidden.

    bool operator==(const RestoreHistory&) const = default;
};

using CommandBody =
    std::variant<UpsertNode, SetNodeState, CreateTopic, UpdateTopic, DeleteTopic, SealAndOpen,
                 BeginSeal, Seal, UncleanSeal, OpenSegment, ChangeReplicas, DropSegments,
                 AcquireCursor, CommitCursors, DeleteCursor, InitProducer, ExpireProducers,
                 TrimTopics, SetNotes, Settle, SetCompacted, ChangeOffsets, ReserveObject,
                 CommitObject, ForgetObjects, OffloadSegments, ForgetExtents, AddTopic, AlterTopic,
                 RemoveTopic, ContinueTopic, ConvertTopic, RestoreHistory>;
// The first so many of them.
inline constexpr std::size_t kCommandsOfVersion1 = 17;
inline constexpr std::size_t kCommandsOfVersion2 = 18;
inline constexpr std::size_t kCommandsOfVersion3 = 19;

// `client` is drawn at random per proposer run; 0: not remembered.  `sequence` is never reused.
struct CommandId {
    std::uint64_t client = 0;
    std::uint64_t sequence = 0;

    auto operator<=>(const CommandId&) const = default;
};

struct Command {
    CommandId id = {};
    CommandBody body = {};

    bool operator==(const Command&) const = default;
};

}  // namespace walrus::cluster
