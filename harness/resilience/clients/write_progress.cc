#include "harness/resilience/clients/write_progress.h"

#include <algorithm>

namespace walrus::harness {
namespace {

// A definite failure that took longer may be a client's timeout for a record that it never sent.
constexpr std::uint64_t kPromptRejectionNs = 5'000'000'000;
constexpr std::uint32_t kMaxRecentRejections = 8;

}  // namespace

void WriteProgress::sent(const AppendOp& append) {
    const std::lock_guard lock(mutex_);
    ++partitions_[append.topic].in_flight;
}

void WriteProgress::finished(const AppendOp& append, bool was_accepted) {
    const std::lock_guard lock(mutex_);
    PartitionProgress& partition = partitions_[append.topic];
    --partition.in_flight;
    if (was_accepted) {
        partition.recent_rejections /= 2;
        partition.accepted_ns = std::max(partition.accepted_ns, append.done_ns);
        last_accepted_ns_ = std::max(last_accepted_ns_, append.done_ns);
    } else if (append.done_ns > partition.failed_ns) {
        partition.failed_ns = append.done_ns;
        partition.error = append.why;
        // A transaction is also aborted after a timeout.
        partition.was_rejected = append.outcome == Outcome::kFailed && append.ending_ns == 0 &&
                                 append.done_ns - append.sent_ns < kPromptRejectionNs;
        if (partition.was_rejected && partition.recent_rejections < kMaxRecentRejections)
            ++partition.recent_rejections;
    }
}

PartitionProgress WriteProgress::of(std::uint32_t partition) const {
    const std::lock_guard lock(mutex_);
    return partitions_[partition];
}

std::uint64_t WriteProgress::last_accepted_ns() const {
    const std::lock_guard lock(mutex_);
    return last_accepted_ns_;
}

}  // namespace walrus::harness
