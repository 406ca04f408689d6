// What the parts of a ClusterBroker share.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "walrus/base/clock.h"
#include "walrus/broker/broker.h"
#include "walrus/broker/broker_options.h"
#include "walrus/broker/counters.h"
#include "walrus/broker/partition/local_reads.h"
#include "walrus/broker/partition/tail_cache.h"
#include "walrus/broker/partition/time_index.h"
#include "walrus/broker/partition/waiting_room.h"
#include "walrus/broker/topics/cluster_configs.h"
#include "walrus/broker/topics/topic_names.h"
#include "walrus/cluster/member/jobs.h"
#include "walrus/cluster/member/member.h"
#include "walrus/cluster/metadata/coordinator_logs.h"
#include "walrus/cluster/metadata/group_logs.h"
#include "walrus/net/loop.h"

namespace walrus::broker {

class CoordinatorRuntime;
class GroupMover;
class GroupOperations;
class ImplicitAdds;
class LoggedTransactions;
class LogOffsets;
class ReadFloors;
class ReadLeases;
class RemoteReader;
class RemoteStorage;
class ShardBroker;
class ShardClient;
class ShareStateClient;
class TransactionQueries;
class TrimQueue;

// For member::MemberOptions: of a record batch.
std::int64_t latest_ms(std::string_view batch);
cluster::ProducerStamp stamp_of(std::string_view batch);

inline Error broker_closed() {
    return {Errc::kClosed, "this broker is starting or shutting down"};
}
inline Error not_leader(std::string_view topic) {
    return {Errc::kNotLeader,
            "topic " + std::string(topic) + ": this broker is not the partition's leader"};
}
inline Error no_topic(std::string_view topic) {
    return {Errc::kNotFound, "topic " + std::string(topic) + ": the topic does not exist"};
}

// The state of one shard, which only its own loop may use.
struct Core {
    const ClusterBrokerOptions options;
    net::Loop& loop;
    const ClusterConfigs configs;
    member::PartitionHost* const member;
    const bool is_main_shard = false;
    // A closed broker starts no work and has no partitions.  Its timers and callbacks can outlive
    // the member, so they check this first.
    bool is_closed = false;
    ShardBroker* shard_broker = nullptr;
    ImplicitAdds* implicit_adds = nullptr;
    TransactionQueries* transaction_queries = nullptr;
    bool has_seen_logs = false;  // It caches has_coordinator_logs().
    // Appends that partitions hold back or pass on to their leaders, and PUTs.
    WaitingRoom::Total waiting_bytes = std::make_shared<std::atomic<std::uint64_t>>();
    // The part of `compaction_key_bytes` that the compactions of all shards use.
    std::shared_ptr<std::atomic<std::uint64_t>> claimed_key_bytes =
        std::make_shared<std::atomic<std::uint64_t>>();
    WaitingRoom room{options.max_waiting_bytes, waiting_bytes, loop};
    LocalReads reads = {};
    TailCache tails = TailCache(options.tail_cache_bytes);
    FineTimeIndexes fine_times = FineTimeIndexes(options.fine_time_index_bytes);
    member::Jobs compressions{loop, options.run_compression};
    std::shared_ptr<ReadLeases> read_leases = {};      // Null until a follower read needs it.
    std::shared_ptr<RemoteReader> remote_reader = {};  // Null until a read needs it.
    ShardCounters counters = {};

    const std::shared_ptr<const void> alive = std::make_shared<int>();

    // In another turn of the loop, unless the broker is gone by then.
    void later(std::function<void()> step, std::uint64_t after_ms = 0) const {
        WALRUS_ASSERT(!loop.is_foreign());
        auto guarded = [there = std::weak_ptr(alive), step = std::move(step)] {
            if (!there.expired()) step();
        };
        if (after_ms == 0) return loop.post(std::move(guarded));
        loop.after_ms(after_ms, std::move(guarded));
    }

    // Returns true if the main loop has applied the handover to the coordinator logs.  If it is
    // false, all that was read from the metadata before the call is from before the handover.
    bool has_coordinator_logs() {
        has_seen_logs =
            has_seen_logs ||
            (!is_closed && member->lock_notes().note(cluster::kGroupLogsNote).version != 0);
        return has_seen_logs;
    }

