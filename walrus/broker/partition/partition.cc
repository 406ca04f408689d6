#include "walrus/broker/partition/partition.h"

#include <algorithm>
#include <optional>

#include "walrus/base/defect.h"
#include "walrus/broker/outcomes.h"
#include "walrus/broker/partition/replica_status.h"

namespace walrus::broker {

namespace {

BrokerId broker_id(cluster::NodeId node) {
    return node == cluster::kNobody ? -1 : static_cast<BrokerId>(node);
}

const char* state_name(cluster::SegmentState state) {
    switch (state) {
        case cluster::SegmentState::kOpen: return "open";
        case cluster::SegmentState::kSealing: return "sealing";
        case cluster::SegmentState::kSealed: return "sealed";
    }
    return "open";
}

SegmentInfo segment_info(const cluster::Segment& segment) {
    SegmentInfo info;
    info.number = segment.number;
    info.epoch = segment.epoch.value;
    info.state = state_name(segment.state);
    info.leader = broker_id(segment.leader.node);
    for (const cluster::ReplicaId& replica : segment.replicas)
        info.replicas.push_back(broker_id(replica.node));
    info.base_offset = segment.base;
    info.records = segment.length;
    info.lost_records = segment.lost_records;
    return info;
}

// Defect::kStaleRead: looked at again every two seconds only.
Offset stale_end(const ClusterPartition* partition, Offset end, std::uint64_t now_ns) {
    constexpr std::uint64_t kLookNs = 2'000'000'000;
    struct Look {
        Offset end;
        std::uint64_t at_ns = 0;
    };
    thread_local std::map<const ClusterPartition*, Look> looks;
    Look& look = looks[partition];
    if (look.at_ns == 0 || now_ns - look.at_ns >= kLookNs) look = {end, now_ns};
    return look.end;
}

}  // namespace

ClusterPartition::ClusterPartition(Core& core, PartitionPlace place)
    : core_(core), place_(std::move(place)) {
    changed();
}

Status ClusterPartition::usable(const cluster::Topic* found) const {
    if (core_.member == nullptr) return broker_closed();
    if (found == nullptr) return no_topic(place_.name);
    if (!core_.leads(*found)) return not_leader(place_.name);
    return {};
}

// The leader's own copy is readable up to what the ack quorum has; what is sealed was read whole.
Offset ClusterPartition::high_watermark(const cluster::Topic& topic) const {
    const cluster::Segment& last = topic.last();
    const Offset sealed = last.state == cluster::SegmentState::kSealed ? last.end() : last.base;
    if (reported_) return std::max(sealed, reported_->load().high_watermark);
    const Offset end = std::max(sealed, core_.member->readable_end(topic.id));
    return defect_on(Defect::kStaleRead) ? stale_end(this, end, core_.now_ns()) : end;
}

ReadableOffsets ClusterPartition::readable_offsets() const {
    const cluster::Topic* const found = topic();
    if (found == nullptr) return {};
    ReadableOffsets offsets = reported_ ? reported_->load() : ReadableOffsets();
    offsets.high_watermark = high_watermark(*found);
    if (!reported_) offsets.open_bytes = core_.member->open_bytes(*found);
    if (!led_) offsets.stable = std::nullopt;
    if (const auto* known = reported_ ? nullptr : ledger())
        offsets.stable = known->stable_end(offsets.high_watermark);
    if (offsets.stable) offsets.stable = std::max(found->log_start_offset(), *offsets.stable);
    return offsets;
}

PartitionInfo ClusterPartition::info() const {
    PartitionInfo info;
    info.index = place_.index;
    const cluster::Topic* found = topic();
    if (found == nullptr) return info;
    const cluster::Segment& last = found->last();
    info.leader = broker_id(core_.leader_of(*found));
    info.leader_epoch = static_cast<std::int32_t>(last.number);
    info.client_epoch = static_cast<std::int32_t>(last.leader_epoch);
    if (!segments_) segments_ = summarize_segments(*found, core_.self());
    describe_replicas(core_, *found, *segments_, info);
    info.log_start_offset = found->log_start_offset();
    info.compacted_end = found->compacted.end;
    info.local_start_offset =
        found->is_remote(info.log_start_offset) ? found->first().base : info.log_start_offset;
    if (found->has_remote_history)
        info.local_start_epoch = static_cast<std::int32_t>(found->first().leader_epoch);
    if (segments_->has_remote_storage) {
        const cluster::RemoteLog* const log = core_.state().data().remote_log(found->id);
        info.tiered_end =
            std::max(info.log_start_offset, log == nullptr ? Offset() : log->stable_end());
    }
    const ReadableOffsets offsets = readable_offsets();
    info.high_watermark = info.log_end_offset = offsets.high_watermark;
    info.last_stable_offset = offsets.stable;
    info.size_bytes = segments_->size_bytes;
    info.stored_bytes = segments_->stored_bytes + offsets.open_bytes;
    if (const cluster::Topic* companion = core_.topic(found->compacted.companion)) {
        const SegmentSummary output = summarize_segments(*companion, core_.self());
        info.size_bytes += output.size_bytes;
        info.stored_bytes += output.stored_bytes;
    }
    return info;
}

std::int32_t ClusterPartition::client_epoch() const {
    const cluster::Topic* const found = topic();
    if (found == nullptr) return PartitionInfo().client_epoch;
    return static_cast<std::int32_t>(found->last().leader_epoch);
}

PartitionInfo ClusterPartition::describe() const {
    PartitionInfo described = info();
    const cluster::Topic* found = topic();
    if (found == nullptr) return described;
    for (const auto& [number, segment] : found->segments)
        described.segments.push_back(segment_info(segment));
    return described;
}

// The other copies may be enough; where they are not, it would wait for space here.
Status ClusterPartition::space(const cluster::Topic& found) const {
    if (!core_.member->out_of_space(found) || !core_.leads(found)) return {};
    const cluster::Segment& segment = found.last();
    if (segment.replicas.size() > segment.ack_quorum) return {};
    return Error{Errc::kNoSpace, "the disk of the partition's leader is full"};
}

Status ClusterPartition::space() const {
    const cluster::Topic* const found = topic();
    return found == nullptr ? Status() : space(*found);
}

const records::TransactionLedger* ClusterPartition::ledger() const {
    const cluster::ProducerTable* const table =
        core_.member == nullptr ? nullptr : core_.member->producers(place_.topic);
    return table == nullptr ? nullptr : &table->transactions();
}

void ClusterPartition::changed() {
    segments_.reset();
    const cluster::Topic* const found = topic();
    const bool led = std::exchange(led_, found != nullptr && core_.leads(*found));
    local_start_ = found == nullptr ? Offset() : found->first().base;
    reader_.note_metadata(led != led_);
    if (core_.member != nullptr) appender_.note_metadata(found, led, led_);
    publish_offsets();
    watches_.notify(true);
}

void ClusterPartition::close() {
    appender_.close();
    watches_.notify();
}

}  // namespace walrus::broker
