#include "harness/resilience/explore/fault_schedule.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

namespace walrus::harness {
namespace {

// A lasting cap leaves this much for heartbeats, metadata and acknowledgements.
constexpr std::uint64_t kControlBytesPerS = 250'000;

// Returns true for faults that end the node's process.
bool stops_node(FaultKind kind) {
    return kind == FaultKind::kKill || kind == FaultKind::kTerm || kind == FaultKind::kPowerLoss ||
           kind == FaultKind::kRestartStorm;
}

}  // namespace

std::vector<FaultKind> survivable_faults(Durability durability, std::uint32_t nodes) {
    using enum FaultKind;
    std::vector<FaultKind> kinds = {kPause, kCutClients, kIsolate,   kCutPeers,  kHalves,
                                    kRing,  kOneWay,     kClockJump, kClosePort, kLoadBurst};
    if (durability >= Durability::kProcess)
        kinds.insert(kinds.end(), {kKill, kTerm, kRestartStorm, kSlowDns, kDiskFull});
    if (durability >= Durability::kDisk)
        kinds.insert(kinds.end(), {kPowerLoss, kEioOnSync, kSlowDisk, kHungDisk, kThrottleDisk});
    if (durability == Durability::kQuorumDisk && nodes >= 3)
        kinds.insert(kinds.end(), {kCorrupt, kDestroy});
    if (nodes > 1) kinds.push_back(kThrottleLink);
    std::erase_if(kinds, [&](FaultKind kind) { return least_nodes(kind) > nodes; });
    return kinds;
}

FaultSchedule ScheduleDrawer::next(const LoadShape& load) {
    load_ = load;
    std::vector chosen = {next_kind(), next_kind()};
    // A second permanent fault could destroy a quorum, so it waits for the next schedule.
    if (std::ranges::all_of(chosen, is_permanent)) {
        unused_.push_back(chosen.back());
        chosen.pop_back();
    }
    FaultSchedule schedule;
    // A slow disk in the background widens the races that the other faults provoke.  It would move
    // disk limits from block devices to FUSE.
    const bool can_slow_disk = std::ranges::count(kinds_, FaultKind::kSlowDisk) > 0 &&
                               std::ranges::count(chosen, FaultKind::kSlowDisk) == 0 &&
                               std::ranges::none_of(chosen, limits_disk);
    if (can_slow_disk && random_.chance(1, 3))
        schedule.push_back(draw_lasting(FaultKind::kSlowDisk));
    // A slow bucket in the background leaves uploads unfinished when the other faults strike.
    if (std::ranges::count(kinds_, FaultKind::kSlowObjectStore) > 0 &&
        std::ranges::none_of(chosen, is_object_store_fault) && random_.chance(1, 2))
        schedule.push_back(draw_lasting(FaultKind::kSlowObjectStore));
    // Names are looked up only for new connections, so slow DNS needs restarts.
    if (std::erase(chosen, FaultKind::kSlowDns) > 0) {
        schedule.push_back(draw_lasting(FaultKind::kSlowDns));
        chosen.push_back(FaultKind::kKill);
    }
    // This link carries the usual load to two followers, but not a large burst.
    const bool can_cap_links =
        nodes_ > 1 && std::ranges::count(kinds_, FaultKind::kThrottleLink) > 0;
    if (can_cap_links && std::ranges::count(chosen, FaultKind::kLoadBurst) > 0 &&
        random_.chance(2, 3)) {
        schedule.push_back({.kind = FaultKind::kThrottleLink,
                            .target = Role::kAll,
                            .lasts = true,
                            .extra_keys = fmt::format("bytes_per_s = {}\n",
                                                      3 * load_.bytes_per_s + kControlBytesPerS)});
    }
    std::vector repeated = chosen;
    std::erase_if(repeated, is_permanent);
    const std::uint64_t count = repeated.empty() ? 0 : 3 + random_.below(4);
    for (std::uint64_t i = 0; i < count; ++i) {
        schedule.push_back(
            draw(repeated[i < repeated.size() ? i : random_.below(repeated.size())]));
    }
    const auto permanent = std::ranges::find_if(chosen, is_permanent);
    if (permanent != chosen.end()) schedule.push_back(draw(*permanent));
    return schedule;
}

FaultKind ScheduleDrawer::next_kind() {
    if (unused_.empty()) unused_ = kinds_;
    std::swap(unused_[random_.below(unused_.size())], unused_.back());
    const FaultKind kind = unused_.back();
    unused_.pop_back();
    return kind;
}

DrawnFault ScheduleDrawer::draw(FaultKind kind) {
    DrawnFault fault{.kind = kind, .pause_ms = 100 + random_.below(900)};
    if (kind == FaultKind::kCommand) {
        const UserOperation& operation = operations_[next_operation_++ % operations_.size()];
        fault.duration_ms = operation.duration_ms;
        fault.extra_keys = operation.keys;
        fault.label = operation.label;
        return fault;
    }
    // A node that still runs must be cut off for longer than the failure detector needs.
    const bool is_short = stops_node(kind) || kind == FaultKind::kEioOnSync;
    fault.duration_ms = is_short ? 100 + random_.below(1'200) : 1'000 + random_.below(3'000);
    // Only a fault that stops nodes may hit all of them, which is the last role.
    if (nodes_ > 1)
        fault.target = kRoles[random_.below(std::size(kRoles) - (stops_node(kind) ? 0 : 1))];
    if (kind == FaultKind::kPowerLoss && random_.chance(1, 2)) fault.extra_keys = "torn = 512\n";
    if (kind == FaultKind::kOneWay && random_.chance(1, 2))
        fault.extra_keys = "direction = \"out\"\n";
    if (kind == FaultKind::kSlowDisk) {
        fault.extra_keys = fmt::format("delay = \"{}ms\"\n", 10 + random_.below(60));
    }
    if (kind == FaultKind::kSlow || kind == FaultKind::kSlowObjectStore) {
        fault.extra_keys = fmt::format("delay = \"{}ms\"\n", 20 + random_.below(400));
    }
    if (is_clock_fault(kind)) {
        const char* sign = random_.chance(1, 2) ? "-" : "";
        fault.extra_keys = fmt::format("offset = \"{}{}s\"\n", sign, 1U << random_.below(13));
    }
    if (kind == FaultKind::kLoadBurst) {
        fault.target = Role::kAll;
        fault.extra_keys = fmt::format("factor = {}\n", 2 + random_.below(11));
    }
    if (is_object_store_fault(kind)) {
        fault.duration_ms *= 2;  // Uploads are rarer than appends.
        if (fault.target != Role::kLeader) fault.target = Role::kAll;
    }
    if (limits_disk(kind)) draw_disk_limits(fault);
    if (needs_namespaces(kind)) draw_network_limits(fault);
    if (kind == FaultKind::kCorrupt && fault.target == Role::kController)
        fault.target = Role::kLeader;
    return fault;
}

DrawnFault ScheduleDrawer::draw_lasting(FaultKind kind) {
    DrawnFault fault = draw(kind);
    fault.duration_ms = 100;
    fault.lasts = true;
    return fault;
}

void ScheduleDrawer::draw_disk_limits(DrawnFault& fault) {
    fault.duration_ms *= 2;  // A system needs longer to notice a node that still sends heartbeats.
    // In a large cluster, the controller may hold no replica, so its disk may be idle.
    if (fault.target == Role::kController && (nodes_ > 3 || random_.chance(1, 3)))
        fault.target = Role::kAll;
    if (load_.busy_disks > 1 && random_.chance(2, 3)) {
        fault.extra_keys = fmt::format("disk = {}\n", 1 + random_.below(load_.busy_disks));
    }
    if (fault.kind == FaultKind::kHungDisk) return;
    // Each of these limits delays even a single request of 4 KiB.
    switch (random_.below(3)) {
        case 0:
            fault.extra_keys += fmt::format("delay = \"{}ms\"\n", 10U << random_.below(8));
            break;
        case 1: fault.extra_keys += fmt::format("iops = {}\n", 2U << random_.below(6)); break;
        default: fault.extra_keys += fmt::format("bytes_per_s = {}\n", 20'000U << random_.below(5));
    }
}

void ScheduleDrawer::draw_network_limits(DrawnFault& fault) {
    fault.duration_ms *= 2;
    if (fault.kind == FaultKind::kSlowDns) {
        fault.target = Role::kAll;
        fault.extra_keys = fmt::format("delay = \"{}ms\"\n", 200 + random_.below(2'800));
    } else if (fault.kind == FaultKind::kThrottleLink) {
        // Only leaders send much.  The cap is below a node's share of the load.
        fault.target = random_.chance(1, 2) ? Role::kAll : Role::kLeader;
        const std::uint64_t cap = load_.bytes_per_s / nodes_ * (30 + random_.below(60)) / 100;
        fault.extra_keys = fmt::format("bytes_per_s = {}\n{}", std::max<std::uint64_t>(cap, 1'000),
                                       nodes_ == 1 ? "clients = true\n" : "");
    } else {
        if (random_.chance(1, 3)) fault.extra_keys = "direction = \"out\"\n";
        if (random_.chance(1, 2)) return;
        // Two roles could be the same node, so a single peer needs names.
        fault.node = static_cast<std::uint32_t>(random_.below(nodes_));
        fault.extra_keys += fmt::format("peer = \"n{}\"\n",
                                        (*fault.node + 1 + random_.below(nodes_ - 1)) % nodes_ + 1);
    }
}

std::string schedule_toml(const FaultSchedule& schedule) {
    std::string text;
    std::uint64_t at_ms = 0;
    for (const DrawnFault& fault : schedule) {
        at_ms += fault.pause_ms;
        // With after_acks, the fault waits until the system has recovered from the previous one.
        const std::string start = fmt::format("at = \"{}ms\"\nafter_acks = 20\n", at_ms);
        if (fault.kind == FaultKind::kCommand) {
            text += fmt::format("\n[[fault]]\n{}{}", fault.extra_keys, start);
        } else {
            text += fmt::format(
                "\n[[fault]]\nkind = \"{}\"\ntarget = \"{}\"\n{}{}duration = \"{}ms\"\n{}{}",
                fault_name(fault.kind),
                fault.node ? fmt::format("n{}", *fault.node + 1)
                           : std::string(role_name(fault.target)),
                fault.target == Role::kFollower ? "most = 1\n" : "", start, fault.duration_ms,
                fault.lasts ? "lasts = true\n" : "", fault.extra_keys);
        }
        at_ms += fault.duration_ms;
    }
    return text;
}

}  // namespace walrus::harness
