#include "harness/resilience/explore/fault_schedule.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>

namespace walrus::harness {
namespace {

// Returns true for faults that end the node's process.
bool stops_node(FaultKind kind) {
    return kind == FaultKind::kKill || kind == FaultKind::kTerm || kind == FaultKind::kPowerLoss ||
           kind == FaultKind::kRestartStorm;
}

}  // namespace

std::vector<FaultKind> survivable_faults(Durability durability, std::uint32_t nodes) {
    using enum FaultKind;
    std::vector<FaultKind> kinds = {kPause,  kCutClients, kIsolate, kCutPeers,
                                    kHalves, kRing,       kOneWay,  kClockJump};
    if (durability >= Durability::kProcess)
        kinds.insert(kinds.end(), {kKill, kTerm, kRestartStorm});
    if (durability >= Durability::kDisk)
        kinds.insert(kinds.end(), {kPowerLoss, kEioOnSync, kSlowDisk});
    std::erase_if(kinds, [&](FaultKind kind) { return least_nodes(kind) > nodes; });
    return kinds;
}

FaultSchedule ScheduleDrawer::next() {
    const std::array chosen = {next_kind(), next_kind()};
    FaultSchedule schedule;
    // A slow disk in the background widens the races that the other faults provoke.
    const bool can_slow_disk = std::ranges::count(kinds_, FaultKind::kSlowDisk) > 0 &&
                               std::ranges::count(chosen, FaultKind::kSlowDisk) == 0;
    if (can_slow_disk && random_.chance(1, 3)) {
        schedule.push_back(draw(FaultKind::kSlowDisk));
        schedule.back().duration_ms = 100;
        schedule.back().lasts = true;
    }
    const std::uint64_t count = 3 + random_.below(4);
    for (std::uint64_t i = 0; i < count; ++i) {
        schedule.push_back(draw(chosen[i < chosen.size() ? i : random_.below(chosen.size())]));
    }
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
    if (kind == FaultKind::kSlow) {
        fault.extra_keys = fmt::format("delay = \"{}ms\"\n", 20 + random_.below(400));
    }
    if (is_clock_fault(kind)) {
        const char* sign = random_.chance(1, 2) ? "-" : "";
        fault.extra_keys = fmt::format("offset = \"{}{}s\"\n", sign, 1U << random_.below(13));
    }
    return fault;
}

std::string schedule_toml(const FaultSchedule& schedule) {
    std::string text;
    std::uint64_t at_ms = 0;
    for (const DrawnFault& fault : schedule) {
        at_ms += fault.pause_ms;
        // With after_acks, the fault waits until the system has recovered from the previous one.
        text += fmt::format(
            "\n[[fault]]\nkind = \"{}\"\ntarget = \"{}\"\n{}at = \"{}ms\"\nafter_acks = 20\n"
            "duration = \"{}ms\"\n{}{}",
            fault_name(fault.kind), role_name(fault.target),
            fault.target == Role::kFollower ? "most = 1\n" : "", at_ms, fault.duration_ms,
            fault.lasts ? "lasts = true\n" : "", fault.extra_keys);
        at_ms += fault.duration_ms;
    }
    return text;
}

std::string schedule_summary(const FaultSchedule& schedule) {
    std::map<std::string_view, int> counts;
    for (const DrawnFault& fault : schedule) ++counts[fault_name(fault.kind)];
    std::vector<std::string> parts;
    parts.reserve(counts.size());
    for (const auto& [name, count] : counts) {
        parts.push_back(count == 1 ? std::string(name) : fmt::format("{} x{}", name, count));
    }
    return parts.empty() ? "no faults" : fmt::format("{}", fmt::join(parts, ", "));
}

FaultSchedule shrink_schedule(FaultSchedule schedule,
                              const std::function<bool(const FaultSchedule&)>& still_fails) {
    if (schedule.empty() || still_fails({})) return {};
    const auto try_instead = [&](FaultSchedule candidate) {
        if (candidate.empty() || candidate.size() == schedule.size() || !still_fails(candidate)) {
            return false;
        }
        schedule = std::move(candidate);
        return true;
    };
    // A run takes many seconds, so the removals that are most likely to succeed come first.
    std::vector<FaultKind> kinds;
    for (const DrawnFault& fault : schedule) {
        if (std::ranges::count(kinds, fault.kind) == 0) kinds.push_back(fault.kind);
    }
    for (const FaultKind kind : kinds) {
        FaultSchedule candidate = schedule;
        std::erase_if(candidate, [&](const DrawnFault& fault) { return fault.kind == kind; });
        try_instead(std::move(candidate));
    }
    for (std::size_t size = schedule.size() / 2; size > 0; size /= 2) {
        for (std::size_t begin = 0; begin < schedule.size();) {
            FaultSchedule candidate = schedule;
            const auto first = candidate.begin() + static_cast<std::ptrdiff_t>(begin);
            candidate.erase(first, first + static_cast<std::ptrdiff_t>(
                                               std::min(size, schedule.size() - begin)));
            if (!try_instead(std::move(candidate))) begin += size;
        }
    }
    return schedule;
}

}  // namespace walrus::harness
