// The stored fields of the metadata, in their order (wire.h).  Only codecs include it.
#pragma once

#include "walrus/base/wire.h"
#include "walrus/cluster/metadata/command.h"

namespace walrus::records {

template <class Io>
void fields(Io& io, wire::Like<Io, AbortedRange>& v) {
    io(v.producer, v.first, v.marker);
}
template <class Io>
void fields(Io& io, wire::Like<Io, TransactionLedger>& v) {
    io(v.open, v.aborted, v.known_from);
}

}  // namespace walrus::records

namespace walrus::cluster {

using wire::Like;

// Encodes like a std::map.  StreamDecoder decodes it.
template <class Key, class Value>
void fields(wire::Writer& io, const SnapshotMap<Key, Value>& map) {
    io(static_cast<std::uint32_t>(map.size()));
    for (const auto& [key, value] : map) io(key, value);
}

template <class Io>
void fields(Io& io, Like<Io, SegmentKey>& v) {
    io(v.topic, v.segment);
}
template <class Io>
void fields(Io& io, Like<Io, LeaderId>& v) {
    io(v.node, v.boot);
}
template <class Io>
void fields(Io& io, Like<Io, ReplicaId>& v) {
    io(v.node, v.disk);
}
template <class Io>
void fields(Io& io, Like<Io, Node>& v) {
    io(v.id, v.peer_address, v.text_address, v.kafka_address, v.boot, v.disk, v.state, v.version);
}
template <class Io>
void fields(Io& io, Like<Io, SegmentLimits>& v) {
    io(v.max_records, v.max_bytes, v.max_age_ms);
}
template <class Io>
void fields(Io& io, Like<Io, Retention>& v) {
    io(v.max_age_ms, v.max_bytes, v.max_records, v.reclaim_read);
}
template <class Io>
void fields(Io& io, Like<Io, TopicConfig>& v) {
    io(v.replication_factor, v.ack_quorum, v.min_ack, v.durability, v.limits, v.retention);
    if (io.version() >= 2) io(v.max_message_bytes, v.append_time, v.settings);
    if (io.version() >= 4) io(v.assigned);
}
template <class Io>
void fields(Io& io, Like<Io, Segment>& v) {
    io(v.number, v.epoch, v.state, v.leader, v.replicas, v.ack_quorum, v.durability);
    io(v.max_records, v.base, v.length, v.bytes, v.chain, v.lost_records);
    io(v.opened_ms, v.sealed_ms, v.version);
    if (io.version() >= 3) {
        io(v.leader_epoch);
    } else if constexpr (Io::kReading) {
        v.leader_epoch = static_cast<std::uint32_t>(v.number);
    }
    if (io.version() >= 9) io(v.failed_replicas);
}
template <class Io>
void fields(Io& io, Like<Io, CommitNote>& v) {
    io(v.leader_epoch, v.commit_time_ms, v.metadata);
}
template <class Io>
void fields(Io& io, Like<Io, Cursor>& v) {
    io(v.offset, v.generation, v.owner);
    if (io.version() >= 2) io(v.note);
    if (io.version() >= 5) io(v.expire_time_ms);
}
template <class Io>
void fields(Io& io, Like<Io, TombstoneAge>& v) {
    io(v.end, v.since_ms);
}
template <class Io>
void fields(Io& io, Like<Io, Compacted>& v) {
    io(v.companion, v.base, v.end, v.tombstones);
    if (io.version() >= 8) io(v.uncompacted_from);
}
template <class Io>
void fields(Io& io, Like<Io, Topic>& v) {
    io(v.id, v.name, v.config, v.version, v.segments, v.cursors);
    if (io.version() >= 2) io(v.trimmed);
    if (io.version() >= 4) io(v.compacted);
    if (io.version() >= 6) io(v.has_remote_history);
    if (io.version() >= 8) io(v.deferred_trim, v.deferring_pin, v.producer_state);
}
template <class Io>
void fields(Io& io, Like<Io, Extent>& v) {
    io(v.base, v.end, v.object, v.position, v.batch_bytes, v.index_bytes, v.leader_epoch);
    io(v.latest_ms, v.uploaded_ms, v.is_stable);
    if (io.version() >= 8) io(v.origin);
    if (io.version() >= 9) io(v.checksum);
}
template <class Io>
void fields(Io& io, Like<Io, RemoteLog>& v) {
    io(v.extents, v.compaction_output, v.compacted_end, v.aborted);
    if (io.version() >= 9) io(v.unstable_transactions);
}
template <class Io>
void fields(Io& io, Like<Io, StoredObject>& v) {
    io(v.size_bytes, v.live_bytes, v.released);
}
template <class Io>
void fields(Io& io, Like<Io, NamedProducer>& v) {
    io(v.id, v.epoch, v.last_used);
}

template <class Io>
void fields(Io& io, Like<Io, UpsertNode>& v) {
    io(v.id, v.boot, v.disk, v.expect_boot, v.peer_address, v.text_address, v.kafka_address);
}
template <class Io>
void fields(Io& io, Like<Io, SetNodeState>& v) {
    io(v.id, v.state, v.expect_version);
}
template <class Io>
void fields(Io& io, Like<Io, NextSegment>& v) {
    io(v.leader, v.replicas, v.wall_ms);
    if (io.version() >= 3) io(v.counts_leaders);
}
template <class Io>
void fields(Io& io, Like<Io, CreateTopic>& v) {
    io(v.name, v.config, v.next);
}
template <class Io>
void fields(Io& io, Like<Io, UpdateTopic>& v) {
    io(v.topic, v.expect_version, v.config);
}
template <class Io>
void fields(Io& io, Like<Io, DeleteTopic>& v) {
    io(v.topic, v.expect_version);
}
template <class Io>
void fields(Io& io, Like<Io, SealedContent>& v) {
    io(v.length, v.bytes, v.chain);
}
template <class Io>
void fields(Io& io, Like<Io, SealAndOpen>& v) {
    io(v.key, v.expect_epoch, v.content, v.holders, v.next);
}
template <class Io>
void fields(Io& io, Like<Io, BeginSeal>& v) {
    io(v.key, v.expect_epoch);
}
template <class Io>
void fields(Io& io, Like<Io, Seal>& v) {
    io(v.key, v.expect_epoch, v.content, v.holders, v.next, v.wall_ms);
}
template <class Io>
void fields(Io& io, Like<Io, UncleanSeal>& v) {
    io(v.key, v.expect_epoch, v.content, v.holders, v.reason, v.wall_ms);
}
template <class Io>
void fields(Io& io, Like<Io, OpenSegment>& v) {
    io(v.topic, v.expect_last, v.next);
}
template <class Io>
void fields(Io& io, Like<Io, ChangeReplicas>& v) {
    io(v.key, v.expect_version, v.add, v.remove, v.holder);
}
template <class Io>
void fields(Io& io, Like<Io, DropSegments>& v) {
    io(v.topic, v.first_kept);
    if (io.version() >= 5) io(v.config_version);
    if (io.version() >= 9) io(v.read_end);
}
template <class Io>
void fields(Io& io, Like<Io, AcquireCursor>& v) {
    io(v.topic, v.consumer, v.owner, v.expect_generation, v.reset_to);
    if (io.version() >= 2) io(v.anywhere, v.note);
}
template <class Io>
void fields(Io& io, Like<Io, CursorCommit>& v) {
    io(v.topic, v.consumer, v.generation, v.offset);
    if (io.version() >= 2) io(v.anywhere, v.note);
}
template <class Io>
void fields(Io& io, Like<Io, CommitCursors>& v) {
    io(v.commits);
}
template <class Io>
void fields(Io& io, Like<Io, DeleteCursor>& v) {
    io(v.topic, v.consumer, v.expect_generation);
}
template <class Io>
void fields(Io& io, Like<Io, OffsetWrite>& v) {
    io(v.topic, v.offset, v.note, v.expire_time_ms);
}
template <class Io>
void fields(Io& io, Like<Io, GroupOffsetChanges>& v) {
    io(v.group, v.observed_index, v.commits, v.deletions, v.guard);
}
template <class Io>
void fields(Io& io, Like<Io, ChangeOffsets>& v) {
    io(v.groups);
}
template <class Io>
void fields(Io& io, Like<Io, InitProducer>& v) {
    io(v.name);
}
template <class Io>
void fields(Io& io, Like<Io, ExpireProducers>& v) {
    io(v.unused_since);
}
template <class Io>
void fields(Io& io, Like<Io, TopicTrim>& v) {
    io(v.topic, v.log_start);
    if (io.version() >= 5) io(v.config_version);
}
template <class Io>
void fields(Io& io, Like<Io, TrimTopics>& v) {
    io(v.trims);
}
template <class Io>
void fields(Io& io, Like<Io, Note>& v) {
    io(v.name, v.text, v.expect_version);
}
template <class Io>
void fields(Io& io, Like<Io, KeptNote>& v) {
    io(v.text, v.version);
}
template <class Io>
void fields(Io& io, Like<Io, SetNotes>& v) {
    io(v.notes);
}
template <class Io>
void fields(Io& io, Like<Io, Settle>& v) {
    io(v.guard, v.expect_version, v.notes, v.cursors);
}
template <class Io>
void fields(Io& io, Like<Io, SetCompacted>& v) {
    io(v.topic, v.expect_companion, v.compacted);
    if (io.version() >= 5) io(v.config_version);
    if (io.version() >= 8) io(v.is_copy);
}
template <class Io>
void fields(Io& io, Like<Io, ReserveObject>& v) {
    io(v.generation);
}
template <class Io>
void fields(Io& io, Like<Io, RemoteAppend>& v) {
    io(v.topic, v.last_segment, v.compaction_output, v.extents);
    if (io.version() >= 9) io(v.unstable_transactions);
}
template <class Io>
void fields(Io& io, Like<Io, ExtentMove>& v) {
    io(v.topic, v.extent, v.position);
    if (io.version() >= 8) io(v.trimmed);
}
template <class Io>
void fields(Io& io, Like<Io, CommitObject>& v) {
    io(v.object, v.size_bytes, v.appends, v.moves);
}
template <class Io>
void fields(Io& io, Like<Io, ForgetObjects>& v) {
    io(v.objects);
}
template <class Io>
void fields(Io& io, Like<Io, OffloadSegments>& v) {
    io(v.topic, v.first_kept);
    if (io.version() >= 5) io(v.config_version);
    if (io.version() >= 8) io(v.producer_state);
}
template <class Io>
void fields(Io& io, Like<Io, ForgetExtents>& v) {
    io(v.from, v.is_for_all);
}
template <class Io>
void fields(Io& io, Like<Io, TopicGrowth>& v) {
    io(v.partition_count, v.request, v.spread, v.assignments, v.start_offsets);
}
template <class Io>
void fields(Io& io, Like<Io, TopicRecord>& v) {
    io(v.id, v.config, v.partitions, v.partition_count, v.created_by, v.conflicts);
    io(v.growth, v.prepared_count, v.outdated_count, v.replication_change, v.is_deleting);
}
template <class Io>
void fields(Io& io, Like<Io, TopicRestore>& v) {
    io(v.checkpoint, v.source, v.with_groups, v.leader_epoch);
}
template <class Io>
void fields(Io& io, Like<Io, HistorySlice>& v) {
    io(v.topic, v.start, v.extents, v.compacted_end, v.aborted);
}
template <class Io>
void fields(Io& io, Like<Io, RestoreHistory>& v) {
    io(v.topic, v.fence_version, v.slices, v.object_bytes, v.offsets, v.notes, v.is_last,
       v.abandons);
}
template <class Io>
void fields(Io& io, Like<Io, AddTopic>& v) {
    io(v.name, v.config, v.growth, v.segments, v.max_topics);
    if (io.version() >= 8) io(v.restore);
}
template <class Io>
void fields(Io& io, Like<Io, ConfigChange>& v) {
    io(v.config, v.replication, v.conflicts);
}
template <class Io>
void fields(Io& io, Like<Io, AlterTopic>& v) {
    io(v.topic, v.expect_version, v.expect_partition_count, v.change, v.growth, v.segments);
}
template <class Io>
void fields(Io& io, Like<Io, RemoveTopic>& v) {
    io(v.topic);
}
template <class Io>
void fields(Io& io, Like<Io, ContinueTopic>& v) {
    io(v.topic, v.segments);
}
template <class Io>
void fields(Io& io, Like<Io, ConvertTopic>& v) {
    io(v.topic, v.observed_index, v.change);
}

template <class Io>
void fields(Io& io, Like<Io, CommandId>& v) {
    io(v.client, v.sequence);
}
template <class Io>
void fields(Io& io, Like<Io, Command>& v) {
    io(v.id, v.body);
    // Who read an earlier version alone knew no others, and had to take them for no commands.
    if constexpr (Io::kReading) {
        if (io.version() == 1 && v.body.index() >= kCommandsOfVersion1) io.fail();
        if (io.version() == 2 && v.body.index() >= kCommandsOfVersion2) io.fail();
        if (io.version() == 3 && v.body.index() >= kCommandsOfVersion3) io.fail();
        if (io.version() == 6 || io.version() == 7) io.fail();
        if (io.version() < 8 && std::holds_alternative<RestoreHistory>(v.body)) io.fail();
    }
}
template <class Io>
void fields(Io& io, Like<Io, CommandResult>& v) {
    io(v.outcome, v.index, v.topic, v.segment, v.epoch, v.producer, v.producer_epoch, v.items);
}

}  // namespace walrus::cluster
