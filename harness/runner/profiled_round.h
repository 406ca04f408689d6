// The extra round of `run --profile`, in which perf records each system of each row.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "harness/profile/recorder.h"
#include "harness/report/result.h"
#include "harness/runner/repetition.h"
#include "walrus/base/random.h"

namespace walrus::harness {

// Returns the unit in which a profiled repetition of the row counts its work.
std::string work_unit_of(const Row& row);

// Takes one repetition of `job`, whose measurement window goes to the profile with the index
// `profile`.  Fails if the repetition fails or finds an anomaly.
Status take_profiled_repetition(RepetitionTaker& taker, Job job, const std::string& label,
                                Recorder& recorder, std::size_t profile);

struct ProfiledRound {
    const Scenario& scenario;
    const RunResult& measured;  // Only the systems that have a result in it are profiled.
    const Registry& registry;
    const Workspace& workspace;
    const ChildJobs& jobs;
    TakerOptions options;
    Workers workers;
    Random& random;
    std::function<void(const std::string& what)> on_begin;  // Gets "ROW / SYSTEM".
};

// Returns the profiles in the order of the rows.  It starts its own servers, so the caller must
// have ended those of the measured rounds.  A failure becomes the error of a profile.
std::vector<Profile> take_profiled_round(const ProfiledRound& round);

}  // namespace walrus::harness
