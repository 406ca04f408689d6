// The speed limits of one disk, in memory that the harness shares with walrus-faultfs.
#pragma once

#include <sys/types.h>

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>

#include "harness/metrics/paced_clock.h"
#include "walrus/base/result.h"

namespace walrus::harness {

// A limit of 0 does not apply.
struct DiskLimits {
    std::uint64_t latency_ns = 0;
    std::uint64_t iops = 0;
    std::uint64_t bytes_per_s = 0;
    bool hangs = false;

    bool operator==(const DiskLimits&) const = default;
};

struct DiskCounts {
    std::uint64_t requests = 0;
    std::uint64_t delayed = 0;  // The requests that had to wait for a limit.
};

// Any thread of any process may use it.
class DiskThrottle {
public:
    // A request counts as one operation for each started block of this size, as on cloud volumes.
    static constexpr std::uint64_t kOperationBytes = 256 << 10;
    // An idle disk saves up its IOPS and throughput for at most this long.
    static constexpr std::uint64_t kBurstNs = 10'000'000;

    // Maps the file, which must exist.  An empty file becomes a throttle without limits.
    static Result<std::shared_ptr<DiskThrottle>> map(const std::string& path);

    // Replaces the limits, also for waiting requests.  They end if the calling process is killed.
    void set_limits(const DiskLimits& limits);
    // Waits until a request of `size_bytes` may complete.
    void admit(std::uint64_t size_bytes, PacedClock& clock);
    DiskCounts counts() const { return {.requests = requests_, .delayed = delayed_}; }

private:
    // Queues the request under the current limits, and returns the time at which it completes.
    std::uint64_t reserve(std::uint64_t size_bytes, std::uint64_t now_ns);

    std::atomic<std::uint64_t> latency_ns_{0};
    std::atomic<std::uint64_t> iops_{0};
    std::atomic<std::uint64_t> bytes_per_s_{0};
    std::atomic<bool> hangs_{false};
    std::atomic<pid_t> owner_{0};               // The process that set the limits.
    std::atomic<std::uint64_t> generation_{0};  // It grows with each change of the limits.
    std::atomic<std::uint64_t> busy_until_ns_{0};
    std::atomic<std::uint64_t> requests_{0};
    std::atomic<std::uint64_t> delayed_{0};
};

}  // namespace walrus::harness
