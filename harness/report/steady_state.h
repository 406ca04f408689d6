// Finds evidence that a system was not measured in a steady state.
#pragma once

#include <string>

#include "harness/report/summary.h"

namespace walrus::harness {

// Returns the evidence that the line's brokers were still warming up, or "".
std::string warm_up_evidence(const RunResult& result, const Line& line);

// Returns the evidence that the line's fixed rate overloaded the system or the host, or "".
// The latency of such a line is the length of a queue, and depends on the length of the window.
std::string saturation_evidence(const RunResult& result, const Line& line);

}  // namespace walrus::harness
