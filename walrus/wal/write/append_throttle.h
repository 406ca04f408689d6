// AppendThrottle: slows blocking appends down gradually while the ring is nearly full.
//
// Appends that do not wait for the disk can be faster than the disk.  Without a throttle they keep
// the ring full, so one append waits for the whole of every stall of the disk.  The throttle treats
// the last quarter of the ring as a reserve.  It hands out that reserve in shrinking portions, with
// a short pause before each portion, which spreads a stall over more than 100 pauses.  The disk
// does not become idle, because three quarters of the ring are waiting for it.
#pragma once

#include <algorithm>
#include <cstdint>

#include "walrus/base/mutex.h"
#include "walrus/base/strong.h"

namespace walrus::wal {

// All methods need the writer's lock.  `staged_end` is the end of the log, and `written` is the end
// of the part that the WAL files hold.
class AppendThrottle {
public:
    explicit AppendThrottle(std::uint64_t ring_size) : ring_size_(ring_size) {}

    // Returns true if the next append has to call pause() first.
    bool is_due(Lsn staged_end, Lsn written) const {
        return staged_end >= portion_end_ && uses_reserve(staged_end, written);
    }
    // Waits briefly without the lock, and then hands out the next portion.  Appenders that pause at
    // the same time share one portion, so their number does not shorten the life of the reserve.
    void pause(MutexLock& lock, Lsn staged_end, Lsn written) {
        const std::uint64_t used_bytes = std::min(staged_end - written, ring_size_);
        const std::uint64_t portion = portions_;
        reserve_free_.wait_for(lock, kPauseMs);
        if (portions_ != portion) return;
        ++portions_;
        portion_end_ = staged_end + (ring_size_ - used_bytes) / kPortionDivisor;
    }
    // Ends all pauses if the completed writes have freed the reserve.
    void note_written(Lsn staged_end, Lsn written) {
        if (!uses_reserve(staged_end, written)) reserve_free_.notify_all();
    }

private:
    static constexpr std::uint64_t kPauseMs = 1;
    static constexpr std::uint64_t kReserveDivisor = 4;
    static constexpr std::uint64_t kPortionDivisor =
        16;  // A portion is this part of the free space.

    bool uses_reserve(Lsn staged_end, Lsn written) const {
        return staged_end > written + (ring_size_ - ring_size_ / kReserveDivisor);
    }

    const std::uint64_t ring_size_;
    Lsn portion_end_;
    std::uint64_t portions_ = 0;
    CondVar reserve_free_;
};

}  // namespace walrus::wal
