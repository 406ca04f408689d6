#include "harness/resilience/faultfs/disk_throttle.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdlib>

#include "harness/driver/file_descriptor.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kThrottleSecondNs = 1'000'000'000;
constexpr std::uint64_t kLimitsPollNs = 20'000'000;
constexpr int kPollsPerOwnerCheck = 25;

// Returns true if the process is gone or has been sent SIGKILL.  A killed process cannot exit while
// it waits for the hung disk itself, so its exit is not a sufficient sign.
bool was_killed(pid_t pid) {
    constexpr std::string_view kPending = "\nShdPnd:";
    const auto status = read_whole_file(fmt::format("/proc/{}/status", pid));
    if (!status) return status.error().code == Errc::kNotFound;
    const std::size_t at = status->find(kPending);
    if (at == std::string::npos) return false;
    return ((std::strtoull(status->c_str() + at + kPending.size(), nullptr, 16) >> (SIGKILL - 1)) &
            1U) != 0;
}

}  // namespace

Result<std::shared_ptr<DiskThrottle>> DiskThrottle::map(const std::string& path) {
    const auto file = open_file(path, O_RDWR);
    if (!file) return file.error();
    if (::ftruncate(file->get(), sizeof(DiskThrottle)) != 0) return os_error("resize", path, errno);
    void* memory =
        ::mmap(nullptr, sizeof(DiskThrottle), PROT_READ | PROT_WRITE, MAP_SHARED, file->get(), 0);
    if (memory == MAP_FAILED) return os_error("map", path, errno);
    return std::shared_ptr<DiskThrottle>(
        static_cast<DiskThrottle*>(memory),
        [](DiskThrottle* mapped) { ::munmap(mapped, sizeof *mapped); });
}

void DiskThrottle::set_limits(const DiskLimits& limits) {
    owner_ = ::getpid();
    latency_ns_ = limits.latency_ns;
    iops_ = limits.iops;
    bytes_per_s_ = limits.bytes_per_s;
    hangs_ = limits.hangs;
    busy_until_ns_ = 0;
    ++generation_;
}

std::uint64_t DiskThrottle::reserve(std::uint64_t size_bytes, std::uint64_t now_ns) {
    if (hangs_) return UINT64_MAX;
    const auto time_ns = [](std::uint64_t amount, std::uint64_t per_s) {
        return per_s == 0 ? 0 : amount * kThrottleSecondNs / per_s;
    };
    const std::uint64_t operations =
        std::max<std::uint64_t>(1, (size_bytes + kOperationBytes - 1) / kOperationBytes);
    const std::uint64_t cost_ns =
        std::max(time_ns(operations, iops_), time_ns(size_bytes, bytes_per_s_));
    if (cost_ns == 0) return now_ns + latency_ns_;
    std::uint64_t busy_ns = busy_until_ns_;
    std::uint64_t done_ns = 0;
    do {
        done_ns = std::max(busy_ns, now_ns - std::min(now_ns, kBurstNs)) + cost_ns;
    } while (!busy_until_ns_.compare_exchange_weak(busy_ns, done_ns));
    return std::max(now_ns, done_ns) + latency_ns_;
}

void DiskThrottle::admit(std::uint64_t size_bytes, PacedClock& clock) {
    std::uint64_t generation = generation_;
    std::uint64_t now_ns = clock.monotonic_ns();
    std::uint64_t due_ns = reserve(size_bytes, now_ns);
    ++requests_;
    if (due_ns > now_ns) ++delayed_;
    for (int polls = 1; now_ns < due_ns; ++polls) {
        clock.wait_until(std::min(due_ns, now_ns + kLimitsPollNs));
        now_ns = clock.monotonic_ns();
        if (polls % kPollsPerOwnerCheck == 0 && was_killed(owner_)) set_limits({});
        if (generation == generation_) continue;
        generation = generation_;
        due_ns = reserve(size_bytes, now_ns);
        if (due_ns == UINT64_MAX) ++delayed_;  // A hang began while the request was in flight.
    }
}

}  // namespace walrus::harness
