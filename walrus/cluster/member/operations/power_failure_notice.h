// PowerFailureNotice: logs which brokers the partitions wait for after a power failure.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "walrus/cluster/member/operations/operation_context.h"

namespace walrus::member {

// Used on the main loop.  `context` must outlive it.
class PowerFailureNotice {
public:
    explicit PowerFailureNotice(const OperationContext& context) : context_(context) {}

    // On the controller, logs one warning for each set of awaited brokers, and repeats it every
    // five minutes while the wait lasts.
    void tick();

private:
    const OperationContext& context_;
    std::uint64_t next_check_ms_ = 0;
    std::map<std::vector<cluster::NodeId>, std::uint64_t> logged_ms_;  // By the awaited brokers.
};

}  // namespace walrus::member
