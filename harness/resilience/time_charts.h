// The charts of a resilience run.  They share one time axis, with the faults marked on it.
//
// Each function returns HTML for a run that has a history.  Records are counted in a fixed number
// of intervals, so the size of a chart does not depend on the number of records.
#pragma once

#include <string>

#include "harness/resilience/proof_bundle.h"

namespace walrus::harness {

// Draws every record at the time it was sent, coloured by its fate, with a legend of the totals.
std::string records_chart(const ProofRun& run);
// Draws the same picture as one small SVG element without axes.
std::string records_strip(const ProofRun& run);
// Returns the legend of records_strip().
std::string records_strip_legend();

std::string append_latency_chart(const ProofRun& run);
// Draws a lane for each partition.  If there are many, neighbouring partitions share a lane.
std::string availability_chart(const ProofRun& run);
std::string consumer_lag_chart(const ProofRun& run);

}  // namespace walrus::harness
