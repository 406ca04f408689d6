// Checks that a read-process-write load processed each record exactly once.  Pure.
#pragma once

#include "harness/resilience/history/history_checker.h"

namespace walrus::harness {

// Compares each group's output with its input and its stored offsets.  An input record below the
// group's offset must have exactly one output, and every other record must have none.
void check_outputs(const History& history, HistoryVerdict& verdict);

}  // namespace walrus::harness
