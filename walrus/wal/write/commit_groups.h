// CommitGroups: numbers the groups of appends that share a flush, and counts their members.
#pragma once

#include <atomic>
#include <cstdint>
#include <utility>

#include "walrus/base/clock.h"
#include "walrus/base/mutex.h"
#include "walrus/wal/write/group_gate.h"

namespace walrus::wal {

// All methods need the writer's lock, except for gate().
class CommitGroups {
public:
    // A second group is written in parallel only from this size on.  For writers that wait, each
    // further group costs a flush, which made ten writers 20% slower.
    static constexpr std::uint64_t kLargeBytes = 96 << 10;

    CommitGroups() { gate_.open(open_); }

    GroupGate& gate() { return gate_; }
    const GroupGate& gate() const { return gate_; }
    // Returns the number of the group that new appends join.  The first group is 1.
    std::uint64_t open() const { return open_; }
    // Returns true if a member of the open group waits for its acknowledgement.
    bool has_waiters() const { return has_waiters_; }

    void join(bool waits) {
        appends_.fetch_add(1, std::memory_order_relaxed);
        has_waiters_ |= waits;
    }
    // Closes the open group, which has `bytes` with its padding, and opens the next one.
    void close(std::uint64_t bytes);
    // Releases all waiters because the disk is full.  None of them will write the open group.
    void release_waiters() {
        has_waiters_ = false;
        gate_.hold();
    }
    // Records that a group has been written.  Groups finish in order.
    void finish(std::uint64_t group) {
        gate_.finish(group);
        finished_end_ = group + 1;
    }
    // Returns the groups [first, second) that have finished since the previous call.
    std::pair<std::uint64_t, std::uint64_t> take_finished() {
        return {std::exchange(woken_end_, finished_end_), finished_end_};
    }
    // Waits briefly, without the lock, for the members of the previous group to append again.  A
    // single writer is already a member, so it never waits.
    void gather(MutexLock& lock, Clock& clock);

private:
    GroupGate gate_;
    std::uint64_t open_ = 1;
    bool has_waiters_ = false;
    std::atomic<std::uint64_t> appends_ = 0;  // Counts the members of the open group.
    std::uint64_t last_appends_ = 0;
    std::uint64_t last_bytes_ = 0;
    std::uint64_t woken_end_ = 1;
    std::uint64_t finished_end_ = 1;
};

}  // namespace walrus::wal
