#include "walrus/broker/remote/upkeep/replica_discarder.h"

#include <algorithm>

#include "walrus/cluster/member/operations/lost_replicas.h"
#include "walrus/cluster/metadata/output_status.h"
#include "walrus/cluster/metadata/removed_brokers.h"

namespace walrus::broker {
namespace {

constexpr std::size_t kSegmentsPerSearch = 8'000;

bool is_down_and_leaving(const cluster::ClusterState& state, cluster::NodeId id) {
    const cluster::Node* const node = state.node(id);
    return node != nullptr && !node->serves() &&
           !state.note(cluster::decommission_note(id)).text.empty();
}

}  // namespace

void ReplicaDiscarder::tick() {
    if (current_ || core_.loop.now_ms() < retry_at_ms_) return;
    const cluster::ClusterState& state = core_.state();
    if (std::ranges::none_of(state.data().nodes, [&](const auto& each) {
            return is_down_and_leaving(state, each.first);
        }))
        return core_.options.remote->forget(kDiscardActivity);
    cursor_.advance(state.data(), kSegmentsPerSearch,
                    [&](const cluster::Topic& topic, const cluster::Segment& segment) {
                        current_ = candidate_of({topic.id, segment.number});
                        return current_ ? kSegmentsPerSearch : 1;
                    });
    if (current_) verify(0);
}

std::optional<ReplicaDiscarder::Candidate> ReplicaDiscarder::candidate_of(
    const cluster::SegmentKey& key) const {
    const cluster::ClusterState& state = core_.state();
    const cluster::Topic* const topic = state.topic(key.topic);
    const cluster::Segment* const segment =
        topic == nullptr ? nullptr : topic->segment(key.segment);
    if (segment == nullptr || !member::is_only_in_bucket(state, *topic, *segment) ||
        std::ranges::none_of(segment->replicas, [&](const cluster::ReplicaId& replica) {
            return is_down_and_leaving(state, replica.node);
        }))
        return std::nullopt;
    const cluster::Topic& partition =
        topic->is_companion() ? *cluster::compacted_partition(state, *topic) : *topic;
    const Offset base =
        topic->is_companion() ? partition.compacted.base + segment->base.value : segment->base;
    Candidate candidate{key, segment->epoch, partition.id,
                        std::max(base, partition.log_start_offset()), base + segment->length};
    const cluster::RemoteLog& log = *state.data().remote_log(partition.id);
    for (Offset next = candidate.from; next < candidate.to; next = candidate.extents.back().end) {
        const cluster::Extent* const extent = log.find(next);
        if (extent == nullptr) return std::nullopt;
        candidate.extents.push_back(*extent);
    }
    return candidate;
}

void ReplicaDiscarder::verify(std::size_t number) {
    RemoteContext& remote = *core_.options.remote;
    // A cluster that has fenced this one may delete the objects.
    if (number == current_->extents.size())
        return jobs_.run(
            [&remote, claim = claim_] { return check_ownership(remote.store(), claim); },
            scope_.guard([this](const Status& status) { status ? discard() : fail(status); }));
    const PartitionExtent each{current_->partition, current_->extents[number]};
    jobs_.run(
        [&remote, each, from = std::max(current_->from, each.extent.base),
         to = std::min(current_->to, each.extent.end)] {
            return read_back(remote, each.topic, each.extent, from, to);
        },
        scope_.guard([this, each, number](const Status& status) {
            if (status) return verify(number + 1);
            if (is_damage(status.error())) report_damage(core_, {each});
            fail(status);
        }));
}

void ReplicaDiscarder::discard() {
    core_.options.remote->forget(kDiscardActivity);
    if (candidate_of(current_->key) != current_) return current_.reset();
    core_.member->propose(cluster::UncleanSeal{.key = current_->key,
                                               .expect_epoch = current_->epoch,
                                               .reason = "the object store has the records",
                                               .wall_ms = core_.loop.wall_ms()},
                          scope_.guard([this](const Result<cluster::CommandResult>& result) {
                              current_.reset();
                              if (result && result->applied()) tick();
                          }));
}

void ReplicaDiscarder::fail(const Status& status) {
    RemoteContext& remote = *core_.options.remote;
    current_.reset();
    retry_at_ms_ = core_.loop.now_ms() + remote.options().check_interval_ms;
    remote.report(kDiscardActivity, status, core_.loop.now_ms());
}

}  // namespace walrus::broker
