#include "walrus/node/cluster/stop_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/cluster/metadata/coordinator_logs.h"
#include "walrus/cluster/metadata/output_status.h"

namespace walrus::node {
namespace {

// Two that are left of three are most of them.
constexpr std::size_t kLeastOthers = 2;

}  // namespace

bool stays_available(const cluster::TopicConfig& config, const cluster::Segment& segment,
                     std::size_t copies, std::size_t nodes) {
    if (segment.state == cluster::SegmentState::kSealed) return copies > 0;
    if (copies >= segment.ack_quorum) return true;
    // It ends here, and the next one begins elsewhere.
    return copies >= segment.fence_quorum() && nodes >= config.min_ack;
}

StopCheck::StopCheck(const cluster::ClusterState& state, const std::vector<cluster::NodeId>& voters,
                     cluster::NodeId node, const cluster::DiskReports& disks)
    : state_(state), node_(node), racks_(state, voters, node), space_(state, disks) {
    count_nodes(voters);
}

bool StopCheck::serves(cluster::NodeId id) const {
    const cluster::Node* const node = state_.node(id);
    return node != nullptr && node->serves();
}

void StopCheck::count_nodes(const std::vector<cluster::NodeId>& voters) {
    for (const auto& [id, node] : state_.data().nodes) {
        if (id == node_ || node.state == cluster::NodeState::kRemoved) continue;
        ++others_;
        if (node.serves()) ++others_serving_;
    }
    voters_ = voters.size();
    for (const cluster::NodeId voter : voters) {
        if (voter != node_ && serves(voter)) ++other_voters_serving_;
    }
}

StopCheck::Without StopCheck::without_node(const cluster::Topic& topic,
                                           const cluster::Segment& segment) const {
    if (!segment.has_complete_replica(node_)) return Without::kGoesOn;
    // A full disk cannot take this broker's place in the ack quorum.
    const bool needs_space =
        segment.state != cluster::SegmentState::kSealed && !space_.disks().is_full(node_, topic.id);
    const auto copies = static_cast<std::size_t>(
        std::ranges::count_if(segment.replicas, [&](const cluster::ReplicaId& copy) {
            return copy.node != node_ && serves(copy.node) &&
                   segment.has_complete_replica(copy.node) &&
                   !(needs_space && space_.disks().is_full(copy.node, topic.id));
        }));
    // A seal that has not finished may wait for this broker, because another replica is lost in a
    // way that the metadata does not record.
    const bool is_sealing = segment.state == cluster::SegmentState::kSealing;
    if (!is_sealing && stays_available(topic.config, segment, copies, others_serving_))
        return Without::kGoesOn;
    // The quorum of such a log falls to one replica when one of two brokers stops gracefully.
    if (others_ == 1 && cluster::is_coordinator_log(topic))
        return !is_sealing && copies > 0 ? Without::kGoesOn : Without::kWaits;
    const std::size_t at_best = std::min<std::size_t>(topic.config.replication_factor - 1, others_);
    return stays_available(topic.config, segment, at_best, others_) ? Without::kWaits
                                                                    : Without::kWaitsAlways;
}

void StopCheck::Topics::add(const std::string& name) {
    constexpr std::size_t kNamed = 5;
    if (!seen.insert(name).second) return;
    if (count++ < kNamed) names += (names.empty() ? "" : ", ") + name;
    if (count == kNamed + 1) names += ", ...";
}

bool StopCheck::go_on() {
    constexpr std::size_t kSegmentsPerTurn = 1'000;
    const auto visit = [this](const cluster::Topic& topic, const cluster::Segment& segment) {
        if (std::exchange(current_, topic.id) != topic.id) worst_ = Without::kGoesOn;
        if (!cluster::is_disposable(state_, topic, segment)) {
            racks_.visit(topic, segment);
            worst_ = std::max(worst_, without_node(topic, segment));
            // This is no reason to wait, because only a restart brings a failed disk back.
            if (segment.state == cluster::SegmentState::kSealing && segment.has_replica(node_) &&
                !segment.has_complete_replica(node_))
                sealing_.add(cluster::public_partition_name(topic));
        }
        space_.visit(topic, segment);
        if (&segment != &topic.last()) return 1U;
        if (worst_ == Without::kWaits) waiting_.add(cluster::public_partition_name(topic));
        if (worst_ == Without::kWaitsAlways)
            always_waiting_.add(cluster::public_partition_name(topic));
        return 1U;
    };
    return cursor_.advance(state_.data(), kSegmentsPerTurn, visit);
}

std::vector<std::string> StopCheck::reasons() const {
    std::vector<std::string> reasons;
    const std::size_t majority = voters_ / 2 + 1;
    if (other_voters_serving_ < majority && others_ >= kLeastOthers)
        reasons.push_back(
            fmt::format("only {} of the {} metadata voters would remain, but a quorum needs {}; "
                        "wait until the other brokers are up and have caught up",
                        other_voters_serving_, voters_, majority));
    for (std::string& reason : replica_reasons()) reasons.push_back(std::move(reason));
    return reasons;
}

std::vector<std::string> StopCheck::replica_reasons() const {
    if (waiting_.count == 0) return {};
    return {
        fmt::format("{} partitions would become unavailable, because their other replicas are "
                    "down or have not caught up: {}",
                    waiting_.count, waiting_.names)};
}

std::vector<std::string> StopCheck::notes() const {
    std::vector<std::string> notes;
    if (others_ == 1 && others_serving_ == 1 && state_.has(cluster::Feature::kCoordinatorLogs))
        notes.emplace_back(
            "a cluster of 2 keeps its controller and its groups only after a graceful shutdown, "
            "and then accepts writes only to topics with min.insync.replicas=1");
    else if (others_ < kLeastOthers)
        notes.push_back(fmt::format(
            "a cluster of {} cannot lose a broker, so it is unavailable until this broker is back",
            others_ + 1));
    if (always_waiting_.count > 0)
        notes.push_back(
            fmt::format("{} partitions have too few replicas to tolerate the loss of this broker, "
                        "and are unavailable until it is back: {}",
                        always_waiting_.count, always_waiting_.names));
    if (sealing_.count > 0)
        notes.push_back(
            fmt::format("the failover of {} partitions may need this broker's failed replicas, so "
                        "keep its disks until they have a leader: {}",
                        sealing_.count, sealing_.names));
    for (const std::string& risk : racks_.risks())
        notes.push_back(
            fmt::format("until this broker is back or its replicas are replaced, {}", risk));
    if (const LossEstimate loss = space_.loss_of(node_); !loss.fits()) notes.push_back(loss.text());
    for (std::string& shortage : space_.shortages(node_)) notes.push_back(std::move(shortage));
    return notes;
}

}  // namespace walrus::node
