// The measures of availability that come from samples of the cluster.  Pure.
#pragma once

#include "harness/resilience/availability/availability.h"
#include "harness/resilience/availability/leader_timeline.h"

namespace walrus::harness {

// Returns the leader changes, elections, new segments, replication traffic and link use, from the
// start of `window` to the last sample.  A measure has no value unless samples enclose the window.
AvailabilityValues measure_cluster(const History& history, const LeaderTimeline& leaders,
                                   const AvailabilityLimits& limits, TimeSpan window);

}  // namespace walrus::harness
