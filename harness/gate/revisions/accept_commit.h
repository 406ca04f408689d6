// `gate --accept`: commits the Perf-Accept lines that a gate's result asks for.
#pragma once

#include <string>
#include <vector>

#include "harness/gate/revisions/repository.h"
#include "walrus/base/result.h"

namespace walrus::harness {

struct AcceptCommit {
    std::string id;
    std::vector<std::string> lines;
};

// Adds a commit without changes to the current branch.  Staged changes stay staged.  `result` is a
// gate's output directory or its gate.json.  Fails with kInvalidArgument if the result is
// unreadable, has no regression or was accepted before, and with kIo if Git cannot commit.
Result<AcceptCommit> commit_acceptance(const Repository& repository, const std::string& result,
                                       const std::string& reason);

}  // namespace walrus::harness
