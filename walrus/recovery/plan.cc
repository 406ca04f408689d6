#include "walrus/recovery/plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "walrus/base/defect.h"
#include "walrus/broker/notes.h"
#include "walrus/broker/remote/bucket.h"
#include "walrus/broker/remote/checkpoint_writer.h"
#include "walrus/broker/topics/topic_names.h"
#include "walrus/broker/transactions/transaction.h"
#include "walrus/cluster/member/min_in_sync_restorer.h"
#include "walrus/cluster/member/voter_selection.h"
#include "walrus/cluster/metadata/coordinator_logs.h"
#include "walrus/cluster/metadata/group_logs.h"
#include "walrus/cluster/metadata/racks.h"
#include "walrus/cluster/metadata/reassignment.h"
#include "walrus/cluster/metadata/removed_brokers.h"
#include "walrus/cluster/metadata/snapshot_codec.h"
#include "walrus/records/chain_hash.h"

namespace walrus::recovery {
namespace {

using cluster::Segment;
using cluster::Topic;

// The lost brokers may have issued ids and epochs that no survivor knows.
constexpr std::uint32_t kSkippedLeaderEpochs = 1000;
constexpr std::uint64_t kSkippedPartitionIds = std::uint64_t{1} << 20;
constexpr std::uint64_t kSkippedProducerIds = std::uint64_t{1} << 32;

// Changes the stored fields of the metadata.  Decoding the snapshot derives the other fields again.
class MetadataRewrite {
public:
    MetadataRewrite(cluster::ClusterData& data, Plan& plan)
        : data_(data),
          survivors_(plan.inventories),
          report_(plan.report),
          uploads_(plan.uploads),
          index_(plan.index) {}

    void run() {
        data_.applied_index = index_;
        data_.next_topic += kSkippedPartitionIds;
        data_.next_producer += kSkippedProducerIds;
        if (!data_.notes.contains(broker::kClusterIdNote))
            set_note(broker::kClusterIdNote, fmt::format("{:016x}", survivors_.front().cluster));
        remove_lost_brokers();
        abort_transactions();
        // Partitions that do not exist yet must not be assigned to lost brokers.
        for (auto& [name, record] : data_.topic_records) record.growth.assignments.clear();
        for (const auto& [id, partition] : data_.topics)
            if (partition.compacted.companion != 0)
                compacted_from_[partition.compacted.companion] = &partition;
        for (auto& [id, partition] : data_.topics) {
            for (auto& [number, segment] : partition.segments) seal(partition, segment);
            for (const Loss& loss : std::exchange(losses_, {})) {
                cluster::keep_uploaded_records(data_, id, loss.begin, loss.end, index_);
                report_loss(partition, loss.begin, loss.end, loss.is_certain);
            }
            // As after any seal, a segment with records has a later producer state.
            if (partition.last().length > 0) partition.producer_state.clear();
            raise_leader_epoch(partition);
            adapt_config(partition);
            report_.partitions += cluster::is_hidden(partition) ? 0U : 1U;
        }
        if (mutant_on(Defect::kRecoveryForgetsExtents)) needed_in_bucket_.clear();
        // The lost brokers may have deleted objects that this metadata still lists, so a partition
        // is uploaded again unless the bucket has records that the survivors lack.
        for (const auto& [id, partition] : std::as_const(data_).topics)
            cluster::forget_extents(data_, id,
                                    std::min(needed_in_bucket_[id], partition.last().base), index_);
        const auto position = [](const LostRange& range) {
            return std::tie(range.topic, range.partition, range.begin);
        };
        std::ranges::sort(report_.losses, {}, position);
        std::ranges::sort(uploads_, {}, [&](const Upload& each) { return position(each.range); });
    }

private:
    struct Loss {
        Offset begin;
        Offset end;
        bool is_certain = false;
    };

    bool survives(cluster::NodeId id) const {
        return std::ranges::binary_search(report_.survivors, id);
    }

    void set_note(const std::string& name, std::string text) {
        data_.notes[name] = {std::move(text), index_};
    }

    // The new cluster number fences the lost brokers, so their ids need not stay reserved.
    void remove_lost_brokers() {
        std::vector<cluster::NodeId> absent;
        for (auto& [id, node] : data_.nodes) {
            if (!survives(id)) absent.push_back(id);
            if (!survives(id) && node.state != cluster::NodeState::kRemoved)
                report_.lost_brokers.push_back(id);
            node.state = cluster::NodeState::kLive;
            node.version = index_;
            data_.notes.erase(cluster::decommission_note(id));
        }
        for (const cluster::NodeId id : absent) {
            data_.nodes.erase(id);
            data_.notes.erase(cluster::announce_rack(id, "").notes.front().name);
            data_.notes.erase(cluster::announce_version_support(id, {}).notes.front().name);
            data_.notes.erase(broker::listeners_note(static_cast<std::int32_t>(id)));
        }
    }