    bool is_draining() const {
        const cluster::Node* const node = state().node(self());
        return node != nullptr && node->state == cluster::NodeState::kDraining;
    }

    std::uint64_t now_ns() const {
        return (options.clock == nullptr ? system_clock() : *options.clock).monotonic_ns();
    }
    // Somebody looks at the way of batches (cluster/member/trace.h).
    bool traces() const { return !is_closed && member->trace().is_on(); }
    const cluster::ClusterState& state() const { return member->state(); }
    const cluster::Topic* topic(cluster::TopicId id) const {
        return is_closed ? nullptr : state().topic(id);
    }
    const cluster::Topic* find(std::string_view name, std::int32_t partition) const {
        if (is_closed || name == cluster::kCoordinatorTopic) return nullptr;
        if (partition == 0) return state().find_topic(name);
        return state().find_topic(cluster_topic_name(name, partition));
    }
    cluster::NodeId self() const { return member->self().node; }
    std::uint64_t max_batch_bytes(const cluster::Topic* found) const {
        const bool says_it = found != nullptr && found->config.max_message_bytes != 0;
        return says_it ? found->config.max_message_bytes : options.max_batch_bytes;
    }

    // Who may append to the topic at present; kNobody: no one.
    cluster::NodeId leader_of(const cluster::Topic& topic) const {
        const cluster::Segment& last = topic.last();
        if (last.state != cluster::SegmentState::kOpen) return cluster::kNobody;
        const cluster::Node* node = state().node(last.leader.node);
        return node != nullptr && node->serves() ? last.leader.node : cluster::kNobody;
    }
    bool leads(const cluster::Topic& topic) const {
        return topic.last().state == cluster::SegmentState::kOpen &&
               topic.last().leader == member->self();
    }
    // Checks that this broker leads a partition of the topic `name`.  `partition` is null if it has
    // been deleted.  Fails with kClosed, kNotFound or kNotLeader.
    Status leadership(const cluster::Topic* partition, std::string_view name) const {
        if (is_closed) return broker_closed();
        if (partition == nullptr) return no_topic(name);
        return leads(*partition) ? Status() : not_leader(name);
    }
    // Fails with kNoSpace if an append would wait until this broker's disk has space again.  It
    // need not wait if the other replicas are enough for the ack quorum.
    Status space(const cluster::Topic* partition) const {
        if (partition == nullptr || !member->out_of_space(*partition) || !leads(*partition) ||
            partition->last().replicas.size() > partition->last().ack_quorum)
            return {};
        return Error{Errc::kNoSpace, "the disk of the partition's leader is full"};
    }
};

// The state of the main shard, together with the parts that exist only on the main loop.
struct MainCore : Core {
    member::ClusterMember* const cluster_member;  // It is the same object as `member`.
    std::vector<ShardClient*> shards = {};        // The first is the main shard.
    TrimQueue* trims = nullptr;
    GroupOperations* group_operations = nullptr;
    TransactionCoordinator* transactions = nullptr;
    LoggedTransactions* logged_transactions = nullptr;
    CoordinatorRuntime* coordinators = nullptr;
    LogOffsets* log_offsets = nullptr;
    GroupMover* group_mover = nullptr;
    ReadFloors* read_floors = nullptr;
    // This broker has seen cluster::kGroupLogsNote, and has stopped coordinating as the controller.
    bool has_group_logs = false;
    ShareStateClient* share_states = nullptr;
    RemoteStorage* remote_storage = nullptr;  // It is null without an object store.

    ShardClient& shard_of(cluster::TopicId id) const {
        WALRUS_ASSERT(!loop.is_foreign());
        return *shards[cluster_member->shard_of(id)];
    }
};

inline cluster::CommitNote note_of(const CommittedOffset& committed) {
    return {.leader_epoch = static_cast<std::uint32_t>(committed.leader_epoch),
            .commit_time_ms = committed.commit_time_ms,
            .metadata = committed.metadata};
}

inline CommittedOffset committed_of(const cluster::Cursor& cursor) {
    return {.offset = cursor.offset,
            .leader_epoch = static_cast<std::int32_t>(cursor.note.leader_epoch),
            .metadata = cursor.note.metadata,
            .commit_time_ms = cursor.note.commit_time_ms,
            .expire_time_ms = cursor.expire_time_ms};
}

}  // namespace walrus::broker
