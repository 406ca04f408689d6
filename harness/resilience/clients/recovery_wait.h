// Decides whether a system accepts appends again at the end of a run.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "harness/resilience/clients/write_progress.h"

namespace walrus::harness {

// The system has recovered when it has accepted an append after `begin_ns`, and so has each
// partition that was waiting then.  A partition that rejects most appends has not recovered.  The
// load must keep running meanwhile.
class RecoveryWait {
public:
    struct Times {
        std::uint64_t healed_ns = 0;  // When the last fault was healed.
        std::uint64_t begin_ns = 0;
        std::uint64_t timeout_ns = 0;
    };

    // `progress` and `header` must outlive this object.
    RecoveryWait(const WriteProgress& progress, const HistoryHeader& header, Times times);

    std::uint64_t deadline_ns() const { return deadline_ns_; }
    // Checks the progress again, and returns true if the system has recovered.
    bool poll();
    // Describes the outage after the deadline.  Returns nothing if the load left the remaining
    // partitions idle, so that they had no chance to show their recovery.
    std::optional<WriteOutage> outage() const;

private:
    const WriteProgress& progress_;
    const HistoryHeader& header_;
    const Times times_;
    std::uint64_t deadline_ns_;
    std::vector<std::uint32_t> waiting_;
};

}  // namespace walrus::harness
