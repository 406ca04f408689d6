// Faults that the user's own commands inject and heal, also on a cluster that is already running.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "harness/resilience/fault/fault.h"

namespace walrus::harness {

struct CommandFaultContext {
    Settings placeholders;
    std::string working_directory;
    // While the fault is not healed, a file in this directory records its heal command.
    std::string state_directory;
    std::uint32_t id = 0;          // Unique within the run.
    std::mutex* mutex = nullptr;   // As in FaultTools.
    const Nodes* nodes = nullptr;  // Null for a cluster that the harness did not start.
    // Returns true if no other step has acted since the fault was created.
    std::function<bool()> is_alone = [] { return true; };
};

std::unique_ptr<Fault> make_command_fault(const FaultPlan& plan, CommandFaultContext context);

// Runs the heal commands of the faults that a run left injected, for example because it was
// interrupted.  Returns one sentence for the user about each.
std::vector<std::string> heal_remaining_faults(const std::string& state_directory);

}  // namespace walrus::harness
