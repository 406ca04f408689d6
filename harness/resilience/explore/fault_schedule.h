// Draws random fault schedules.  This code is pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "harness/scenario/resilience.h"
#include "harness/scenario/user_operations.h"
#include "walrus/base/random.h"

namespace walrus::harness {

struct DrawnFault {
    FaultKind kind = FaultKind::kKill;
    Role target = Role::kLeader;
    std::uint64_t pause_ms = 0;  // The time since the previous fault was due to be healed.
    std::uint64_t duration_ms = 0;
    bool lasts = false;
    std::string extra_keys = {};             // TOML lines that only this kind of fault has.
    std::optional<std::uint32_t> node = {};  // It replaces `target`.
    std::string label = {};  // The name of a user's operation, whose keys are all in `extra_keys`.

    bool operator==(const DrawnFault&) const = default;
};
using FaultSchedule = std::vector<DrawnFault>;

// Returns the faults after which a system of this size and durability class must still have every
// acknowledged record.
std::vector<FaultKind> survivable_faults(Durability durability, std::uint32_t nodes);

// The facts of a scenario that decide which limits its load runs into.
struct LoadShape {
    std::uint64_t bytes_per_s = 100'000;  // After compression.
    std::uint32_t busy_disks = 1;         // Single disks are drawn from this many disks of a node.
};

// Each schedule uses only two kinds of fault, so that a kind can strike several times in one run.
// Every kind is used once before any is used again.
class ScheduleDrawer {
public:
    // `kinds` must not be empty.  It has kCommand once for each of the user's operations.
    ScheduleDrawer(std::vector<FaultKind> kinds, std::uint32_t nodes, std::uint64_t seed,
                   std::vector<UserOperation> operations = {})
        : kinds_(std::move(kinds)),
          operations_(std::move(operations)),
          nodes_(nodes),
          random_(seed) {}

    // Draws the schedule of a run that has this load.
    FaultSchedule next(const LoadShape& load = {});

private:
    FaultKind next_kind();
    DrawnFault draw(FaultKind kind);
    // Draws a fault that stays in the background until the others are healed.
    DrawnFault draw_lasting(FaultKind kind);
    // These two draw the targets and the keys of gray failures.
    void draw_disk_limits(DrawnFault& fault);
    void draw_network_limits(DrawnFault& fault);

    const std::vector<FaultKind> kinds_;
    const std::vector<UserOperation> operations_;
    std::size_t next_operation_ = 0;  // The operations take turns.
    const std::uint32_t nodes_;
    LoadShape load_;  // This is the load of the schedule that is being drawn.
    SeededRandom random_;
    std::vector<FaultKind> unused_;
};

// Returns the [[fault]] tables of the schedule.
std::string schedule_toml(const FaultSchedule& schedule);

}  // namespace walrus::harness
