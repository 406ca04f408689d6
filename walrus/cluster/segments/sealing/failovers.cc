#include "walrus/cluster/segments/sealing/failovers.h"

#include <algorithm>
#include <tuple>
#include <vector>

#include "walrus/base/coverage_mark.h"
#include "walrus/cluster/metadata/reassignment.h"

namespace walrus::cluster {
namespace {

// Each of these bounds the work of one call to a few milliseconds.
constexpr std::size_t kScannedPartitions = 10'000;
constexpr std::size_t kRetriesPerTick = 1'000;
constexpr std::size_t kSlowCoordinatorsPerTick = 256;
// Multiples of propose_ticks.
constexpr std::uint64_t kLongestRetryWait = 4;
constexpr std::uint64_t kWindowTimeout = 8;
constexpr std::uint32_t kMaxSealDoublings = 2;

// Each partition waits for three synced writes and several round trips, and each of those waits for
// the event loops.  A large cluster has a wider window, so that it needs fewer such rounds.
std::size_t window_size(const Failovers::Options& options, const ClusterState& state) {
    constexpr std::size_t kPartitionsPerPlace = 40;
    constexpr std::size_t kMaxWidening = 4;
    return std::clamp(state.data().topics.size() / kPartitionsPerPlace, options.window,
                      kMaxWidening * options.window);
}

SegmentKey last_key(const Topic& topic) {
    return {topic.id, topic.last().number};
}

// Returns the broker that stores a partition without replication, or kNobody.
NodeId only_replica(const Topic& topic) {
    const std::vector<ReplicaId>& replicas = topic.last().replicas;
    return topic.config.replication_factor == 1 && replicas.size() == 1 ? replicas[0].node
                                                                        : kNobody;
}

// Tells the coordinator which brokers are spare, full or down.
void describe_brokers(const ClusterState& state, const DiskReports& disks, const Topic& partition,
                      SealCoordinator& coordinator) {
    std::vector<ReplicaId> spares;
    std::set<NodeId> full;
    std::set<NodeId> down;
    for (const auto& [id, node] : state.data().nodes) {
        const ReplicaId* const replica = partition.last().replica(id);
        if (disks.is_full(id, partition.id)) full.insert(id);
        if (replica == nullptr && node.state == NodeState::kLive) spares.push_back({id, node.disk});
        if (replica != nullptr && replica->disk == node.disk && node.state == NodeState::kDown)
            down.insert(id);
    }
    std::ranges::sort(spares, {}, [&](const ReplicaId& spare) {
        return std::pair(full.contains(spare.node), spare.node);
    });
    coordinator.set_spares(std::move(spares));
    coordinator.set_full(std::move(full));
    coordinator.set_down(std::move(down));
}

}  // namespace

Failovers::Failovers(const Options& options, NodeId self, const ClusterState& state,
                     ClusterHealth& health, std::uint64_t wall_ms)
    : options_(options),
      self_(self),
      state_(state),
      health_(health),
      active_since_(state.applied_index()),
      wall_ms_(wall_ms),
      window_(options.window, kWindowTimeout * options.propose_ticks),
      lost_ends_(state, options.loss_ticks) {}

void Failovers::brokers_changed(std::set<NodeId> silent, Output& out) {
    const std::set<NodeId> before = std::exchange(silent_, std::move(silent));
    const auto has_just_gone = [&](const ReplicaId& replica) {
        return silent_.contains(replica.node) && !before.contains(replica.node);
    };
    // A command in flight may name a broker whose state has changed, and would be rejected.
    const std::map<TopicId, std::uint64_t> admitted = window_.admitted();
    for (const auto& [id, since] : admitted) {
        const Topic* topic = state_.topic(id);
        if (topic == nullptr || topic->last().state == SegmentState::kOpen) continue;
        if (std::ranges::any_of(topic->last().replicas, has_just_gone))
            failovers_[id].has_lost_replica = true;
        step(*topic, out);
    }
    // The scan finds the partitions again that were waiting for the old window.
    if (const std::size_t size = window_size(options_, state_);
        admitted.empty() && size > options_.window)
        window_ = PartitionWindow(size, kWindowTimeout * options_.propose_ticks);
    scan_next_ = 0;
    continue_scan(out);
}

// A leader that is dead, or came back as another incarnation, has left its segment.
bool Failovers::lacks_leader(const Topic& topic) const {
    const Segment& last = topic.last();
    if (last.state != SegmentState::kOpen) return true;
    const Node* leader = state_.node(last.leader.node);
    return leader == nullptr || leader->boot != last.leader.boot || !leader->serves() ||
           silent_.contains(leader->id);
}

bool Failovers::is_blocked(const Topic& topic) const {
    const Segment& last = topic.last();
    if (last.state == SegmentState::kOpen) return false;
    if (last.state == SegmentState::kSealed) return !can_place(state_.data(), topic.config);
    const auto reachable = std::ranges::count_if(last.replicas, [&](const ReplicaId& replica) {
        return is_live_copy(state_.data(), replica) && !silent_.contains(replica.node);
    });
    return static_cast<std::size_t>(reachable) < last.fence_quorum();
}

// One member of several cannot commit a seal alone, so another lives, whatever the metadata says of
// it.  Were it not waited for, it would drop its copy, and the segment would be on one disk.
std::size_t Failovers::serving() const {
    std::size_t members = 0;
    std::size_t serving = 0;
    for (const auto& [id, node] : state_.data().nodes) {
        if (node.state != NodeState::kRemoved) ++members;
        if (node.serves()) ++serving;
    }
    return std::max(serving, std::min<std::size_t>(members, 2));
}

void Failovers::continue_scan(Output& out) {
    if (!scan_next_) return;
    const auto& topics = state_.data().topics;
    auto at = topics.lower_bound(*scan_next_);
    for (std::size_t i = 0; i < kScannedPartitions && at != topics.end(); ++i, ++at) {
        const auto& [id, topic] = *at;
        if (!lacks_leader(topic) || window_.contains(id)) continue;
        if (failovers_.contains(id) && is_blocked(topic)) continue;
        window_.enqueue(id);
    }
    scan_next_ = at == topics.end() ? std::nullopt : std::optional(at->first);
    admit_waiting(out);
}

void Failovers::admit_waiting(Output& out) {
    // A blocked partition frees its place immediately, so the window alone is no bound.
    for (std::size_t i = 0; i < kRetriesPerTick; ++i) {
        const std::optional<TopicId> id = window_.admit_next();
        if (!id) return;
        const Topic* topic = state_.topic(*id);
        if (topic != nullptr && lacks_leader(*topic)) {
            step(*topic, out);
        } else {
            forget(*id);
        }
    }
}

void Failovers::forget(TopicId id) {
    window_.leave(id);
    if (const auto gone = failovers_.extract(id)) retries_.erase({gone.mapped().retry_at, id});
}

void Failovers::update(TopicId id, Output& out) {
    const Topic* topic = state_.topic(id);
    const auto known = failovers_.find(id);
    if (topic == nullptr || !lacks_leader(*topic)) {
        forget(id);
    } else if (known == failovers_.end() || known->second.version != topic->last().version) {
        if (known != failovers_.end()) known->second.coordinator.reset();
        if (window_.request(id)) step(*topic, out);
    }
    admit_waiting(out);
}

void Failovers::step(const Topic& topic, Output& out) {
    const Segment& last = topic.last();
    Failover& failover = failovers_[topic.id];
    const bool has_advanced = std::exchange(failover.version, last.version) != last.version;
    if (has_advanced) failover.coordinator.reset();
    if (last.state == SegmentState::kSealed) {
        const auto next = place_next(topic);
        if (next) out.proposals.emplace_back(OpenSegment{topic.id, last.number, *next});
    } else if (last.state == SegmentState::kOpen || last.epoch.value <= active_since_) {
        out.proposals.emplace_back(BeginSeal{last_key(topic), last.epoch});
    } else if (!failover.coordinator) {
        start_seal(topic, failover, out);
    } else {
        continue_seal(topic, failover, out);
    }
    const std::uint64_t first_wait = options_.propose_ticks;
    schedule_retry(topic.id, failover,
                   has_advanced
                       ? first_wait
                       : std::min(2 * failover.retry_wait, kLongestRetryWait * first_wait));
    // The BeginSeal of a blocked partition still counts, because it takes the log's capacity.
    if (is_blocked(topic) && (failover.coordinator || last.state == SegmentState::kSealed)) {
        window_.leave(topic.id);
        request_sick_brokers(last);
    }
}

void Failovers::request_sick_brokers(const Segment& last) {
    for (const NodeId id : health_.excluded())
        if (last.state == SegmentState::kSealed || last.has_replica(id)) health_.mark_needed(id);
}

void Failovers::schedule_retry(TopicId id, Failover& failover, std::uint64_t wait) {
    retries_.erase({failover.retry_at, id});
    failover.retry_wait = wait;
    failover.retry_at = ticks_ + wait;
    retries_.emplace(failover.retry_at, id);
}

void Failovers::start_seal(const Topic& topic, Failover& failover, Output& out) {
    const Segment& segment = topic.last();
    CoordinatorOptions options = options_.coordinator;
    const auto members = std::ranges::count_if(
        segment.replicas, [&](const ReplicaId& copy) { return is_live_copy(state_.data(), copy); });
    // Too few members are left: nobody needs to be waited for.
    if (static_cast<std::size_t>(members) < segment.ack_quorum) options.patience_ticks = 0;
    // The tail copies of a wider window must not have more bytes in flight.
    if (const std::size_t admitted = window_.admitted().size(); admitted > options_.window)
        options.max_message_bytes = options.max_message_bytes * options_.window / admitted + 1;
    SealCoordinator& coordinator = failover.coordinator.emplace(options, self_, topic.id, segment);
    describe_brokers(state_, health_.disks(), topic, coordinator);
    coordinator.set_serving(serving() - count_failed_replicas(state_.data(), topic.last()));
    coordinator.start(out);
    failover.sealing_since = ticks_;
    ++failover.attempts;
    failover.has_lost_replica = false;
}

void Failovers::continue_seal(const Topic& topic, Failover& failover, Output& out) {
    if (!failover.coordinator) return;
    SealCoordinator& coordinator = *failover.coordinator;
    if (health_.disks().is_any_full())
        describe_brokers(state_, health_.disks(), topic, coordinator);
    // What was enough while other nodes were down is refused since those are back.
    coordinator.set_serving(serving() - count_failed_replicas(state_.data(), topic.last()));
    // A replica with a slow disk can need longer than one attempt, so the attempts grow longer.
    const std::uint64_t restart_ticks = std::uint64_t{options_.restart_ticks}
                                        << std::min(failover.attempts - 1, kMaxSealDoublings);
    // Also when something was found: a holder may have gone.  A new epoch cannot help a seal whose
    // replicas are down, and would cost each of the others a synced write.
    const bool is_overdue =
        (failover.has_lost_replica || ticks_ - failover.sealing_since >= restart_ticks) &&
        (coordinator.fenced() || !is_blocked(topic));
    if (propose_unclean(topic, coordinator, out)) return;
    if (coordinator.superseded() || is_overdue) {
        out.proposals.emplace_back(BeginSeal{last_key(topic), topic.last().epoch});
    } else if (const auto found = coordinator.found()) {
        propose_seal(topic, *found, out);
    } else if (window_.contains(topic.id) && !coordinator.fenced()) {
        coordinator.start(out);  // A replica may have returned.
    }
}

bool Failovers::propose_unclean(const Topic& topic, const SealCoordinator& coordinator,
                                Output& out) {
    auto unclean = lost_ends_.settle(topic.last(), coordinator, ticks_);
    if (!unclean) return false;
    reached<"a segment is sealed uncleanly">();
    unclean->wall_ms = wall_ms_;
    out.proposals.emplace_back(*std::move(unclean));
    return true;
}

void Failovers::propose_seal(const Topic& topic, const SealCoordinator::Found& found, Output& out) {
    out.proposals.emplace_back(Seal{.key = last_key(topic),
                                    .expect_epoch = topic.last().epoch,
                                    .content = found.content,
                                    .holders = found.holders,
                                    .next = place_next(topic),
                                    .wall_ms = wall_ms_});
}

NodeId Failovers::choose_leader(const Topic& topic, const NodeLoads& loads) const {
    if (is_pinned(topic.config)) return kNobody;
    const NodeId previous = topic.last().leader.node;
    std::vector<NodeId> candidates;
    for (const auto& [id, node] : state_.data().nodes)
        if (node.state == NodeState::kLive && !silent_.contains(id)) candidates.push_back(id);
    if (candidates.empty()) return kNobody;
    return std::ranges::min(candidates, {}, [&](NodeId id) {
        const auto load = loads.find(id);
        return std::tuple(id != only_replica(topic), !health_.may_lead(id),
                          !topic.last().has_replica(id), id == previous,
                          load == loads.end() ? 0 : load->second.leads, id < previous, id);
    });
}

std::optional<NextSegment> Failovers::place_next(const Topic& topic) {
    // Another leader could not read the partition's records from a sick broker.
    if (const NodeId only = only_replica(topic); only != kNobody && health_.sick().contains(only)) {
        health_.mark_needed(only);
        if (silent_.contains(only) || !state_.node(only)->serves()) return std::nullopt;
    }
    // A draining broker may be about to be removed, and must not get new replicas.
    const bool keeps_absent =
        std::ranges::none_of(topic.last().replicas, [&](const ReplicaId& replica) {
            const Node* node = state_.node(replica.node);
            return node != nullptr && node->state == NodeState::kDraining;
        });
    const NodeLoads& loads = loads_.at(ticks_, state_.data());
    return loads_.count(place_segment(state_.data(), {.config = topic.config,
                                                      .previous = &topic.last(),
                                                      .leader = choose_leader(topic, loads),
                                                      .wall_ms = wall_ms_,
                                                      .loads = &loads,
                                                      .keeps_absent = keeps_absent,
                                                      .conditions = health_.conditions()}));
}

void Failovers::tick(std::uint64_t wall_ms, Output& out) {
    ++ticks_;
    wall_ms_ = wall_ms;
    window_.tick();
    tick_coordinators(out);
    for (std::size_t i = 0; i < kRetriesPerTick && !retries_.empty(); ++i) {
        const auto [due, id] = *retries_.begin();
        if (due > ticks_) break;
        const Topic* topic = state_.topic(id);
        if (topic == nullptr || !lacks_leader(*topic)) {
            forget(id);
        } else if (is_blocked(*topic) || window_.request(id)) {
            step(*topic, out);
        } else {
            Failover& waiting = failovers_.at(id);
            schedule_retry(id, waiting, waiting.retry_wait);
        }
    }
    continue_scan(out);
    admit_waiting(out);
}

void Failovers::tick_coordinators(Output& out) {
    for (const auto& [id, since] : window_.admitted()) {
        const auto found = failovers_.find(id);
        if (found == failovers_.end()) continue;
        if (auto& coordinator = found->second.coordinator) coordinator->tick(out);
    }
    auto at = failovers_.lower_bound(next_ticked_);
    for (std::size_t i = 0; i < kSlowCoordinatorsPerTick && at != failovers_.end(); ++i, ++at) {
        auto& coordinator = at->second.coordinator;
        if (coordinator && !window_.contains(at->first)) coordinator->tick(out);
    }
    next_ticked_ = at == failovers_.end() ? 0 : at->first;
}

template <class Reply>
void Failovers::pass_on(NodeId from, const Reply& reply, Output& out) {
    const auto known = failovers_.find(reply.key.topic);
    if (known == failovers_.end()) return;
    Failover& failover = known->second;
    if (!failover.coordinator || failover.coordinator->key() != reply.key) return;
    SealCoordinator& coordinator = *failover.coordinator;
    if (const Segment* const segment = state_.segment(reply.key))
        coordinator.set_serving(serving() - count_failed_replicas(state_.data(), *segment));
    const bool knew = coordinator.found().has_value();
    const bool had_heard_all = coordinator.heard_all();
    coordinator.on(from, reply, out);
    const Topic* topic = state_.topic(reply.key.topic);
    if (knew || topic == nullptr || topic->last().version != failover.version) return;
    // Clients wait for it.
    if (const auto found = coordinator.found()) {
        propose_seal(*topic, *found, out);
    } else if (had_heard_all || !coordinator.heard_all() ||
               !propose_unclean(*topic, coordinator, out)) {
        return;
    }
    schedule_retry(topic->id, failover, options_.propose_ticks);
}

void Failovers::on(NodeId from, const FenceReply& reply, Output& out) {
    // A sick broker may respond, but a seal that names it as a complete replica would be rejected.
    if (from != self_ && health_.is_excluded(from)) return;
    if (reply.status != FenceStatus::kLacksEnd) return pass_on(from, reply, out);
    const Segment* segment = state_.segment(reply.key);
    if (segment == nullptr || segment->state != SegmentState::kSealed) return;
    if (auto unclean = lost_ends_.settle(*segment, from, reply, ticks_))
        out.proposals.emplace_back(*std::move(unclean));
}

void Failovers::on(NodeId from, const AppendReply& reply, Output& out) {
    pass_on(from, reply, out);
}

void Failovers::on(NodeId from, const ReadReply& reply, Output& out) {
    pass_on(from, reply, out);
}

const SealCoordinator* Failovers::coordinator(const SegmentKey& key) const {
    const auto found = failovers_.find(key.topic);
    if (found == failovers_.end()) return nullptr;
    const auto& coordinator = found->second.coordinator;
    return coordinator && coordinator->key() == key ? &*coordinator : nullptr;
}

StuckSeals Failovers::stuck() const {
    StuckSeals all = lost_ends_.shortened(ticks_);
    for (const auto& [id, failover] : failovers_) {
        const bool waits = ticks_ - failover.sealing_since >= options_.suspect_ticks;
        if (!failover.coordinator || !waits || failover.coordinator->found()) continue;
        const SealCoordinator& coordinator = *failover.coordinator;
        const Segment* const segment = state_.segment(coordinator.key());
        if (segment == nullptr || segment->state != SegmentState::kSealing) continue;
        StuckSeal& stuck = all[coordinator.key()];
        stuck.kept = coordinator.salvage().value_or(SealCoordinator::Found{});
        for (const ReplicaId& replica : segment->replicas)
            if (!coordinator.heard(replica.node) || !is_live_copy(state_.data(), replica))
                stuck.awaited.push_back(replica.node);
        std::ranges::sort(stuck.awaited);
        stuck.follows_power_failure =
            segment->durability != Durability::kDisk && coordinator.blocked_by_loss();
    }
    return all;
}

}  // namespace walrus::cluster
