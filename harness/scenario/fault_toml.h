// Reads the targets of a fault, and the keys of clock, connection and command faults.
#pragma once

#include "harness/scenario/resilience.h"
#include "harness/scenario/toml_reader.h"

namespace walrus::harness {

// Reads `target`, which is a role, a node's name or a list of names.
void read_fault_target(TomlTable& table, FaultPlan& plan);
void read_clock_fault(TomlTable& table, FaultPlan& plan);
void read_connection_fault(TomlTable& table, NetworkKind network, FaultPlan& plan);
void read_load_burst(TomlTable& table, FaultPlan& plan);
void read_command_fault(TomlTable& table, FaultPlan& plan);
// Sets the defaults of a rolling restart, so it must precede the reading of the common keys.
void read_rolling_restart(TomlTable& table, FaultPlan& plan);
// Reads `name` and `during`, and notes which other keys decide when the step begins and ends.
void read_step_order(TomlTable& table, FaultPlan& plan);
// Adds a problem for each name that is used twice, and for each `during` that can never begin.
void check_step_names(const std::vector<FaultPlan>& plans, Problems& problems);

// Fails with kInvalidArgument if the fault's targets or commands do not fit the system.
Status check_fault_against(const FaultPlan& plan, const SystemSpec& system);
// Fails with kInvalidArgument if the driver cannot apply the settings of a rolling restart.
Status check_changes_against(const FaultPlan& plan, const SystemSpec& system, const Driver& driver);

// Reads the table [operator].  `node` is null if the scenario has none.
void read_operator(const toml::table* node, OperatorPlan& plan, Problems& problems);

}  // namespace walrus::harness
