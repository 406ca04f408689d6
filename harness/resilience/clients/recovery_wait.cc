#include "harness/resilience/clients/recovery_wait.h"

#include <fmt/format.h>

#include <algorithm>

#include "harness/driver/settings.h"

namespace walrus::harness {

RecoveryWait::RecoveryWait(const WriteProgress& progress, const HistoryHeader& header, Times times)
    : progress_(progress),
      header_(header),
      times_(times),
      deadline_ns_(std::max(times.healed_ns, progress.last_accepted_ns()) + times.timeout_ns) {
    for (std::uint32_t partition = 0; partition < header.topics; ++partition) {
        const PartitionProgress state = progress.of(partition);
        const bool is_untested = !header.has_idle_partitions() && state.accepted_ns > 0 &&
                                 state.accepted_ns < times.healed_ns;
        if (state.is_waiting() || is_untested) waiting_.push_back(partition);
    }
}

bool RecoveryWait::poll() {
    std::erase_if(waiting_, [&](std::uint32_t partition) {
        const PartitionProgress state = progress_.of(partition);
        if (state.recent_rejections > 0 && state.failed_ns >= times_.begin_ns) return false;
        return state.accepted_ns >= (state.is_waiting() ? times_.begin_ns : times_.healed_ns);
    });
    return waiting_.empty() && progress_.last_accepted_ns() >= times_.begin_ns;
}

std::optional<WriteOutage> RecoveryWait::outage() const {
    const auto describe = [&](const std::string& subject, const std::string& cause,
                              bool has_accepted = false) {
        return fmt::format("{} {} for {} (recovery_timeout) although no fault was active: {}",
                           subject,
                           has_accepted ? "rejected most appends" : "acknowledged no append",
                           format_duration(times_.timeout_ns), cause);
    };
    for (const std::uint32_t partition : waiting_) {
        const PartitionProgress state = progress_.of(partition);
        const bool still_fails = state.failed_ns >= deadline_ns_ - times_.timeout_ns / 2;
        if (!still_fails && state.in_flight == 0) continue;
        const std::string others =
            waiting_.size() > 1 ? fmt::format(" and {} more", waiting_.size() - 1) : "";
        return WriteOutage{.what = describe(partition_name(header_, partition) + others,
                                            still_fails ? state.error : "there was no response",
                                            state.accepted_ns >= times_.begin_ns),
                           .is_rejecting = still_fails && state.was_rejected};
    }
    if (progress_.last_accepted_ns() >= times_.begin_ns) return std::nullopt;
    return WriteOutage{.what = describe("the system", "no writer could send one")};
}

}  // namespace walrus::harness
