// QueueDepth: decides how many synced writes of the largest size a log may have in flight.
//
// A disk with high latency and high bandwidth, such as a network volume, needs many writes in
// flight.  On a disk that is limited by its bandwidth, a deep queue only delays the other logs on
// that disk, such as the Raft log.  The depth therefore grows only while writes complete quickly.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace walrus::wal {

class QueueDepth {
public:
    static constexpr std::size_t kMin = 2;
    static constexpr std::size_t kMax = 8;
    static constexpr std::uint64_t kTargetLatencyNs = 8'000'000;

    std::size_t limit() const { return limit_; }

    // Records a write that took `latency_ns`.  `in_flight` includes that write.  A queue that was
    // not full says nothing about a deeper queue.
    void note_completion(std::uint64_t latency_ns, std::size_t in_flight) {
        if (latency_ns > kTargetLatencyNs)
            limit_ = std::max(kMin, limit_ / 2);
        else if (in_flight >= limit_)
            limit_ = std::min(kMax, limit_ + 1);
    }

private:
    std::size_t limit_ = kMin;
};

}  // namespace walrus::wal
