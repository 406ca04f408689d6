// The charts of a run that measured its availability.  They share the time axis of time_charts.h.
#pragma once

#include <string>

#include "harness/resilience/availability/availability.h"

namespace walrus::harness {

// Draws the share of unavailable partitions for writes, reads and commits, and the leader changes.
std::string service_chart(const History& history, const Availability& availability);
// Draws the bytes per second between all nodes.
std::string peer_traffic_chart(const History& history);

}  // namespace walrus::harness
