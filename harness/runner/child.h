// The child's side of a job; see job.h for the protocol.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "harness/driver/driver.h"
#include "harness/runner/job.h"

namespace walrus::harness {

// Does a job of kind kProve.  What it opened stays in `held` until the process ends.  Null: this
// build only measures.
using ProveJob = std::function<Status(const Registry&, const Job&, std::shared_ptr<void>& held)>;

// Reads a job from standard input, does it, answers, and for a write job waits to be ended.
// Returns the process's exit code: 0 when an answer was given, even one with an error.
// `start_object_store` is null in a build that only measures.
int run_child(const Registry& registry, const ProveJob& prove,
              const RowObjectStoreFactory& start_object_store);

// The system of a job, opened as the job says.
Result<std::unique_ptr<System>> open_system(const Registry& registry, const Job& job);
std::string version_of(const Registry& registry, const Job& job);

}  // namespace walrus::harness