    // The coordinator logs abort their own open transactions when they see the new entry.
    void abort_transactions() {
        report_.has_uncounted_transactions = cluster::has_group_logs(data_);
        if (report_.has_uncounted_transactions) set_note(broker::kRecoveryNote, "recovered");
        for (auto& [name, note] : data_.notes) {
            if (!name.starts_with(broker::kTransactionNotes)) continue;
            auto transaction = broker::decode_transaction(note.text);
            if (!transaction || transaction->state != broker::TransactionState::kOngoing) continue;
            transaction->fence();
            note = {broker::encode(*transaction), index_};
            ++report_.aborted_transactions;
        }
    }

    // Returns the end of the survivor's usable part of the segment.  A segment has one leader, so
    // all of its replicas are prefixes of the same batches.
    static cluster::Mark usable_end(const Inventory& survivor, cluster::TopicId id,
                                    const Segment& segment) {
        const auto found = survivor.replicas.find({id, segment.number});
        if (found == survivor.replicas.end()) return {};
        const cluster::Mark& end = found->second;
        if (segment.state != cluster::SegmentState::kSealed || end.length < segment.length)
            return end;
        const cluster::Mark sealed{segment.length, segment.bytes, segment.chain};
        return end.length > sealed.length || records::is_whole(end, sealed) ? sealed
                                                                            : cluster::Mark{};
    }

    std::ptrdiff_t surviving_replicas(const Segment& segment) const {
        return std::ranges::count_if(segment.replicas, [&](const cluster::ReplicaId& replica) {
            return survives(replica.node) && segment.has_complete_replica(replica.node);
        });
    }

    // Returns true if every record that the unsealed segment acknowledged is on some survivor.
    bool has_fence_quorum(const Segment& segment) const {
        return segment.durability == cluster::Durability::kDisk &&
               surviving_replicas(segment) >= segment.fence_quorum();
    }

    // Seals the segment at its longest surviving replica.
    void seal(const Topic& partition, Segment& segment) {
        cluster::Mark kept{.chain = cluster::chain_start({partition.id, segment.number})};
        std::vector<cluster::ReplicaId> complete;
        for (const Inventory& survivor : survivors_) {
            const cluster::Mark end = usable_end(survivor, partition.id, segment);
            if (end.length > kept.length) {
                kept = end;
                complete.clear();
            }
            if (end == kept && end.length > 0) complete.push_back(survivor.broker);
        }
        if (segment.state == cluster::SegmentState::kSealed) {
            segment.lost_records += segment.length - kept.length;
            losses_.push_back({segment.base + kept.length, segment.base + segment.length, true});
        } else {
            segment.sealed_ms = survivors_.front().wall_ms;
            // Only sealed segments of compaction output are ever read.
            if (!partition.is_companion() && !has_fence_quorum(segment)) {
                segment.lost_records = segment.max_records - kept.length;
                losses_.push_back({segment.base + kept.length, segment.base + segment.max_records,
                                   surviving_replicas(segment) == 0});
            }
        }
        segment.state = cluster::SegmentState::kSealed;
        segment.length = kept.length;
        segment.bytes = kept.bytes;
        segment.chain = kept.chain;
        segment.replicas = std::move(complete);
        segment.version = index_;
        if (!survives(segment.leader.node)) segment.leader.node = report_.survivors.front();
        report_.kept_bytes += kept.bytes;
    }

    // Reports the part of a range that consumers could still have read.
    void report_loss(const Topic& stored, Offset begin, Offset end, bool is_certain) {
        const Topic* partition = &stored;
        begin = std::max(begin, stored.compacted.end);
        if (stored.is_companion()) {
            const auto found = compacted_from_.find(stored.id);
            if (found == compacted_from_.end()) return;
            partition = found->second;
            begin = partition->compacted.base + begin.value;
            end = partition->compacted.base + end.value;
        }
        begin = std::max(begin, partition->log_start_offset());
        const cluster::RemoteLog* const log = data_.remote_log(partition->id);
        if (log != nullptr && log->find(begin) != nullptr &&
            begin < std::min(end, log->stable_end())) {
            const Offset uploaded = std::min(end, log->stable_end());
            Offset& needed = needed_in_bucket_[partition->id];
            needed = std::max(needed, log->find(Offset{uploaded.value - 1})->end);
            for (Offset next = begin; next < uploaded;) {
                const cluster::Extent& extent = *log->find(next);
                const Offset from = std::exchange(next, std::min(extent.end, uploaded));
                uploads_.push_back({range_of(*partition, from, next, true), partition->id, extent});
            }
            // The bucket may have all that an open segment ever had.
            is_certain = is_certain && (stored.is_companion() || end <= partition->last().base);
            begin = uploaded;
        }
        if (log != nullptr && begin < std::min(end, log->end()))
            report_.has_losses_in_checkpoints = true;
        if (begin >= end) return;
        add_range(report_.losses, range_of(*partition, begin, end, is_certain));
        if (!is_certain || !cluster::is_coordinator_log(stored)) return;
        // The brokers read the bucket, because this plan must not depend on it.
        cluster::request_offset_refill(data_, stored, index_);
        report_.offsets_checkpoint_ms =
            broker::last_checkpoint(data_).value_or(broker::LastCheckpoint()).wall_ms;
    }

