// RewritePacer: ties the speed of rewriting to the speed of appending while the backlog is large.
//
// Below the limit, the rewrite gets only its share of the time.  Above it, every appended byte
// obliges the rewrite to process backlog / limit bytes.  A record is processed at most about three
// times (once to sort it, then whenever half of its file is dead), so the backlog stops growing.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

namespace walrus::wal {

struct RewriteProgress {
    // The size of the source files that have been processed since the log was opened.
    std::uint64_t processed_bytes = 0;
    // An upper bound of the size of the files that need a rewrite.
    std::uint64_t backlog_bytes = 0;
};

class RewritePacer {
public:
    // A `limit_bytes` of 0 disables the pacer.
    RewritePacer(std::uint64_t limit_bytes, std::uint64_t file_size, std::uint64_t log_end)
        : limit_bytes_(limit_bytes), file_size_(file_size), log_end_(log_end) {}

    void update(std::uint64_t log_end, const RewriteProgress& progress) {
        const std::uint64_t appended = log_end - std::exchange(log_end_, log_end);
        const std::uint64_t processed =
            progress.processed_bytes - std::exchange(processed_bytes_, progress.processed_bytes);
        const std::uint64_t factor =
            limit_bytes_ == 0 ? 0 : std::min(progress.backlog_bytes / limit_bytes_, kTopFactor);
        debt_bytes_ = factor == 0 ? 0 : debt_bytes_ + appended * factor;
        debt_bytes_ -= std::min(debt_bytes_, processed);
    }
    // Cancels the debt, because the rewrite has no work or cannot proceed.
    void forgive() { debt_bytes_ = 0; }

    // Returns true if the rewrite must continue without a pause.
    bool is_behind() const { return debt_bytes_ > file_size_; }
    // Returns true if no further WAL file may be prepared, which eventually makes appends wait.
    bool delays_appends() const { return debt_bytes_ > (kTopFactor + 1) * file_size_; }

private:
    // This bounds how much a sudden backlog, such as a deleted topic, slows the producers down.
    static constexpr std::uint64_t kTopFactor = 4;

    std::uint64_t limit_bytes_;
    std::uint64_t file_size_;
    std::uint64_t log_end_;
    std::uint64_t processed_bytes_ = 0;
    std::uint64_t debt_bytes_ = 0;
};

}  // namespace walrus::wal
