#include "walrus/cluster/segments/health/cluster_health.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "walrus/cluster/metadata/mutants.h"

namespace walrus::cluster {
namespace {

// A healthy disk can need most of a second, however short the session timeout is.
constexpr std::uint32_t kMinSymptomTicks = 20;
// A shorter silence is normal, and is left out of heartbeats.
constexpr std::uint64_t kReportedSilenceTicks = 4;
// A sick broker must be free of symptoms for these times before it gets replicas and leaders.  Each
// relapse doubles the first time.
constexpr std::uint64_t kProbationTicks = 100;
constexpr std::uint64_t kLeaderProbationTicks = 600;
// A disk that fails only under load looks healthy while it is idle, and each new attempt costs its
// partitions two segments.
constexpr std::uint64_t kRelapsedLeaderProbationTicks = 12'000;
constexpr std::uint32_t kMaxRelapses = 2;
constexpr std::uint64_t kRelapseMemoryTicks = 24'000;
// A broker that returns from a pause is marked live within this time, and keeps its clients.
constexpr std::uint64_t kFenceTicks = 10;
// A disk that completes nothing for so long counts as hung, not as slow.
constexpr std::uint64_t kHungTicks = 160;
constexpr std::uint32_t kMaxHangDoublings = 3;

// Estimates how many brokers must be left out so that no blocked link remains.  Each step keeps the
// broker with the fewest blocked links, and leaves out the other ends of those links.
std::size_t brokers_to_leave_out(std::map<NodeId, std::set<NodeId>> cut_off) {
    std::size_t count = 0;
    while (!cut_off.empty()) {
        const auto kept = cut_off.extract(std::ranges::min_element(
            cut_off, {}, [](const auto& entry) { return entry.second.size(); }));
        for (const NodeId other : kept.mapped()) {
            count += cut_off.erase(other);
            for (auto& [id, links] : cut_off) links.erase(other);
        }
    }
    return count;
}

}  // namespace

ClusterHealth::ClusterHealth(NodeId self, const ClusterState& state, std::uint32_t session_ticks)
    : self_(self), state_(state), timeout_(std::max(session_ticks, kMinSymptomTicks)) {
    brokers_[self];
}

// --- inputs ---

void ClusterHealth::on(NodeId from, HealthHeartbeat heartbeat) {
    Broker& broker = brokers_[from];
    if (broker.boot != heartbeat.boot) broker = {.boot = heartbeat.boot};
    // After a pause, this broker reads complaints about a time in which it, and perhaps others,
    // sent nothing.  They show no blocked link, so a complaint may grow only as its own ticks pass.
    for (auto& [id, silence] : heartbeat.silent_ticks) {
        const std::uint64_t before =
            std::max(broker.report.silent_ticks[id], kReportedSilenceTicks);
        silence = std::min(silence, before + 2 * (ticks_ - broker.heard_at));
    }
    broker.report = std::move(heartbeat);
    broker.heard_at = ticks_;
    broker.is_lost = false;
}

void ClusterHealth::on_lost(NodeId node) {
    if (node == self_ || state_.node(node) == nullptr) return;
    brokers_.try_emplace(node, Broker{.heard_at = ticks_}).first->second.is_lost = true;
}

void ClusterHealth::mark_needed(NodeId node) {
    if (is_excluded(node)) brokers_.at(node).is_needed = true;
}

void ClusterHealth::withhold_leaders(NodeId node) {
    const auto found = brokers_.find(node);
    if (found == brokers_.end()) return;
    Broker& broker = found->second;
    const std::uint64_t healthy_ticks = ticks_ - broker.withheld_at.value_or(ticks_);
    if (healthy_ticks >= kRelapseMemoryTicks)
        broker.relapses = 0;
    else if (healthy_ticks >= kProbationTicks)
        broker.relapses = std::min(broker.relapses + 1, kMaxRelapses);
    broker.withheld_at = ticks_;
}

void ClusterHealth::tick(bool is_controller) {
    members_ = 0;
    for (const auto& [id, node] : state_.data().nodes) {
        if (node.state != NodeState::kRemoved) {
            brokers_.try_emplace(id, Broker{.heard_at = ticks_});
            if (voters_.empty() || std::ranges::count(voters_, id) > 0 || !is_dead(id)) ++members_;
        } else if (id != self_) {
            brokers_.erase(id);
            disks_.erase(id);
        }
    }
    brokers_.at(self_).heard_at = ++ticks_;
    if (mutant_on(Mutant::kSickCountsAsHealthy)) return;
    observe_self(is_controller);
    for (auto& [id, broker] : brokers_) {
        const bool is_running = !broker.is_lost && shortest_silence(id) < timeout_ / 2;
        broker.running_ticks = is_running ? broker.running_ticks + 1 : 0;
        if (ticks_ % timeout_ == 0) broker.peak_stalls = {0, broker.peak_stalls[0]};
        broker.peak_stalls[0] = std::max(broker.peak_stalls[0], broker.report.disk.stalled_ticks);
    }
    check_links();
    for (auto& [id, broker] : brokers_) check_progress(id, broker);
    choose_excluded();
}

// --- diagnosis ---

void ClusterHealth::observe_self(bool is_controller) {
    HealthHeartbeat report{
        .applied_index = state_.applied_index(), .is_controller = is_controller, .disk = disk_};
    for (const auto& [id, node] : state_.data().nodes)
        if (node.state == NodeState::kDown) report.down.push_back(id);
    const HealthHeartbeat* newest = &report;
    bool hears_any = false;
    for (auto& [id, broker] : brokers_) {
        if (id == self_) continue;
        if (is_controller) broker.report.is_controller = false;  // Its report may be old.
        if (silent_ticks(id) >= kReportedSilenceTicks) report.silent_ticks[id] = silent_ticks(id);
        if (!broker.boot || broker.is_lost || silent_ticks(id) >= timeout_) continue;
        hears_any = true;
        if (broker.report.applied_index > newest->applied_index) newest = &broker.report;
    }
    down_ticks_ = hears_any && std::ranges::count(newest->down, self_) > 0 ? down_ticks_ + 1 : 0;
    report.stuck_ticks =
        metadata_stall_.tick(newest != &report, report.applied_index + snapshot_steps_);
    brokers_.at(self_).report = std::move(report);
}

bool ClusterHealth::is_fresh(const Broker& broker) const {
    return broker.report.applied_index > 0 && !broker.is_lost &&
           ticks_ - broker.heard_at < timeout_ / 2;
}

NodeId ClusterHealth::heard_controller() const {
    for (const auto& [id, broker] : brokers_)
        if (id != self_ && broker.report.is_controller && is_fresh(broker)) return id;
    return kNobody;
}

std::uint64_t ClusterHealth::shortest_silence(NodeId node) const {
    std::uint64_t shortest = silent_ticks(node);
    if (shortest < kReportedSilenceTicks) return shortest;
    for (const auto& [id, witness] : brokers_) {
        if (id == node || !is_fresh(witness)) continue;
        const auto found = witness.report.silent_ticks.find(node);
        const std::uint64_t silence =
            found == witness.report.silent_ticks.end() ? 0 : found->second;
        shortest = std::min(shortest, silence + silent_ticks(id));
    }
    return shortest;
}

bool ClusterHealth::is_dead(NodeId node) const {
    return is_lost(node) || shortest_silence(node) >= timeout_;
}

// A disk that needs longer than `timeout_` shows peaks from `timeout_` up to its real latency.  The
// factor of four therefore counts only against disks that are clearly faster than that.
bool ClusterHealth::is_outlier(std::uint64_t stalled_ticks) const {
    const std::uint64_t fast_ticks =
        std::max(std::min(stalled_ticks / 4, 2 * timeout_ / 3), stalled_ticks / 40);
    const auto fast = std::ranges::count_if(brokers_, [&](const auto& entry) {
        return is_fresh(entry.second) && std::ranges::max(entry.second.peak_stalls) <= fast_ticks;
    });
    return 2 * static_cast<std::size_t>(fast) > members_;
}

void ClusterHealth::check_progress(NodeId id, Broker& broker) {
    const std::uint32_t peak = std::ranges::max(broker.peak_stalls);
    const bool is_slow = is_fresh(broker) && peak >= timeout_ / 3 && is_outlier(peak);
    broker.slow_ticks = is_slow ? broker.slow_ticks + 1 : 0;
    if (is_fresh(broker)) {
        const std::uint64_t stalled = broker.report.disk.stalled_ticks;
        // Applying an entry can wait for two writes.
        const std::uint64_t stuck = broker.report.stuck_ticks / 2;
        // A sick disk has little to write, so it must be well within the limit to recover.
        const bool was_stalled =
            broker.sickness && broker.sickness->symptom == Symptom::kStalledDisk;
        // A needed broker with a slow disk would otherwise be marked down during every write.
        broker.has_written = broker.is_needed && (broker.has_written || stalled < timeout_);
        const std::uint64_t hung_ticks = std::max(timeout_, kHungTicks << broker.hangs);
        const std::uint64_t limit = broker.has_written ? hung_ticks : timeout_;
        // Being marked down interrupts the seals that need this broker, so the limit backs off.
        if (broker.has_written && is_excluded(id) && std::max(stalled, stuck) < timeout_)
            broker.hangs = std::min(broker.hangs + 1, kMaxHangDoublings);
        if (stalled >= (was_stalled ? timeout_ / 6 : timeout_) && is_outlier(stalled))
            diagnose(id, {Symptom::kStalledDisk}, stalled >= limit);
        else if (stuck >= timeout_ && is_outlier(stuck))
            diagnose(id, broker.sickness.value_or(Sickness{Symptom::kStuckMetadata}),
                     stuck >= limit);
    }
    if (ticks_ - broker.symptom_at < kProbationTicks << broker.relapses) return;
    broker.sickness.reset();
    broker.is_needed = false;
    broker.hangs = 0;
}

void ClusterHealth::check_links() {
    std::set<NodeId> blamed;
    while (blame_one_link(blamed)) {
    }
}

bool ClusterHealth::blame_one_link(std::set<NodeId>& blamed) {
    // Links that are about to time out count too, because one fault rarely shows in a single tick.
    std::map<NodeId, std::set<NodeId>> cut_off;
    std::map<NodeId, Sickness> suspects;
    for (const auto& [to, receiver] : brokers_) {
        if (!is_fresh(receiver) || blamed.contains(to)) continue;
        for (const auto& [from, silence] : receiver.report.silent_ticks) {
            const Broker* const sender = find(from);
            if (sender == nullptr || blamed.contains(from)) continue;
            const std::uint64_t blocked =
                std::min({silence, sender->running_ticks, receiver.running_ticks});
            if (blocked < timeout_ / 2) continue;
            cut_off[from].insert(to);
            cut_off[to].insert(from);
            if (blocked < timeout_) continue;
            suspects[to] = {Symptom::kBlockedLink, from, to};
            suspects.try_emplace(from, suspects[to]);
        }
    }
    if (suspects.empty()) return false;
    // Without a fully connected majority, as in a ring, the blame would move around for ever.  The
    // controller then keeps its role, and works with the brokers that it hears.
    const auto running = static_cast<std::size_t>(std::ranges::count_if(
        brokers_, [](const auto& entry) { return entry.second.running_ticks > 0; }));
    if (2 * (running - blamed.size() - brokers_to_leave_out(cut_off)) <= members_) return false;
    // Either end of a single link will do, so the choice avoids a failover and an election.
    const auto is_controller = [&](NodeId id) { return brokers_.at(id).report.is_controller; };
    const auto worst = std::ranges::max_element(suspects, {}, [&](const auto& suspect) {
        const NodeId id = suspect.first;
        const Node* const node = state_.node(id);
        return std::tuple(cut_off[id].size(), node == nullptr || !node->serves(),
                          !is_controller(id), suspect.second.to == id, id);
    });
    const NodeId id = worst->first;
    diagnose(id, worst->second,
             is_controller(id) || std::ranges::any_of(cut_off[id], is_controller));
    blamed.insert(id);
    return true;
}

void ClusterHealth::diagnose(NodeId id, const Sickness& sickness, bool is_unusable) {
    Broker& broker = brokers_.at(id);
    broker.sickness = sickness;
    broker.symptom_at = ticks_;
    if (is_unusable) broker.unusable_at = ticks_;
    withhold_leaders(id);
}

void ClusterHealth::choose_excluded() {
    excluded_.clear();
    std::size_t running = 0;
    for (const auto& [id, broker] : brokers_) {
        if (state_.node(id) == nullptr || is_dead(id)) continue;
        ++running;
        if (broker.sickness && (!broker.is_needed || broker.unusable_at == ticks_))
            excluded_.push_back(id);
    }
    std::ranges::sort(excluded_, {}, [&](NodeId id) {
        return std::pair(ticks_ - brokers_.at(id).unusable_at, id);
    });
    while (!excluded_.empty() && 2 * (running - excluded_.size()) <= members_) excluded_.pop_back();
}

// --- results ---

const ClusterHealth::Broker* ClusterHealth::find(NodeId node) const {
    const auto found = brokers_.find(node);
    return found == brokers_.end() ? nullptr : &found->second;
}

std::uint64_t ClusterHealth::silent_ticks(NodeId node) const {
    if (const Broker* const broker = find(node)) return ticks_ - broker->heard_at;
    const Node* const known = state_.node(node);
    return known != nullptr && known->state != NodeState::kRemoved ? 0 : ticks_;
}

bool ClusterHealth::is_lost(NodeId node) const {
    const Broker* const broker = find(node);
    return broker != nullptr && broker->is_lost;
}

std::optional<BootId> ClusterHealth::heard_boot(NodeId node) const {
    const Broker* const broker = find(node);
    return broker != nullptr ? broker->boot : std::nullopt;
}

bool ClusterHealth::doubts_itself() const {
    if (!is_fresh(brokers_.at(self_))) return false;  // The cluster version has no health reports.
    const auto heard = std::ranges::count_if(
        brokers_, [&](const auto& entry) { return ticks_ - entry.second.heard_at < timeout_ / 3; });
    return is_excluded(self_) || 2 * static_cast<std::size_t>(heard) <= members_;
}

std::map<NodeId, Sickness> ClusterHealth::sick() const {
    std::map<NodeId, Sickness> found;
    for (const auto& [id, broker] : brokers_) {
        if (broker.sickness)
            found.emplace(id, *broker.sickness);
        else if (is_fresh(broker) &&
                 broker.report.disk.stalled_ticks >= std::max(timeout_, kHungTicks))
            found.emplace(id, Sickness{Symptom::kHungDisk});
    }
    return found;
}

bool ClusterHealth::is_excluded(NodeId node) const {
    return std::ranges::count(excluded_, node) > 0;
}

std::vector<NodeId> ClusterHealth::unfit_controllers() const {
    std::vector<NodeId> unfit = excluded_;
    // One slow write is remembered for up to three periods, and must not cause an election.
    for (const auto& [id, broker] : brokers_)
        if (broker.slow_ticks >= 4 * timeout_ && !is_excluded(id)) unfit.push_back(id);
    return unfit;
}

bool ClusterHealth::may_lead(NodeId node) const {
    const Broker* const broker = find(node);
    if (broker == nullptr) return true;
    if (broker->report.disk.is_full) return false;
    const std::uint64_t probation =
        broker->relapses == 0 ? kLeaderProbationTicks : kRelapsedLeaderProbationTicks;
    return !broker->withheld_at || ticks_ - *broker->withheld_at >= probation;
}

bool ClusterHealth::has_applied(NodeId node, Index index) const {
    const Broker* const broker = find(node);
    const Index applied = broker == nullptr ? 0 : broker->report.applied_index;
    return applied == 0 || applied >= index;  // It is 0 before the first heartbeat.
}

bool ClusterHealth::has_newest_metadata() const {
    std::size_t heard = 0;
    for (const auto& [id, broker] : brokers_) {
        if (broker.report.applied_index > state_.applied_index()) return false;
        if (is_fresh(broker) && silent_ticks(id) <= kReportedSilenceTicks) ++heard;
    }
    return 2 * heard > members_;
}

BrokerConditions ClusterHealth::conditions() const {
    BrokerConditions conditions{.disks = disks_};
    for (const auto& [id, broker] : brokers_) {
        if (broker.report.disk.is_full) conditions.full.push_back(id);
        if (broker.sickness) conditions.sick.push_back(id);
        if (!may_lead(id)) conditions.on_probation.push_back(id);
    }
    return conditions;
}

std::uint32_t ClusterHealth::longest_stall_ticks() const {
    std::uint32_t longest = 0;
    for (const auto& [id, broker] : brokers_)
        if (is_fresh(broker) && !is_excluded(id))
            longest = std::max(longest, std::ranges::max(broker.peak_stalls));
    return longest;
}

HealthHeartbeat ClusterHealth::heartbeat() const {
    return brokers_.at(self_).report;
}

bool ClusterHealth::is_heartbeat_due(NodeId to, std::uint64_t round) const {
    constexpr std::uint64_t kHeartbeatsPerTick = 4;
    const std::uint64_t interval = std::clamp<std::uint64_t>(
        (brokers_.size() + kHeartbeatsPerTick - 2) / kHeartbeatsPerTick, 1, kReportedSilenceTicks);
    const Broker* const receiver = find(to);
    // A broker that is not heard may be starting, or may be the new controller.
    return (round + to) % interval == 0 || brokers_.at(self_).report.is_controller ||
           receiver == nullptr || receiver->report.is_controller || !is_fresh(*receiver);
}

bool ClusterHealth::is_fenced() const {
    return down_ticks_ >= (is_excluded(self_) ? 1 : kFenceTicks);
}

bool ClusterHealth::wants_disk_probes() const {
    return members_ > 2 && std::ranges::any_of(brokers_, [&](const auto& entry) {
               const Broker& broker = entry.second;
               return is_fresh(broker) &&
                      (std::ranges::max(broker.peak_stalls) >= timeout_ / 3 ||
                       (broker.sickness && broker.sickness->symptom == Symptom::kStalledDisk));
           });
}

}  // namespace walrus::cluster