    static LostRange range_of(const Topic& partition, Offset begin, Offset end, bool is_certain) {
        const auto name = broker::parse_cluster_topic(partition.name)
                              .value_or(broker::PartitionName{partition.name});
        return {std::string(name.topic), name.partition, begin.value, end.value, is_certain};
    }

    // Appends an empty segment, from whose leader epoch the controller continues.
    void raise_leader_epoch(Topic& partition) const {
        Segment next = partition.last();
        ++next.number;
        next.epoch = cluster::Epoch{index_};
        next.leader_epoch += kSkippedLeaderEpochs;
        next.base = next.end();
        next.length = next.bytes = next.lost_records = 0;
        next.chain = cluster::chain_start({partition.id, next.number});
        next.replicas.clear();
        partition.trimmed = std::min(partition.trimmed, next.base);
        partition.deferred_trim = std::min(partition.deferred_trim, next.base);
        partition.segments.emplace(next.number, next);
    }

    // Lets the survivors accept writes.  The replication factor stays, for the brokers to come.
    void adapt_config(Topic& partition) {
        cluster::TopicConfig& config = partition.config;
        partition.version = index_;
        cluster::set_reassignment(config, {});
        if (!std::ranges::all_of(config.assigned,
                                 [&](cluster::NodeId id) { return survives(id); })) {
            config.assigned.clear();
            report_.cleared_assignments += partition.is_companion() ? 0U : 1U;
        }
        const auto brokers = static_cast<std::uint32_t>(survivors_.size());
        if (cluster::is_hidden(partition)) {
            config.min_ack = std::min(config.min_ack, brokers);  // No operator has chosen it.
        } else if (member::lower_min_in_sync(config, brokers)) {
            ++report_.lowered_min_in_sync;
            set_note(member::kLoweredMinInSyncNote, "lowered");
        }
    }

    cluster::ClusterData& data_;
    const Inventories& survivors_;
    Report& report_;
    std::vector<Upload>& uploads_;
    const cluster::Index index_;
    std::vector<Loss> losses_;  // Those of the partition that is being sealed.
    std::map<cluster::TopicId, Offset> needed_in_bucket_;  // The remote logs are kept up to here.
    std::map<cluster::TopicId, const Topic*>
        compacted_from_;  // By the id of the compaction output.
};

// Checks that the survivor is a member, and makes it one of the new cluster.
Status add_survivor(Plan& plan, const cluster::ClusterData& data, const Inventory& survivor) {
    const cluster::NodeId id = survivor.broker.node;
    if (survivor.cluster != plan.inventories.front().cluster)
        return Error{Errc::kInvalidArgument,
                     fmt::format("brokers {} and {} belong to different clusters, or were "
                                 "recovered separately; leave one of them out",
                                 plan.inventories.front().broker.node, id)};
    const auto node = data.nodes.find(id);
    if (node == data.nodes.end() || node->second.state == cluster::NodeState::kRemoved ||
        node->second.disk != survivor.broker.disk)
        return Error{Errc::kInvalidArgument,
                     fmt::format("broker {} was decommissioned or never finished joining; recover "
                                 "from another broker",
                                 id)};
    if (!plan.peer_addresses.emplace(id, node->second.peer_address).second)
        return Error{Errc::kInvalidArgument,
                     fmt::format("broker {} is given twice; name each survivor once", id)};
    plan.report.survivors.push_back(id);
    plan.index = std::max({plan.index, survivor.last_index + 1, survivor.highest_epoch.value + 1});
    const bool votes = plan.members.voters.size() < member::VoterSelection::kVoters;
    (votes ? plan.members.voters : plan.members.learners).push_back(id);
    return {};
}

}  // namespace

Result<Plan> make_plan(Inventories inventories) {
    if (inventories.empty()) return Error{Errc::kInvalidArgument, "no surviving broker was given"};
    std::ranges::sort(inventories, {}, &Inventory::broker);
    Plan plan{.inventories = std::move(inventories)};
    const Inventory& newest = *std::ranges::max_element(
        plan.inventories, {},
        [](const Inventory& each) { return std::pair(each.last_term, each.last_index); });
    Result<cluster::ClusterData> data = cluster::decode_snapshot(as_bytes(newest.metadata));
    if (!data) return data.error();
    for (const Inventory& survivor : plan.inventories)
        WALRUS_RETURN_IF_ERROR(add_survivor(plan, *data, survivor));

    MetadataRewrite(*data, plan).run();
    if (const auto stored = data->notes.find(broker::kLocationsNote); stored != data->notes.end())
        plan.bucket_location = stored->second.text.substr(0, stored->second.text.find('\n'));
    if (const auto fault = cluster::fault_of(*data))
        return Error{Errc::kCorruption,
                     fmt::format("the survivors' replicas contradict their metadata ({}); recover "
                                 "from other brokers, or restore a backup",
                                 *fault)};
    plan.metadata = cluster::encode(*data);
    // Hosts that computed different states, with different releases, must not form one cluster.
    const std::uint64_t state_hash = records::hash64(as_bytes(plan.metadata), 0);
    plan.cluster = records::hash64(as_bytes(encode(plan.inventories)), state_hash) | 1;
    return plan;
}

}  // namespace walrus::recovery
