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

// Fails with kInvalidArgument if the fault's targets or commands do not fit the system.
Status check_fault_against(const FaultPlan& plan, const SystemSpec& system);

// Reads the table [operator].  `node` is null if the scenario has none.
void read_operator(const toml::table* node, OperatorPlan& plan, Problems& problems);

}  // namespace walrus::harness
