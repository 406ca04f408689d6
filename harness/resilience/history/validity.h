// Finds the reasons for which a history proves nothing.
#pragma once

#include <string>
#include <vector>

#include "harness/resilience/history/history.h"

namespace walrus::harness {

// Why the history proves nothing, a sentence each: it is incomplete, nothing was acknowledged
// before the first fault, a fault missed its moment, was not witnessed or was not healed, nothing
// was attempted while it lasted.  Empty: it counts.  `may_refuse`: a fault that was not healed is
// none of them.
std::vector<std::string> reasons_for_invalidity(const History& history, bool may_refuse = false);

// Returns true if neither the harness nor the clients' appends show that the fault had an effect.
bool is_unproved(const History& history, const FaultRecord& fault);

}  // namespace walrus::harness
