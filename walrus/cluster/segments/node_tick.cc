// What a node does when time passes.
#include <algorithm>
#include <ranges>
#include <utility>

#include "walrus/cluster/metadata/mutants.h"
#include "walrus/cluster/metadata/placement.h"
#include "walrus/cluster/metadata/reassignment.h"
#include "walrus/cluster/metadata/share_state.h"
#include "walrus/cluster/segments/health/space_rollover.h"
#include "walrus/cluster/segments/rollover.h"
#include "walrus/cluster/segments/segment_node.h"

namespace walrus::cluster {
namespace {

// All partitions are compared with the metadata in turns.  A pass takes this many ticks, unless
// that would exceed kMaxTurnChecksPerTick.
constexpr std::size_t kMinPassTicks = 21;
constexpr std::size_t kMaxTurnChecksPerTick = 500;
// Busy partitions are compared more often, about this many in each tick.
constexpr std::size_t kBusyChecksPerTick = 1'000;
// If more partitions are busy, their leaders take turns.
constexpr std::size_t kMaxBusyLeadersPerTick = 2'000;
// If more partitions are busy, their high watermarks are announced at every tick.
constexpr std::size_t kMaxWaitingAnnouncements = 100;

// Returns the number of ticks in which each of this many partitions is compared at least once.
std::size_t pass_ticks(std::size_t partitions) {
    return std::max(kMinPassTicks, partitions / kMaxTurnChecksPerTick + 1);
}

// Nothing more can be acknowledged in it.
bool lacks_quorum(const ClusterData& data, const Segment& segment) {
    const auto live = std::ranges::count_if(
        segment.replicas, [&](const ReplicaId& copy) { return is_live_copy(data, copy); });
    return static_cast<std::size_t>(live) < segment.ack_quorum;
}

}  // namespace

void SegmentNode::tick(std::uint64_t wall_ms) {
    ++ticks_;
    wall_ms_ = wall_ms;
    rollovers_.tick();
    absent_.tick(pass_ticks(reigns_.size()), out_);
    for (const auto& [id, window] : send_windows_.all()) window->tick();
    // Many announcements share their packets anyway, and waiting would keep their leaders busy.
    if (awake_.size() > kMaxWaitingAnnouncements) announces_from_ = 0;
    const std::size_t earlier_messages = out_.messages.size();
    tick_reigns();
    if (ticks_ >= announces_from_ && out_.messages.size() > earlier_messages)
        announces_from_ = ticks_ + options_.announce_ticks;
    for (const auto& [id, window] : send_windows_.all()) resume_sending(id, *window);
    admit_waiting();
    continue_sweep();
    retire_idle_copies();
    tick_copies();
    report_traffic();
    if (options_.is_main_shard) {
        controller_.tick(wall_ms, out_);
        conditions_ = health().conditions();
        if (ticks_ % options_.heartbeat_ticks == 0) send_heartbeats();
    }
    settle();
}

void SegmentNode::send_heartbeats() {
    HealthHeartbeat body = health().heartbeat();
    body.boot = options_.boot;
    for (const auto& [id, node] : state_.data().nodes)
        if (id != options_.id && node.state != NodeState::kRemoved &&
            health().is_heartbeat_due(id, ticks_ / options_.heartbeat_ticks))
            send(id, body);
}

void SegmentNode::report_disks(const DiskReport& report) {
    handle(options_.id, report);
    for (const auto& [id, node] : state_.data().nodes)
        if (id != options_.id && node.state != NodeState::kRemoved) send(id, report);
}

void SegmentNode::wake(Reign& reign) {
    if (!std::exchange(reign.is_awake, true)) awake_.push_back(reign.key.topic);
}

// The leader of a busy partition needs ticks, because its timeouts count them.  Comparing the
// partition with the metadata costs several times as much, so that may happen less often.
//
// The work of one tick is bounded.  Otherwise, the ticks of a very busy broker would delay the
// acknowledgements, which would keep its partitions busy for more ticks.
void SegmentNode::tick_reigns() {
    const std::uint64_t check_ticks = 1 + awake_.size() / kBusyChecksPerTick;
    const std::vector<TopicId> due(std::from_range,
                                   awake_ | std::views::take(kMaxBusyLeadersPerTick));
    awake_.erase(awake_.begin(), awake_.begin() + std::ssize(due));
    std::vector<Reign*> unchecked;
    for (const TopicId topic : due) {
        Reign* const reign = leader_cache_.find(reigns_, topic, topic);
        // A partition is listed twice if it has got a new segment since the last tick.
        if (reign == nullptr || reign->seen_at == ticks_) continue;
        const bool was_awake = std::exchange(reign->is_awake, false);
        const bool is_ending = reign->stopped_at != 0 || reign->share_drain_until != 0;
        if (!reign->leader || is_ending || ticks_ - reign->seen_at >= check_ticks)
            tick_reign(*reign);
        else if (was_awake)
            unchecked.push_back(reign);
    }
    auto at = reigns_.lower_bound(next_look_);
    for (std::size_t left =
             std::min(reigns_.size() / (kMinPassTicks - 1) + 1, kMaxTurnChecksPerTick);
         left > 0 && at != reigns_.end(); --left)
        tick_reign((at++)->second);
    next_look_ = at == reigns_.end() ? 0 : at->first;
    for (Reign* const reign : unchecked) {
        if (reign->seen_at == ticks_) continue;
        // The next comparison adds the elapsed ticks to its age.
        reign->leader->tick(out_, 0, ticks_ >= announces_from_);
        if (!reign->leader->is_at_rest()) wake(*reign);
    }
}

void SegmentNode::tick_reign(Reign& reign) {
    const auto ticks = static_cast<std::uint32_t>(ticks_ - std::exchange(reign.seen_at, ticks_));
    if (ticks == 0) return;
    look_at(reign, ticks);
    const bool rests = reign.leader && reign.stopped_at == 0 && reign.leader->is_at_rest() &&
                       ticks_ >= reign.share_drain_until;
    if (!rests) wake(reign);
}

void SegmentNode::look_at(Reign& reign, std::uint32_t ticks) {
    const Topic* topic = state_.topic(reign.key.topic);
    // After a snapshot, the sweep may not have ended this epoch yet.
    if (topic == nullptr || topic->last().number != reign.key.segment) return;
    if (!reign.leader) {
        if (reign.producer_requests.tick(options_.leader.resend_ticks,
                                         options_.leader.trouble_ticks))
            load_producers(reign, *topic);
        return;
    }
    SegmentLeader& leader = *reign.leader;
    const bool lacks_follower = !absent_.check(*topic, leader, out_);
    leader.tick(out_, ticks, ticks_ >= announces_from_);
    expire_producers(leader);
    if (reign.stopped_at != 0) {
        if (leader.is_delayed_by_link()) reign.link_delay_at = ticks_;
        const std::uint64_t waited = ticks_ - reign.stopped_at;
        if (waited >= options_.propose_ticks && waited % options_.propose_ticks < ticks) {
            reign.proposed = reign.proposed || leader.drained();
            propose_rollover(reign, *topic);
        }
    } else {
        // Who appends finds dead copies by itself; an idle topic must be looked at.
        // A long pass must not use up the grace period of a broker that has only just gone down.
        const std::uint32_t thin_for =
            reign.thin_ticks == 0 ? std::min<std::uint32_t>(ticks, kMinPassTicks) : ticks;
        reign.thin_ticks = is_thin(state_.data(), *topic) ? reign.thin_ticks + thin_for : 0;
        roll_over_if_due(reign, *topic, lacks_follower);
        if (reign.share_drain_until != 0 && reign.is_handed_over && reign.stopped_at == 0)
            begin_rollover(reign, *topic);
    }
}

void SegmentNode::admit_waiting() {
    const auto find_running = [&](TopicId id) -> Reign* {
        const auto found = reigns_.find(id);
        const Topic* topic = state_.topic(id);
        const bool runs = found != reigns_.end() && found->second.leader && topic != nullptr &&
                          topic->last().number == found->second.key.segment;
        return runs ? &found->second : nullptr;
    };
    while (const std::optional<TopicId> id = rollovers_.admit_next()) {
        Reign* reign = find_running(*id);
        if (reign != nullptr && reign->stopped_at == 0) begin_rollover(*reign, *state_.topic(*id));
        if (reign == nullptr || reign->stopped_at == 0) rollovers_.leave(*id);
    }
    while (const std::optional<TopicId> id = absent_.admit_next()) {
        Reign* reign = find_running(*id);
        if (reign != nullptr) {
            absent_.check(*state_.topic(*id), *reign->leader, out_);
            wake(*reign);
        }
        if (reign == nullptr || !reign->leader->has_catch_up()) absent_.end_catch_up(*id);
    }
}

// The broker that started last is the least likely to be restarted next, so a rolling restart
// moves a partition twice at most.
NodeId SegmentNode::successor_for_restart(const Topic& topic) const {
    const Node* best = nullptr;
    for (const ReplicaId& replica : topic.last().replicas) {
        const Node* node = state_.node(replica.node);
        if (node == nullptr || node->state != NodeState::kLive) continue;
        if (best == nullptr || node->version > best->version) best = node;
    }
    return best == nullptr ? kNobody : best->id;
}

bool SegmentNode::can_replace_sick(const Reign& reign, const Segment& segment, NodeId node) const {
    if (!conditions_.is_sick(node) && !conditions_.is_sick(options_.id)) return false;
    const Topic* const topic = state_.topic(reign.key.topic);
    return topic != nullptr && !is_pinned(topic->config) &&
           std::ranges::any_of(state_.data().nodes, [&](const auto& entry) {
               return entry.second.state == NodeState::kLive && !segment.has_replica(entry.first) &&
                      !conditions_.is_sick(entry.first);
           });
}

bool SegmentNode::is_worth_rollover(const Reign& reign, const Segment& segment, NodeId node) const {
    const SegmentLeader& leader = *reign.leader;
    switch (leader.replica_trouble(node)) {
        case ReplicaTrouble::kNone: return false;
        case ReplicaTrouble::kLost: return true;
        case ReplicaTrouble::kFarBehind: return ticks_ >= reign.lag_rollover_from;
        case ReplicaTrouble::kStalled: break;
    }
    if (segment.replicas.size() == 1) return false;  // No broker could take over.
    if (!is_live_copy(state_.data(), *segment.replica(node))) return true;
    if (mutant_on(Mutant::kSickCountsAsHealthy)) return true;
    // A leader cannot tell a sick broker from a full link or from a cluster of slow disks, so the
    // controller decides.  It marks no broker down for a full disk.
    if (std::ranges::count(conditions_.full, node) == 0 && !can_replace_sick(reign, segment, node))
        return false;
    const auto working = std::ranges::count_if(segment.replicas, [&](const ReplicaId& replica) {
        return leader.replica_trouble(replica.node) == ReplicaTrouble::kNone &&
               !leader.is_absent(replica.node);
    });
    return node == options_.id || static_cast<std::size_t>(working) < segment.ack_quorum;
}

bool SegmentNode::is_fit_to_lead(const Reign& reign, const ReplicaId& replica) const {
    const Node* const node = state_.node(replica.node);
    return node != nullptr && node->state == NodeState::kLive &&
           reign.leader->durable_length(replica.disk) >= reign.leader->high_watermark();
}

void SegmentNode::roll_over_if_due(Reign& reign, const Topic& topic, bool lacks_follower) {
    const SegmentLeader& leader = *reign.leader;
    const Segment& last = topic.last();
    const Node* self = state_.node(options_.id);
    // A fenced leader usually finds its segment sealed soon.  If not, it must ask for the seal.
    const bool needs_other_copies =
        leader.fenced() || lacks_follower || reign.thin_ticks >= options_.heal_ticks ||
        lacks_quorum(state_.data(), last) || leans_on_draining(state_.data(), topic);
    const bool has_trouble = std::ranges::any_of(last.replicas, [&](const ReplicaId& replica) {
        return is_worth_rollover(reign, last, replica.node);
    });
    const SegmentUsage usage{
        .records = leader.full() ? last.max_records : leader.end().length,
        .bytes = leader.end().bytes,
        .opened_ms = last.opened_ms,
        .draining = self != nullptr && self->state == NodeState::kDraining,
        .replica_trouble = has_trouble || needs_other_copies,
        .sheds_producers = leader.wants_to_shed_producers(),
    };
    SegmentLimits limits = topic.config.limits;
    limits.max_records = last.max_records;
    limits.max_age_ms = segment_max_age_ms(topic.config);
    if (const DiskReport* const disk = disks().find(options_.id);
        disk != nullptr && !topic.is_companion()) {
        reign.min_stored_bytes = std::min(reign.min_stored_bytes, disk->stored_bytes);
        const std::uint64_t max_bytes = max_segment_bytes(*disk, reign.min_stored_bytes);
        if (limits.max_bytes == 0 || max_bytes < limits.max_bytes) limits.max_bytes = max_bytes;
    }
    const auto reason = why_roll_over(limits, usage, wall_ms_);
    if (!reason) {
        const NodeId successor =
            leader_after_space_rollover(state_.data(), topic, leader.end(), conditions_);
        if (successor == kNobody) return;
        if (!reign.is_handed_over) reign.successor = successor;
        return begin_rollover(reign, topic);
    }
    reign.has_replica_trouble = reason == RolloverReason::kReplicaTrouble;
    // Whoever sets Kafka's segment.ms or segment.bytes does not expect leaders to move by it.  And
    // unless this broker's own replica is in trouble, another leader would be no better.
    const bool stays = reason == RolloverReason::kAge || reason == RolloverReason::kBytes ||
                       reason == RolloverReason::kProducers ||
                       (reign.has_replica_trouble && !is_worth_rollover(reign, last, options_.id) &&
                        !(has_trouble && conditions_.is_sick(options_.id)) &&
                        !mutant_on(Mutant::kSickCountsAsHealthy));
    if (stays && reign.successor == kNobody && !is_pinned(topic.config) &&
        can_place(state_.data(), topic.config))
        reign.successor = options_.id;
    if (usage.draining && is_restarting_ && !is_pinned(topic.config))
        reign.successor = successor_for_restart(topic);
    begin_rollover(reign, topic);
}

// The broker's share groups see the request in the metadata, and respond there.
bool SegmentNode::awaits_share_drain(Reign& reign, const Topic& topic) {
    constexpr std::uint64_t kShareDrainTicks = 60;
    const Node* const self = state_.node(options_.id);
    const bool leaves = (reign.is_handed_over && reign.successor != options_.id) ||
                        (self != nullptr && self->state == NodeState::kDraining);
    if (!leaves || reign.has_replica_trouble || !has_share_groups(state_.data(), topic.id))
        return false;
    const std::string note = share_drain_note(topic.id);
    if (reign.share_drain_until == 0) {
        reign.share_drain_until = ticks_ + kShareDrainTicks;
        out_.proposals.emplace_back(SetNotes{{{note, share_drain_text(reign.key.segment, false)}}});
        wake(reign);
    }
    return ticks_ < reign.share_drain_until &&
           state_.note(note).text != share_drain_text(reign.key.segment, true);
}

void SegmentNode::begin_rollover(Reign& reign, const Topic& topic) {
    // While nobody could go on, this leader does, unless its segment is full.
    const bool may_go_on =
        !reign.leader->full() && reign.leader->end().length < topic.last().max_records;
    if (may_go_on && !can_place(state_.data(), topic.config)) return;
    if (may_go_on && awaits_share_drain(reign, topic)) return;
    if (may_go_on && !rollovers_.request(topic.id)) return;
    reign.leader->stop_admitting();
    reign.stopped_at = ticks_;
    wake(reign);
    hurry_rollover(topic.id);
}

// Clients wait for it: not until the next tick.  A copy that is only a moment behind is worth
// waiting for, else it would be made anew; one on a dead node is not.
void SegmentNode::hurry_rollover(TopicId id) {
    Reign* const found = leader_cache_.find(reigns_, id, id);
    if (found == nullptr) return;
    Reign& reign = *found;
    if (!reign.leader || reign.stopped_at == 0 || reign.proposed) return;
    const Topic* topic = state_.topic(id);
    if (topic == nullptr) return;
    if (!lacks_quorum(state_.data(), topic->last())) {
        if (!reign.leader->drained()) return;
        const std::vector<ReplicaId> holders = reign.leader->holders();
        const bool all_live =
            std::ranges::all_of(topic->last().replicas, [&](const ReplicaId& copy) {
                return std::ranges::find(holders, copy) != holders.end() ||
                       !is_live_copy(state_.data(), copy);
            });
        if (!all_live && !reign.leader->all_hold_it()) return;
    }
    reign.proposed = true;
    propose_rollover(reign, *topic);
}

void SegmentNode::transfer(TopicId id, NodeId to) {
    const Topic* topic = state_.topic(id);
    if (topic != nullptr) send(options_.id, HandOver{{id, topic->last().number}, to});
    settle();
}

void SegmentNode::request_rollover(TopicId id) {
    if (const Topic* const topic = state_.topic(id))
        send(topic->last().leader.node, MoveFollower{.key = {id, topic->last().number}});
    settle();
}

void SegmentNode::handle(NodeId, const HandOver& body) {
    const auto found = reigns_.find(body.key.topic);
    const Topic* topic = state_.topic(body.key.topic);
    if (topic == nullptr || found == reigns_.end()) return;
    Reign& reign = found->second;
    if (!reign.leader || reign.key != body.key) return;
    const bool is_behind = reign.leader->is_lagging(body.to) ||
                           reign.leader->replica_trouble(body.to) != ReplicaTrouble::kNone;
    if (is_behind && body.to != options_.id) return;  // The sender asks again.
    reign.successor = body.to;
    reign.is_handed_over = true;
    if (reign.stopped_at == 0) begin_rollover(reign, *topic);
}

void SegmentNode::handle(NodeId from, const MoveFollower& body) {
    if (find_leader(body.key) == nullptr) return;
    Reign& reign = reigns_.at(body.key.topic);
    if (reign.stopped_at != 0 || reign.is_handed_over) return;
    reign.move = {body.from, body.to};
    handle(from, HandOver{body.key, options_.id});
}

std::optional<NextSegment> SegmentNode::place_next(const Reign& reign, const Topic& topic) {
    // A hand-over is how an operator gets a broker out of a partition, and draining is how a broker
    // stops getting new replicas, unless it merely restarts.
    const bool keeps_absent =
        !reign.is_handed_over && absent_.is_worth_waiting(topic.last()) &&
        std::ranges::none_of(topic.last().replicas, [&](const ReplicaId& replica) {
            const Node* node = state_.node(replica.node);
            const bool restarts = is_restarting_ && replica.node == options_.id;
            return node != nullptr && node->state == NodeState::kDraining && !restarts;
        });
    const bool is_full =
        reign.leader->full() || reign.leader->end().length >= topic.last().max_records;
    const SegmentEnd end = is_full ? SegmentEnd::kFull : SegmentEnd::kLeaderLeaves;
    PlacementRequest request{.config = topic.config,
                             .previous = &topic.last(),
                             .leader = reign.successor,
                             .wall_ms = wall_ms_,
                             .loads = &loads_.at(ticks_, state_.data()),
                             .keeps_absent = keeps_absent,
                             .move = reign.move,
                             .wanted = reign.wanted,
                             .end = end,
                             .conditions = conditions_};
    // A rotation of the leader would end the locks of share groups, which then repeat their work.
    if (is_full && request.leader == kNobody && !is_pinned(topic.config) &&
        has_share_groups(state_.data(), topic.id))
        request.leader = options_.id;
    std::optional<NextSegment> next = place_segment(state_.data(), request);
    // A follower that lacks committed records may be hung, and would never learn that it leads.
    const ReplicaId* const chosen = next ? topic.last().replica(next->leader.node) : nullptr;
    const auto is_fit = [&](const ReplicaId& replica) { return is_fit_to_lead(reign, replica); };
    // The target of a hand-over was checked on arrival.  Overriding it would only repeat the
    // request.
    const bool is_requested =
        chosen != nullptr &&
        (chosen->node == options_.id ? !is_worth_rollover(reign, topic.last(), options_.id)
                                     : reign.is_handed_over && chosen->node == reign.successor);
    if (chosen != nullptr && !is_requested && !is_fit(*chosen) &&
        !mutant_on(Mutant::kSickCountsAsHealthy)) {
        const auto fit = std::ranges::find_if(topic.last().replicas, is_fit);
        if (fit != topic.last().replicas.end()) request.leader = fit->node;
        next = place_segment(state_.data(), request);
    }
    return loads_.count(std::move(next));
}

bool SegmentNode::lacks_space_for_seal(const SegmentLeader& leader, const Topic& partition) const {
    const Mark end = leader.end();
    if (!disks().is_any_full() || end.length == 0) return false;
    bool has_full_follower = false;
    std::uint32_t usable = 0;
    for (const auto& [id, node] : state_.data().nodes) {
        const ReplicaId* const replica = partition.last().replica(id);
        if (replica == nullptr) {
            if (node.state == NodeState::kLive && !disks().has_full_disk(id)) ++usable;
            continue;
        }
        if (!is_live_copy(state_.data(), *replica)) continue;
        if (id == options_.id) {
            ++usable;
        } else if (disks().is_full(id, partition.id)) {
            const std::uint64_t lag_bytes =
                (end.length - leader.durable_length(replica->disk)) * (end.bytes / end.length);
            if (lag_bytes <= options_.full_disk_copy_bytes / reigns_.size())
                ++usable;
            else
                has_full_follower = true;
        } else if (leader.replica_trouble(id) != ReplicaTrouble::kStalled) {
            ++usable;
        }
    }
    return has_full_follower && usable < partition.last().ack_quorum;
}

void SegmentNode::propose_rollover(const Reign& reign, const Topic& topic) {
    const SegmentLeader& leader = *reign.leader;
    // A copy whose node went for good since it answered would have the command refused for ever.
    std::vector<ReplicaId> holders = leader.holders();
    std::erase_if(holders, [&](const ReplicaId& id) { return !is_live_copy(state_.data(), id); });
    if (leader.drained() && holders.size() >= topic.last().ack_quorum) {
        const auto next = place_next(reign, topic);
        if (next) {
            out_.proposals.emplace_back(
                SealAndOpen{reign.key, leader.epoch(), leader.content(), holders, *next});
        }
        return;
    }
    // An open segment stays readable, whereas a seal that cannot finish leaves no leader.
    if (!leader.fenced() && !topic.is_companion() && lacks_space_for_seal(leader, topic)) return;
    // It was fenced, too few replicas are left to commit what is in flight, or too few of those
    // that did are left: others must be found, or made.
    const bool no_end =
        ticks_ - std::max(reign.stopped_at, reign.link_delay_at) >= options_.drain_ticks;
    if (no_end || lacks_quorum(state_.data(), topic.last()) || leader.has_too_many_failed())
        out_.proposals.emplace_back(BeginSeal{reign.key, leader.epoch()});
}

}  // namespace walrus::cluster
