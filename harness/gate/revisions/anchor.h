// The anchor: an older commit against which the gate also measures the head, so that many small
// losses cannot add up unnoticed.  A commit becomes the anchor through a line in its message:
//
//   Perf-Anchor: REASON
#pragma once

#include <functional>
#include <string>

#include "harness/gate/gate_run.h"
#include "walrus/base/result.h"

namespace walrus::harness {

// Finds and builds the anchor of `head`.  That is its newest ancestor with a Perf-Anchor line, or
// the revision `typed` if no later commit has such a line.  `typed` may be empty.  Fails if the
// user named an anchor that is no commit, or if the head is no commit.
Result<Anchor> find_anchor(const BuildOptions& options, const std::string& typed, const Build& base,
                           const Build& head,
                           const std::function<void(const std::string&)>& progress);

}  // namespace walrus::harness
