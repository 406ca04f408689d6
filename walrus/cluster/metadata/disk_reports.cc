#include "walrus/cluster/metadata/disk_reports.h"

#include <algorithm>

#include "walrus/cluster/metadata/placement.h"

namespace walrus::cluster {

void DiskReports::set(NodeId node, DiskReport report) {
    Reports reports = reports_ == nullptr ? Reports() : *reports_;
    reports[node] = std::make_shared<const DiskReport>(std::move(report));
    assign(std::move(reports));
}

void DiskReports::erase(NodeId node) {
    if (find(node) == nullptr) return;
    Reports reports = *reports_;
    reports.erase(node);
    assign(std::move(reports));
}

void DiskReports::assign(Reports reports) {
    is_any_low_ = is_any_full_ = false;
    for (const auto& [id, report] : reports) {
        is_any_low_ = is_any_low_ || report->is_any_low;
        is_any_full_ = is_any_full_ || report->is_any_full;
    }
    reports_ = std::make_shared<const Reports>(std::move(reports));
}

const DiskReport* DiskReports::find(NodeId node) const {
    if (reports_ == nullptr) return nullptr;
    const auto found = reports_->find(node);
    return found == reports_->end() ? nullptr : found->second.get();
}

bool DiskReports::has_low_disk(NodeId node) const {
    const DiskReport* const report = is_any_low_ ? find(node) : nullptr;
    return report != nullptr && report->is_any_low;
}

bool DiskReports::has_full_disk(NodeId node) const {
    const DiskReport* const report = is_any_full_ ? find(node) : nullptr;
    return report != nullptr && report->is_any_full;
}

bool DiskReports::is_full(NodeId node, TopicId partition) const {
    const DiskReport* const report = find(node);
    return report != nullptr &&
           (report->are_all_full || std::ranges::binary_search(report->full_partitions, partition));
}

bool DiskReports::has_space_for_copy(NodeId node, std::uint64_t size_bytes) const {
    const DiskReport* const report = find(node);
    return report == nullptr || report->copy_headroom_bytes >= size_bytes;
}

NodeId DiskReports::blocking_follower(const ClusterData& data, const Topic& partition) const {
    const Segment& open = partition.last();
    NodeId full = kNobody;
    std::uint32_t writable = 0;
    for (const ReplicaId& replica : open.replicas) {
        if (!is_live_copy(data, replica)) continue;
        if (replica.node != open.leader.node && is_full(replica.node, partition.id) &&
            !(partition.is_companion() && find(replica.node)->accepts_compaction))
            full = replica.node;
        else
            ++writable;
    }
    return writable < open.ack_quorum ? full : kNobody;
}

}  // namespace walrus::cluster
