#include "walrus/wal/write/commit_groups.h"

#include <thread>

namespace walrus::wal {
namespace {

// gather() waits while appends keep arriving, but no longer than a flush takes.
constexpr std::uint64_t kArrivalGapNs = 30'000;
constexpr std::uint64_t kGatherNs = 150'000;

}  // namespace

void CommitGroups::close(std::uint64_t bytes) {
    last_appends_ = appends_.load(std::memory_order_relaxed);
    last_bytes_ = bytes;
    appends_.store(0, std::memory_order_relaxed);
    has_waiters_ = false;
    gate_.open(++open_);
}

void CommitGroups::gather(MutexLock& lock, Clock& clock) {
    std::uint64_t expected = last_appends_;
    // If no member waits, the group can be smaller.  Later appends join a second group while the
    // device writes this one.
    if (!has_waiters_ && last_bytes_ > kLargeBytes) expected = expected * kLargeBytes / last_bytes_;
    if (appends_.load(std::memory_order_relaxed) >= expected) return;
    lock.unlock();
    const std::uint64_t began = clock.monotonic_ns();
    std::uint64_t last_arrival = began;
    std::uint64_t seen = 0;
    for (;;) {
        std::this_thread::yield();
        const std::uint64_t here = appends_.load(std::memory_order_relaxed);
        const std::uint64_t now = clock.monotonic_ns();
        if (here >= expected || now - began > kGatherNs) break;
        if (here != seen) {
            seen = here;
            last_arrival = now;
        } else if (now - last_arrival > kArrivalGapNs) {
            break;
        }
    }
    lock.lock();
}

}  // namespace walrus::wal
