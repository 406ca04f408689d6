#include "walrus/cluster/segments/controller.h"

#include <algorithm>
#include <utility>

#include "walrus/cluster/metadata/placement.h"
#include "walrus/cluster/segments/balance.h"

namespace walrus::cluster {
namespace {

SegmentKey last_key(const Topic& topic) {
    return {topic.id, topic.last().number};
}

}  // namespace

Controller::Controller(const ControllerOptions& options, NodeId self, const ClusterState& state)
    : options_(options),
      self_(self),
      state_(state),
      repairs_({.propose_ticks = options.propose_ticks, .monitor_ticks = options.monitor_ticks},
               self, state),
      lost_ends_(options.loss_ticks) {}

void Controller::set_active(bool active, Output& out) {
    if (active == active_) return;
    active_ = active;
    active_since_ = state_.applied_index();
    seals_.clear();
    repairs_.reset(ticks_);
    seen_.clear();
    if (!active) return;
    // Who was heard as a follower counts, so that a node that died together with the former
    // controller is not waited for twice; but nobody is taken for dead for what was missed before.
    const std::uint64_t grace = std::min(options_.grace_ticks, options_.suspect_ticks);
    const std::uint64_t silence = options_.suspect_ticks - grace;
    for (const auto& [id, node] : state_.data().nodes) {
        Heard& heard = heard_.try_emplace(id, Heard{node.boot, ticks_}).first->second;
        if (ticks_ - heard.tick > silence) heard.tick = ticks_ - silence;
        // It hears nothing of itself, and its run may have been registered since the last reign.
        if (id == self_) heard = {node.boot, ticks_};
    }
    watch(out);
}

void Controller::heard(NodeId node, const NodeHeartbeat& heartbeat) {
    heard_[node] = {heartbeat.boot, ticks_};
}

void Controller::lost(NodeId node, Output& out) {
    const auto found = heard_.find(node);
    if (found == heard_.end()) return;
    found->second.lost = true;
    if (active_ && nodes_changed()) watch(out);
}

void Controller::update_nodes(Output& out) {
    if (active_ && nodes_changed()) watch(out);
}

bool Controller::silent(NodeId node) const {
    if (node == self_) return false;
    const auto found = heard_.find(node);
    return found == heard_.end() || found->second.lost ||
           ticks_ - found->second.tick >= options_.suspect_ticks;
}

// Writes are rejected on this evidence, so a short pause must not count.
bool Controller::is_unreachable(NodeId node) const {
    constexpr std::uint64_t kSuspectPeriods = 4;
    if (node == self_) return false;
    const auto found = heard_.find(node);
    const Heard last = found == heard_.end() ? Heard() : found->second;
    return last.lost || ticks_ - last.tick >= kSuspectPeriods * options_.suspect_ticks;
}

bool Controller::nodes_changed() {
    std::map<NodeId, Seen> now;
    for (const auto& [id, node] : state_.data().nodes) {
        const auto heard = heard_.find(id);
        now[id] = {silent(id), heard == heard_.end() ? 0 : heard->second.boot, node.version};
    }
    const bool has_news = std::exchange(seen_, now) != now;
    if (has_news) seen_tick_ = ticks_;
    return has_news;
}

void Controller::watch(Output& out) {
    const std::size_t proposed = out.proposals.size();
    watch_nodes(out);
    const bool is_calm = watch_segments(out) && out.proposals.size() == proposed;
    calm_at_ = is_calm ? std::optional(state_.applied_index()) : std::nullopt;
}

void Controller::tick(std::uint64_t wall_ms, Output& out) {
    ++ticks_;
    wall_ms_ = wall_ms;
    if (!active_) return;
    for (auto& [key, running] : seals_) running.coordinator.tick(out);
    // At once when there is news, and now and then because proposals get lost.
    if (nodes_changed() || (due(options_.propose_ticks) && calm_at_ != state_.applied_index()))
        watch(out);
    repairs_.tick(ticks_, wall_ms, out);
    if (due(options_.monitor_ticks)) balance(out);
}

// A few at a time: each move is a short pause for the topic's clients.
void Controller::balance(Output& out) const {
    if (ticks_ - seen_tick_ < options_.balance_ticks) return;
    for (const LeaderMove& move : plan_balance(state_.data(), options_.balance_moves))
        out.messages.push_back({self_, move.from, HandOver{move.key, move.to}});
}

void Controller::watch_nodes(Output& out) {
    for (const auto& [id, node] : state_.data().nodes) {
        // A node that registers is heard of from then on.
        heard_.try_emplace(id, Heard{node.boot, ticks_});
        const bool gone = silent(id);
        if (gone && node.serves()) {
            out.proposals.emplace_back(SetNodeState{id, NodeState::kDown, node.version});
        }
        const bool same_run = heard_[id].boot == node.boot;
        if (!gone && same_run && node.state == NodeState::kDown) {
            out.proposals.emplace_back(SetNodeState{id, NodeState::kLive, node.version});
        }
    }
}

bool Controller::watch_segments(Output& out) {
    bool are_open = true;
    for (const auto& [id, topic] : state_.data().topics) {
        are_open = are_open && topic.last().state == SegmentState::kOpen;
        switch (topic.last().state) {
            case SegmentState::kOpen: watch_open(topic, out); break;
            case SegmentState::kSealing: run_seal(topic, out); break;
            case SegmentState::kSealed: {
                const auto next = place_next(topic);
                if (next) out.proposals.emplace_back(OpenSegment{id, topic.last().number, *next});
                break;
            }
        }
    }
    return are_open;
}

std::optional<NextSegment> Controller::place_next(const Topic& topic) {
    return loads_.count(place_segment(state_.data(), {.config = topic.config,
                                                      .previous = &topic.last(),
                                                      .wall_ms = wall_ms_,
                                                      .loads = &loads_.at(ticks_, state_.data())}));
}

// A leader that is dead, or came back as another incarnation, has left its segment.
void Controller::watch_open(const Topic& topic, Output& out) const {
    const Segment& segment = topic.last();
    const Node* leader = state_.node(segment.leader.node);
    const bool gone = leader == nullptr || leader->boot != segment.leader.boot ||
                      !leader->serves() || silent(leader->id);
    if (gone) out.proposals.emplace_back(BeginSeal{last_key(topic), segment.epoch});
}

// One member of several cannot commit a seal alone, so another lives, whatever the metadata says of
// it.  Were it not waited for, it would drop its copy, and the segment would be on one disk.
std::size_t Controller::serving() const {
    std::size_t members = 0;
    std::size_t serving = 0;
    for (const auto& [id, node] : state_.data().nodes) {
        if (node.state != NodeState::kRemoved) ++members;
        if (node.serves()) ++serving;
    }
    return std::max(serving, std::min<std::size_t>(members, 2));
}

void Controller::start_seal(const Topic& topic, Output& out) {
    const Segment& segment = topic.last();
    CoordinatorOptions options = options_.coordinator;
    const auto members = std::ranges::count_if(
        segment.replicas, [&](const ReplicaId& copy) { return is_live_copy(state_.data(), copy); });
    // Too few members are left: nobody needs to be waited for.
    if (static_cast<std::size_t>(members) < segment.ack_quorum) options.patience_ticks = 0;
    SealCoordinator coordinator(options, self_, topic.id, segment);
    std::vector<ReplicaId> spares;
    for (const auto& [id, node] : state_.data().nodes) {
        if (node.state == NodeState::kLive && !segment.has_replica(id)) {
            spares.push_back({id, node.disk});
        }
    }
    coordinator.set_spares(std::move(spares));
    coordinator.set_serving(serving());
    coordinator.start(out);
    seals_.insert_or_assign(last_key(topic), Running{std::move(coordinator), ticks_});
}

void Controller::update(TopicId id, Output& out) {
    if (!active_) return;
    const Topic* topic = state_.topic(id);
    std::erase_if(seals_, [&](const auto& entry) {
        const Segment* segment = state_.segment(entry.first);
        return entry.first.topic == id &&
               (segment == nullptr || segment->state != SegmentState::kSealing ||
                segment->epoch != entry.second.coordinator.epoch());
    });
    if (topic == nullptr) return;
    repairs_.update(*topic, out);
    if (topic->last().state != SegmentState::kSealing) return;
    const bool ours = topic->last().epoch.value > active_since_;
    if (ours && !seals_.contains(last_key(*topic))) start_seal(*topic, out);
}

void Controller::run_seal(const Topic& topic, Output& out) {
    const auto found = seals_.find(last_key(topic));
    const BeginSeal again{last_key(topic), topic.last().epoch};
    if (found == seals_.end()) {
        out.proposals.emplace_back(again);
        return;
    }
    SealCoordinator& coordinator = found->second.coordinator;
    // What was enough while other nodes were down is refused since those are back.
    coordinator.set_serving(serving());
    // Also when something was found: a holder may have gone.
    const bool no_end = ticks_ - found->second.since >= options_.restart_ticks;
    if (auto unclean = lost_ends_.settle(topic.last(), coordinator, ticks_)) {
        unclean->wall_ms = wall_ms_;
        out.proposals.emplace_back(*std::move(unclean));
    } else if (coordinator.superseded() || no_end) {
        out.proposals.emplace_back(again);
    } else if (const auto content = coordinator.found()) {
        propose_seal(topic, *content, out);
    }
}

void Controller::propose_seal(const Topic& topic, const SealCoordinator::Found& found,
                              Output& out) {
    out.proposals.emplace_back(Seal{
        .key = last_key(topic),
        .expect_epoch = topic.last().epoch,
        .content = found.content,
        .holders = found.holders,
        .next = place_next(topic),
        .wall_ms = wall_ms_,
    });
}

template <class Reply>
void Controller::pass_on(NodeId from, const Reply& reply, Output& out) {
    const auto running = seals_.find(reply.key);
    if (running == seals_.end()) return;
    SealCoordinator& coordinator = running->second.coordinator;
    coordinator.set_serving(serving());
    const bool knew = coordinator.found().has_value();
    coordinator.on(from, reply, out);
    const Topic* topic = state_.topic(reply.key.topic);
    if (knew || topic == nullptr || last_key(*topic) != reply.key) return;
    // Clients wait for it.
    if (const auto found = coordinator.found()) propose_seal(*topic, *found, out);
}

void Controller::on(NodeId from, const FenceReply& reply, Output& out) {
    if (reply.status != FenceStatus::kLacksEnd) return pass_on(from, reply, out);
    const Segment* segment = active_ ? state_.segment(reply.key) : nullptr;
    if (segment == nullptr || segment->state != SegmentState::kSealed) return;
    if (auto unclean = lost_ends_.settle(state_.data(), *segment, from, reply, ticks_))
        out.proposals.emplace_back(*std::move(unclean));
}

void Controller::on(NodeId from, const AppendReply& reply, Output& out) {
    pass_on(from, reply, out);
}

void Controller::on(NodeId from, const ReadReply& reply, Output& out) {
    pass_on(from, reply, out);
}

const SealCoordinator* Controller::coordinator(const SegmentKey& key) const {
    const auto found = seals_.find(key);
    return found == seals_.end() ? nullptr : &found->second.coordinator;
}

std::map<SegmentKey, SealCoordinator::Found> Controller::stuck() const {
    std::map<SegmentKey, SealCoordinator::Found> stuck;
    for (const auto& [key, running] : seals_) {
        const bool waits = ticks_ - running.since >= options_.suspect_ticks;
        if (!waits || running.coordinator.found()) continue;
        stuck.emplace(key, running.coordinator.salvage().value_or(SealCoordinator::Found{}));
    }
    return stuck;
}

}  // namespace walrus::cluster
