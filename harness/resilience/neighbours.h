// Neighbours: the other processes on the machine.
#pragma once

#include <unistd.h>

#include <string>

#include "harness/metrics/machine.h"
#include "harness/metrics/quiet.h"

namespace walrus::harness {

// Tells whether other processes leave the system under test enough of the machine.  Descendants of
// this process are not neighbours, but scenarios that run beside it are.
class Neighbours {
public:
    // Returns how the machine was disturbed since the last call, or "" if it was quiet enough.
    std::string look() {
        const Activity now = observe_activity(BlockDevice(), ::getpid());
        std::string busy = disturbance(activity_between(last_, now), kLimits);
        last_ = now;
        return busy;
    }

private:
    // A system that has a processor to itself comes back in time.
    static constexpr QuietLimits kLimits = {
        .other_cpu_share = 0.5, .steal_share = 0.3, .other_io_bytes_per_s = 64.0 * (1 << 20)};

    Activity last_ = observe_activity(BlockDevice(), ::getpid());
};

}  // namespace walrus::harness
