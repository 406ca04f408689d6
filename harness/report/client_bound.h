// Decides whether a client, and not the system, limited the results of a line.
#pragma once

#include <string>

#include "harness/report/result.h"

namespace walrus::harness {

// Returns the evidence and advice if a client's CPU or window limited at least half of the
// repetitions, or "".
std::string usual_client_limit(const SystemResult& system);

// Returns the same, or the evidence that a driver's client program limited some repetition.
std::string client_bottleneck_of(const SystemResult& system);

}  // namespace walrus::harness
