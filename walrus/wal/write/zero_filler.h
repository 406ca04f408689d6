// ZeroFiller: writes zeros to the first file of a new log while that file is already in use.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "walrus/base/mutex.h"
#include "walrus/wal/log_files.h"

namespace walrus::wal {

// All methods need the writer's lock.  Zeros only make later synced writes faster, so the filler
// may skip any part of the file.
class ZeroFiller {
public:
    ZeroFiller() = default;
    // Nothing has been written to [begin, end), which lies in one file.
    ZeroFiller(Lsn begin, Lsn end) : next_(begin), end_(end) {}

    bool has_work() const { return !is_filling_ && next_ < end_; }
    // Returns true if frames are about to reach the part that has no zeros yet.
    bool is_urgent(Lsn staged_end) const { return has_work() && next_ < staged_end + kLeadBytes; }
    // Returns false if zeros that are being written could overwrite frames before `end`.
    bool allows_staging(Lsn end) const { return !is_filling_ || end <= next_; }

    // Fills one chunk without the lock.  After a failure, it skips the rest of the file.
    void fill_chunk(MutexLock& lock, LogFiles& files, Lsn staged_end) {
        next_ = std::max(next_, Lsn{align_up(staged_end.value + kLeadBytes, env::kBlockSize)});
        if (next_ >= end_) return;
        const std::uint64_t number = files.number_of(next_);
        const std::uint64_t position = next_ - files.base(number);
        is_filling_ = true;
        lock.unlock();
        const Result<std::uint64_t> filled = files.fill_chunk(number, position);
        lock.lock();
        is_filling_ = false;
        next_ = filled ? files.base(number) + *filled : end_;
    }

private:
    static constexpr std::uint64_t kLeadBytes = 512 << 10;

    Lsn next_;
    Lsn end_;
    bool is_filling_ = false;
};

}  // namespace walrus::wal
