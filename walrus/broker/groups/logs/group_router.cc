#include "walrus/broker/groups/logs/group_router.h"

#include <algorithm>
#include <utility>

#include "walrus/broker/coordinator/coordinator_runtime.h"
#include "walrus/broker/groups/logs/group_mover.h"
#include "walrus/broker/groups/logs/log_offsets.h"
#include "walrus/broker/groups/logs/offset_scan.h"
#include "walrus/cluster/segments/health/cluster_health.h"

namespace walrus::broker {

struct GroupRouter::Wait {
    Needs needs;
    std::function<void(bool)> done;  // It is empty once it has been called.
    std::uint64_t began_ms = 0;
    enum class Barrier : std::uint8_t {
        kNotAsked,
        kRunning,
        kPassed,
        kFailed
    } barrier = Barrier::kNotAsked;
    bool sees_other_coordinator = false;
    net::TimerId timer = 0;
};

bool GroupRouter::has_logs() const {
    return core_.has_group_logs;
}

BrokerId GroupRouter::coordinator_of(std::string_view group) const {
    if (core_.is_closed) return -1;
    const cluster::NodeId node =
        has_logs() ? core_.coordinators->find_leader(cluster::coordinator_log_number(group))
                   : core_.member->controller();
    return node == cluster::kNobody ? -1 : static_cast<BrokerId>(node);
}

bool GroupRouter::is_settled(std::string_view group) const {
    if (core_.is_closed || group.empty()) return true;
    if (!has_logs()) return !core_.group_mover->is_handover_imminent();
    return core_.log_offsets->coordinates(group).has_value();
}

void GroupRouter::await(Needs needs, std::function<void(bool)> done) {
    check(std::make_shared<Wait>(Wait{std::move(needs), std::move(done), core_.loop.now_ms()}), 1);
}

bool GroupRouter::is_met(Wait& wait, const std::string& group) {
    if (!has_logs()) return is_settled(group);
    const BrokerId coordinator = coordinator_of(group);
    // A wait would also delay the connection's requests for other groups.
    if (coordinator < 0)
        return core_.coordinators->is_offline(cluster::coordinator_log_number(group));
    if (wait.needs.is_any_broker_enough) return true;
    if (std::cmp_equal(coordinator, core_.self())) {
        core_.group_mover->prefer(group);
        return is_settled(group);
    }
    wait.sees_other_coordinator = true;
    return wait.barrier == Wait::Barrier::kPassed || wait.barrier == Wait::Barrier::kFailed;
}

void GroupRouter::check(const std::shared_ptr<Wait>& wait, std::uint64_t pause_ms) {
    static constexpr std::uint64_t kLongestPauseMs = 16;
    static constexpr std::uint64_t kHeartbeatsMs = 300;
    using enum Wait::Barrier;
    if (!wait->done) return;
    core_.loop.cancel(std::exchange(wait->timer, 0));
    const Needs& needs = wait->needs;
    // The metadata that a barrier brings can unsettle a group again.
    std::size_t unmet = 0;
    for (const std::string& group : needs.groups)
        if (!core_.is_closed && !is_met(*wait, group)) ++unmet;
    // Without a controller, the heartbeats that have arrived since the request replace the barrier.
    const bool has_heartbeats = core_.loop.now_ms() >= wait->began_ms + kHeartbeatsMs;
    if (wait->barrier != kNotAsked && has_heartbeats && !core_.is_closed &&
        core_.cluster_member->health().has_newest_metadata())
        wait->barrier = kPassed;
    const bool awaits_barrier = needs.needs_current_metadata && wait->barrier != kPassed &&
                                (wait->barrier != kFailed || !has_heartbeats);
    if (core_.is_closed || core_.loop.now_ms() >= needs.deadline_ms ||
        (unmet == 0 && !awaits_barrier))
        return std::exchange(wait->done, {})(wait->barrier == kPassed);
    const std::weak_ptr alive(core_.alive);
    wait->timer = core_.loop.after_ms(pause_ms, [this, alive, wait, pause_ms] {
        wait->timer = 0;
        if (!alive.expired()) check(wait, std::min(pause_ms + 1, kLongestPauseMs));
    });
    // The barrier comes last, so that the metadata is still current when the request is executed.
    if (wait->barrier != kNotAsked || (unmet > 0 && !wait->sees_other_coordinator)) return;
    wait->barrier = kRunning;
    core_.member->read_barrier([this, alive, wait](const Status& status) {
        if (wait->barrier != kPassed) wait->barrier = status ? kPassed : kFailed;
        if (!alive.expired()) check(wait, 1);
    });
}

std::shared_ptr<OffsetScan> GroupRouter::scan(std::optional<std::string> only_group) const {
    return std::make_shared<OffsetScan>(core_, std::move(only_group));
}

}  // namespace walrus::broker
