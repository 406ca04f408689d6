#include "harness/metrics/busy_polling.h"

#include <poll.h>
#include <unistd.h>

#include <cstdlib>
#include <ctime>
#include <map>
#include <mutex>
#include <utility>

namespace walrus::harness {
namespace {

constexpr std::uint64_t kPublishedPollingNs = 1'000'000;

struct PollingTotals {
    std::mutex mutex;
    std::map<pid_t, std::uint64_t> by_thread;
};

PollingTotals& polling_totals() {
    // It is never destroyed, because a library's threads may poll while the process exits.
    static auto* const kTotals = new PollingTotals;
    return *kTotals;
}

void count_poll(bool was_futile) {
    thread_local std::uint64_t previous_ns = 0;  // 0 unless the previous call was futile.
    thread_local std::uint64_t unpublished_ns = 0;
    timespec now{};
    if (!was_futile || ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now) != 0) {
        previous_ns = 0;
        return;
    }
    const auto now_ns = static_cast<std::uint64_t>(now.tv_sec * 1'000'000'000 + now.tv_nsec);
    // A forked child inherits `previous_ns`, but its clock starts again.
    if (previous_ns > 0 && now_ns > previous_ns) unpublished_ns += now_ns - previous_ns;
    previous_ns = now_ns;
    if (unpublished_ns < kPublishedPollingNs) return;
    PollingTotals& totals = polling_totals();
    // Skipping a busy lock loses nothing, and cannot hang a child that was forked under the lock.
    if (const std::unique_lock lock(totals.mutex, std::try_to_lock); lock)
        totals.by_thread[::gettid()] += std::exchange(unpublished_ns, 0);
}

}  // namespace

// These two replace the C library's functions.  Fortified callers use the second.
int counted_poll(pollfd* descriptors, nfds_t count, int timeout_ms) __asm__("poll");
int checked_poll(pollfd* descriptors, nfds_t count, int timeout_ms,
                 std::size_t size_bytes) __asm__("__poll_chk");

int counted_poll(pollfd* descriptors, nfds_t count, int timeout_ms) {
    const timespec timeout{timeout_ms / 1000, timeout_ms % 1000 * 1'000'000L};
    const int ready = ::ppoll(descriptors, count, timeout_ms < 0 ? nullptr : &timeout, nullptr);
    count_poll(ready == 0 && timeout_ms == 0);
    return ready;
}

int checked_poll(pollfd* descriptors, nfds_t count, int timeout_ms, std::size_t size_bytes) {
    if (size_bytes / sizeof(pollfd) < count) std::abort();
    return counted_poll(descriptors, count, timeout_ms);
}

std::uint64_t busy_polling_ns(pid_t thread) {
    PollingTotals& totals = polling_totals();
    const std::lock_guard lock(totals.mutex);
    const auto found = totals.by_thread.find(thread);
    return found == totals.by_thread.end() ? 0 : found->second;
}

}  // namespace walrus::harness
