// Names the limit of a measurement from its raw result.  The rules are in harness/docs/limits.md.
#pragma once

#include <cstdint>

#include "harness/metrics/resource_use.h"
#include "harness/report/limit.h"
#include "harness/report/summary.h"

namespace walrus::harness {

// User and system time leave out interrupts, so a host at its limit shows 85 to 95 %.
inline constexpr double kSaturatedHostShare = 0.85;

// What the classifier needs to know beside the use of resources.
struct LimitContext {
    std::uint64_t host_cpus = 0;  // 0 if it is not known.
    bool is_engine = false;
    bool waits_for_syncs = false;  // The result counts appends that are synced before their ack.
    // The load's threads spin until a record is due, and an engine's CPU time includes them.
    bool has_spinning_load = false;
    // All requests go to one partition, so a broker's pool of threads handles one at a time.
    bool is_serial = false;
    std::uint64_t sync_ns = 0;     // The disk's own time for one small synced write, or 0.
    std::uint64_t latency_ns = 0;  // The median latency, if each append waits for an earlier one.
};

// Returns the resource that was saturated while the system ran as fast as it could.  If several
// were, the one with the most direct evidence wins.  The clients are not judged here.
Limit saturated_resource(const ResourceUse& use, const LimitContext& context);

// Returns the limit of most repetitions of a line that has results.  summarise() stores it in
// Line::limit, and calls this function after it has set the line's rates and `client_limit`.
Limit limit_of(const RunResult& result, const Line& line);

}  // namespace walrus::harness
