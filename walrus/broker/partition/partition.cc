#include "walrus/broker/partition/partition.h"

#include <algorithm>
#include <optional>

#include "walrus/base/defect.h"
#include "walrus/broker/outcomes.h"

namespace walrus::broker {

namespace {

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

void describe_stored_offsets(const Core& core, const cluster::Topic& partition,
                             PartitionInfo& info) {
    info.log_start_offset = partition.log_start_offset();
    info.compacted_end = partition.compacted.end;
    info.local_start_offset =
        partition.is_remote(info.log_start_offset) ? partition.first().base : info.log_start_offset;
    if (!cluster::has_remote_storage(partition.config)) return;
    const member::LockedNotes main = core.member->lock_notes();
    const cluster::RemoteLog* const log = main.remote_log(partition.id);
    info.tiered_end =
        std::max(info.log_start_offset, log == nullptr ? Offset() : log->stable_end());
}

ClusterPartition::ClusterPartition(Core& core, PartitionPlace place,
                                   std::shared_ptr<SharedOffsets> published)
    : core_(core), place_(std::move(place)), published_(std::move(published)) {
    changed();
}

// The leader's own copy is readable up to what the ack quorum has; what is sealed was read whole.
Offset ClusterPartition::high_watermark(const cluster::Topic& topic) const {
    const cluster::Segment& last = topic.last();
    const Offset sealed = last.state == cluster::SegmentState::kSealed ? last.end() : last.base;
    const Offset end = std::max(sealed, core_.member->readable_end(topic.id));
    return mutant_on(Defect::kStaleRead) ? stale_end(this, end, core_.now_ns()) : end;
}

std::optional<AcknowledgedEnd> ClusterPartition::acknowledged_beyond(Offset readable) const {
    const std::optional<Offset> end = core_.member->committed_end(place_.topic);
    if (!end || *end <= readable || mutant_on(Defect::kStaleRead)) return std::nullopt;
    return AcknowledgedEnd{*end, std::max(topic()->log_start_offset(), ledger()->stable_end(*end))};
}

ReadableOffsets ClusterPartition::readable_offsets() const {
    const cluster::Topic* const found = topic();
    if (found == nullptr) return {};
    ReadableOffsets offsets{.log_start = found->log_start_offset(),
                            .high_watermark = high_watermark(*found),
                            .open_bytes = core_.member->open_bytes(*found)};
    if (const records::TransactionLedger* const known = ledger())
        offsets.stable = std::max(offsets.log_start, known->stable_end(offsets.high_watermark));
    offsets.acknowledged = acknowledged_beyond(offsets.high_watermark);
    return offsets;
}

std::int32_t ClusterPartition::client_epoch() const {
    const cluster::Topic* const found = topic();
    if (found == nullptr) return PartitionInfo().client_epoch;
    return static_cast<std::int32_t>(found->last().leader_epoch);
}

const records::TransactionLedger* ClusterPartition::ledger() const {
    const cluster::ProducerTable* const table =
        core_.is_closed ? nullptr : core_.member->producers(place_.topic);
    return table == nullptr ? nullptr : &table->transactions();
}

void ClusterPartition::changed() {
    const cluster::Topic* const found = topic();
    const bool led = std::exchange(led_, found != nullptr && core_.leads(*found));
    local_start_ = found == nullptr ? Offset() : found->first().base;
    reader_.note_metadata(led != led_);
    known_transactions_.note_metadata(found);
    if (!core_.is_closed) appender_.note_metadata(found, led, led_);
    publish_offsets();
    watches_.notify(true);
}

void ClusterPartition::close() {
    appender_.close();
    watches_.notify();
}

}  // namespace walrus::broker
