// What each command does to the state.  Private to cluster_state.cc.
//
// Each checks everything first and changes the state only when it returns kApplied.
#pragma once

#include "walrus/cluster/metadata/cluster_state.h"
#include "walrus/cluster/metadata/command.h"

namespace walrus::cluster {

CommandResult apply_body(ClusterData& data, Index index, const UpsertNode& command);
CommandResult apply_body(ClusterData& data, Index index, const SetNodeState& command);
CommandResult apply_body(ClusterData& data, Index index, const CreateTopic& command);
CommandResult apply_body(ClusterData& data, Index index, const UpdateTopic& command);
CommandResult apply_body(ClusterData& data, Index index, const DeleteTopic& command);
CommandResult apply_body(ClusterData& data, Index index, const SealAndOpen& command);
CommandResult apply_body(ClusterData& data, Index index, const BeginSeal& command);
CommandResult apply_body(ClusterData& data, Index index, const Seal& command);
CommandResult apply_body(ClusterData& data, Index index, const UncleanSeal& command);
CommandResult apply_body(ClusterData& data, Index index, const OpenSegment& command);
CommandResult apply_body(ClusterData& data, Index index, const ChangeReplicas& command);
CommandResult apply_body(ClusterData& data, Index index, const DropSegments& command);
CommandResult apply_body(ClusterData& data, Index index, const AcquireCursor& command);
CommandResult apply_body(ClusterData& data, Index index, const CommitCursors& command);
CommandResult apply_body(ClusterData& data, Index index, const DeleteCursor& command);
CommandResult apply_body(ClusterData& data, Index index, const ChangeOffsets& command);
CommandResult apply_body(ClusterData& data, Index index, const InitProducer& command);
CommandResult apply_body(ClusterData& data, Index index, const ExpireProducers& command);
CommandResult apply_body(ClusterData& data, Index index, const TrimTopics& command);
CommandResult apply_body(ClusterData& data, Index index, const SetNotes& command);
CommandResult apply_body(ClusterData& data, Index index, const Settle& command);
CommandResult apply_body(ClusterData& data, Index index, const SetCompacted& command);
CommandResult apply_body(ClusterData& data, Index index, const ReserveObject& command);
CommandResult apply_body(ClusterData& data, Index index, const CommitObject& command);
CommandResult apply_body(ClusterData& data, Index index, const ForgetObjects& command);
CommandResult apply_body(ClusterData& data, Index index, const OffloadSegments& command);
CommandResult apply_body(ClusterData& data, Index index, const ForgetExtents& command);
CommandResult apply_body(ClusterData& data, Index index, const AddTopic& command);
CommandResult apply_body(ClusterData& data, Index index, const AlterTopic& command);
CommandResult apply_body(ClusterData& data, Index index, const RemoveTopic& command);
CommandResult apply_body(ClusterData& data, Index index, const ContinueTopic& command);
CommandResult apply_body(ClusterData& data, Index index, const ConvertTopic& command);
CommandResult apply_body(ClusterData& data, Index index, const RestoreHistory& command);

inline CommandResult rejected(Outcome outcome) {
    return {.outcome = outcome};
}

Topic* find_topic(ClusterData& data, TopicId id);
// These three change a partition without any check.  `partition` needs a name and a config.
TopicId add_partition(ClusterData& data, Index index, Topic partition, Offset start,
                      const NextSegment& next);
void configure_partition(ClusterData& data, Index index, Topic& partition, TopicConfig config);
void erase_partition(ClusterData& data, Index index, Topic& partition);
// Returns true if a command's `config_version` keeps it from being applied.
bool is_cleanup_stale(const ClusterData& data, const Topic& partition, Index config_version);
// Returns the record's part of ClusterData::reserved_partitions.
std::uint32_t missing_partitions(const TopicRecord& record);
// Returns true if every list of the growth has possible values.
bool is_valid_growth(const TopicGrowth& growth);
// The highest log end that is possible.  The high watermark of an unsealed segment is not known
// here: who proposes an offset looks at that.
Offset offset_limit(const Topic& topic);
// Stores the offsets that a transaction commits, except those of deleted partitions.
void settle_offsets(ClusterData& data, Index index, const std::vector<CursorCommit>& commits);
// Releases the extents below Topic::retained_start().  Call it after that offset may have risen.
void prune_remote_log(ClusterData& data, Topic& topic, Index index);
// Takes the offsets from `end` on out of the remote log, because they will be assigned again.
void truncate_remote_log(ClusterData& data, TopicId topic, Offset end, Index index);
void delete_remote_log(ClusterData& data, TopicId topic, Index index);
// It meets the topic's sealed segments.
bool can_begin(const Topic& topic, const Compacted& compacted);
// kApplied: the segment may open after `base`, with the ack quorum in `ack_quorum`.
Outcome check_next(const ClusterData& data, const TopicConfig& config, const NextSegment& next);
// After check_next().
Segment make_segment(const ClusterData& data, const TopicConfig& config, SegmentNumber number,
                     Offset base, const NextSegment& next, Index index);

}  // namespace walrus::cluster
