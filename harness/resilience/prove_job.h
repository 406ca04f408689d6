// The child's side of a resilience run: the places of the nodes, the system, and `prove`.
#pragma once

#include <memory>

#include "harness/driver/driver.h"
#include "harness/runner/job.h"

namespace walrus::harness {

// As ProveJob (harness/runner/child.h).
Status do_prove_job(const Registry& registry, Job job, std::shared_ptr<void>& held);

}  // namespace walrus::harness
