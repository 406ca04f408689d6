// Deletes the topics that a job created on an external cluster (harness/driver/external_cluster.h).
#pragma once

#include "harness/runner/child_jobs.h"
#include "harness/runner/job.h"
#include "harness/runner/workspace.h"

namespace walrus::harness {

// Deletes the topics that are recorded in `job.directory`, and lists them in the bundle's
// topics.jsonl.  Does nothing if the harness started the system itself.
//
// Call it after the job's processes have ended and before the directory is removed, however the job
// ended.  It also runs after a first SIGINT or SIGTERM.  A failure does not change the result of
// the job.  It is reported on standard error, and the topics are listed with "deleted": false.
void delete_created_topics(const ChildJobs& jobs, const Workspace& workspace, Job job);

}  // namespace walrus::harness
