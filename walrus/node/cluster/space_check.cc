#include "walrus/node/cluster/space_check.h"

#include <fmt/format.h>

#include <algorithm>

#include "walrus/node/disk_watch.h"

namespace walrus::node {

std::string LossEstimate::text() const {
    return fmt::format(
        "replacing the replicas of broker {} needs about {}, and repair may use {} on the other "
        "brokers{}",
        node, disk_size_text(needed_bytes), disk_size_text(available_bytes),
        fits() ? ""
               : "; without that broker, segments stay under-replicated, so delete topics, lower "
                 "their retention, or add disk space");
}

SpaceCheck::SpaceCheck(const cluster::ClusterState& state, cluster::DiskReports disks)
    : disks_(std::move(disks)) {
    for (const auto& [id, node] : state.data().nodes)
        if (node.state == cluster::NodeState::kLive) live_.push_back(id);
}

void SpaceCheck::visit(const cluster::Topic& partition, const cluster::Segment& segment) {
    const std::size_t wanted = partition.config.replication_factor;
    for (const cluster::ReplicaId& replica : segment.replicas) {
        if (replica.is_incomplete()) continue;
        // With fewer other brokers, each of them needs a replica whether or not this one is lost.
        const std::size_t others =
            live_.size() - (std::ranges::binary_search(live_, replica.node) ? 1 : 0);
        const bool is_replaceable =
            segment.replicas.size() > 1 && segment.replicas.size() <= wanted && others >= wanted;
        Stored& stored = stored_[replica.node];
        if (segment.state == cluster::SegmentState::kSealed) {
            stored.sealed_bytes += segment.bytes;
            if (is_replaceable) stored.replaceable_sealed_bytes += segment.bytes;
        } else {
            ++stored.open_replicas;
            if (is_replaceable) ++stored.replaceable_open_replicas;
        }
    }
}

LossEstimate SpaceCheck::loss_of(cluster::NodeId node) const {
    LossEstimate loss{.node = node};
    for (const cluster::NodeId id : live_) {
        const cluster::DiskReport* const other = disks_.find(id);
        if (other == nullptr) return {.node = node};
        if (id != node) loss.available_bytes += other->copy_headroom_bytes;
    }
    const auto found = stored_.find(node);
    if (found == stored_.end()) return loss;
    const Stored& stored = found->second;
    loss.needed_bytes = stored.replaceable_sealed_bytes;
    // The metadata has no sizes of open segments, so they share the rest of what the broker stores.
    const cluster::DiskReport* const report = disks_.find(node);
    if (report != nullptr && report->stored_bytes > stored.sealed_bytes && stored.open_replicas > 0)
        loss.needed_bytes += (report->stored_bytes - stored.sealed_bytes) / stored.open_replicas *
                             stored.replaceable_open_replicas;
    return loss;
}

LossEstimate SpaceCheck::worst_loss() const {
    LossEstimate worst;
    for (const auto& [id, stored] : stored_) {
        const LossEstimate loss = loss_of(id);
        const bool leaves_less =
            loss.needed_bytes + worst.available_bytes > worst.needed_bytes + loss.available_bytes;
        if (loss.needed_bytes > 0 && (worst.needed_bytes == 0 || leaves_less)) worst = loss;
    }
    return worst;
}

std::vector<std::string> SpaceCheck::shortages(cluster::NodeId ignored) const {
    std::vector<std::string> found;
    for (const cluster::NodeId id : live_) {
        if (id == ignored || !disks_.has_low_disk(id)) continue;
        found.push_back(fmt::format(
            "broker {} {}; delete topics, lower their retention, or enlarge the disk", id,
            disks_.has_full_disk(id)
                ? "has a full disk, and partitions that need it for their ack quorum reject "
                  "producers"
                : "is low on disk space, so repair and replica moves to that disk are paused"));
    }
    return found;
}

}  // namespace walrus::node
