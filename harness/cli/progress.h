// Shows the progress of a benchmark on standard error.
#pragma once

#include "harness/cli/commands.h"
#include "harness/runner/runner.h"

namespace walrus::harness {

// On a terminal, the sink overwrites one line.  With Terminal::progress_lines it prints a new line
// every few seconds instead, for a log.  Otherwise it is empty.
ProgressSink make_progress_sink(const Terminal& terminal);

}  // namespace walrus::harness
