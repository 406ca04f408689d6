// The gate for a user's own benchmark commands.  One pair runs a command once on each build, and
// gives one value to every row of that command.  The decisions are those of session.h.
#pragma once

#include "harness/gate/command/command_meter.h"
#include "harness/gate/gate_run.h"

namespace walrus::harness {

// Measures the commands.  `directory` is for temporary files.  It fills in only what was
// measured: the rows, the instruction counts and the notes.
void gate_commands(const std::vector<BenchmarkCommand>& commands, const GateSubject& subject,
                   const GateOptions& options, const std::string& directory, GateResult& result);

}  // namespace walrus::harness
