#include "harness/metrics/host_cost.h"

#include <fcntl.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <limits>
#include <thread>

#include "harness/driver/file_descriptor.h"
#include "harness/metrics/machine.h"
#include "walrus/base/aligned_buffer.h"

namespace walrus::harness {
namespace {

constexpr std::array kTrafficNames = {"none", "bulk", "small", "synced"};
constexpr std::uint64_t kTrafficFileBytes = 64 << 20;
constexpr std::uint64_t kBulkBytes = 1 << 20;
constexpr std::uint64_t kSmallBytes = 4096;
constexpr int kHostRounds = 3;
// Steal is counted in ticks of 10 ms, and a window may pay for the one before: a quiet one may show
// a little.
constexpr double kQuietShare = 0.10;

// Every processor busy for as long as it lives.
class Spinners {
public:
    Spinners() {
        const unsigned processors = std::max(1U, std::thread::hardware_concurrency());
        for (unsigned i = 0; i < processors; ++i) {
            threads_.emplace_back([](const std::stop_token& stop) {
                while (!stop.stop_requested()) continue;
            });
        }
    }

private:
    std::vector<std::jthread> threads_;
};

class TrafficMaker {
public:
    TrafficMaker(std::string path, PacedClock& clock)
        : path_(std::move(path)), clock_(clock), device_(BlockDevice::under(path_)) {
        std::fill_n(block_.data(), block_.size(), std::byte{0x5a});
    }
    ~TrafficMaker() { ::unlink(path_.c_str()); }
    TrafficMaker(const TrafficMaker&) = delete;
    TrafficMaker& operator=(const TrafficMaker&) = delete;

    // The file, written once, so that later writes allocate nothing; false: no O_DIRECT here.
    Result<bool> prepare() {
        auto made = open_file(path_, O_RDWR | O_CREAT | O_TRUNC);
        if (!made) return std::move(made).error();
        device_ = BlockDevice::under(path_);
        for (std::uint64_t at = 0; at < kTrafficFileBytes; at += kBulkBytes) {
            WALRUS_RETURN_IF_ERROR(write_all_at(made->get(), block_.span(), at, path_));
        }
        if (::fdatasync(made->get()) != 0) return os_error("sync", path_, errno);
        auto direct = open_file(path_, O_RDWR | O_DIRECT);
        if (direct) file_ = std::move(*direct);
        return file_.valid();
    }

    Result<HostWindow> window(Traffic traffic, std::uint64_t window_ns) {
        HostWindow window{.traffic = traffic, .elapsed_ns = 0, .steal_us = 0, .device = {}};
        const DeviceCounters device = device_.counters();
        const std::uint64_t stolen_us = stolen_time_us();
        const std::uint64_t begin_ns = clock_.monotonic_ns();
        WALRUS_RETURN_IF_ERROR(write_until(traffic, begin_ns + window_ns));
        window.elapsed_ns = clock_.monotonic_ns() - begin_ns;
        window.steal_us = stolen_time_us() - stolen_us;
        window.device = device_.counters() - device;
        return window;
    }

private:
    Status write_until(Traffic traffic, std::uint64_t end_ns) {
        if (traffic == Traffic::kNone) {
            clock_.wait_until(end_ns);
            return {};
        }
        const std::uint64_t size = traffic == Traffic::kBulk ? kBulkBytes : kSmallBytes;
        const iovec piece{.iov_base = block_.data(), .iov_len = size};
        const int flags = traffic == Traffic::kSynced ? RWF_DSYNC : 0;
        for (std::uint64_t at = 0; clock_.monotonic_ns() < end_ns;
             at = (at + size) % kTrafficFileBytes) {
            const ssize_t written =
                ::pwritev2(file_.get(), &piece, 1, static_cast<off_t>(at), flags);
            if (written != static_cast<ssize_t>(size)) return os_error("write", path_, errno);
        }
        return {};
    }

    const std::string path_;
    PacedClock& clock_;
    BlockDevice device_;
    FileDescriptor file_;
    AlignedBuffer block_{kBulkBytes};
};

double share_of(const HostWindow& window) {
    return static_cast<double>(window.steal_us) * 1e3 /
           static_cast<double>(std::max<std::uint64_t>(1, window.elapsed_ns));
}

// Of the quietest window without traffic; more than any when there is none.
double lowest_share_without_traffic(std::span<const HostWindow> windows) {
    double lowest = std::numeric_limits<double>::max();
    for (const HostWindow& window : windows) {
        if (window.traffic == Traffic::kNone) lowest = std::min(lowest, share_of(window));
    }
    return lowest;
}

// The lowest price of one `unit` in windows of this kind, without the share that the host takes
// anyway and what `cost` explains already.
template <class Unit>
double lowest_price(std::span<const HostWindow> windows, Traffic traffic, double share_anyway,
                    const HostCost& cost, Unit unit) {
    double lowest = std::numeric_limits<double>::max();
    for (const HostWindow& window : windows) {
        const auto units = static_cast<double>(unit(window.device));
        if (window.traffic != traffic || units == 0) continue;
        const double share = std::max(0.0, share_of(window) - share_anyway);
        const double left_ns =
            share * static_cast<double>(window.elapsed_ns) - cost.explained_us(window.device) * 1e3;
        lowest = std::min(lowest, std::max(0.0, left_ns) / units);
    }
    return lowest == std::numeric_limits<double>::max() ? 0 : lowest;
}

}  // namespace

std::string_view traffic_name(Traffic traffic) {
    return kTrafficNames.at(static_cast<std::size_t>(traffic));
}

double HostCost::explained_us(const DeviceCounters& device) const {
    const auto bytes = static_cast<double>(device.read_bytes + device.written_bytes);
    const auto requests = static_cast<double>(device.reads + device.writes);
    const auto flushes = static_cast<double>(device.flushes);
    return (bytes * ns_per_byte + requests * ns_per_request + flushes * ns_per_flush) / 1e3;
}

HostCost host_cost_of(std::span<const HostWindow> windows) {
    const double anyway = lowest_share_without_traffic(windows);
    if (anyway > kQuietShare) return {};
    HostCost cost;
    cost.known = true;
    // From the coarsest kind to the finest: each is charged with what the ones before explain.
    cost.ns_per_byte = lowest_price(windows, Traffic::kBulk, anyway, cost,
                                    [](const DeviceCounters& d) { return d.written_bytes; });
    cost.ns_per_request = lowest_price(windows, Traffic::kSmall, anyway, cost,
                                       [](const DeviceCounters& d) { return d.writes; });
    cost.ns_per_flush = lowest_price(windows, Traffic::kSynced, anyway, cost,
                                     [](const DeviceCounters& d) { return d.flushes; });
    return cost;
}

Result<std::vector<HostWindow>> measure_host_windows(const std::string& directory,
                                                     std::uint64_t window_ns, PacedClock& clock) {
    std::vector<HostWindow> windows;
    TrafficMaker maker(directory + "/host-cost", clock);
    const auto ready = maker.prepare();
    if (!ready) return ready.error();
    if (!*ready) return windows;
    const Spinners spinners;
    for (int round = 0; round < kHostRounds; ++round) {
        for (const Traffic traffic :
             {Traffic::kNone, Traffic::kBulk, Traffic::kSmall, Traffic::kSynced}) {
            auto window = maker.window(traffic, window_ns);
            if (!window) return std::move(window).error();
            windows.push_back(*window);
            if (traffic == Traffic::kBulk && window->steal_us == 0) return windows;
        }
    }
    return windows;
}

}  // namespace walrus::harness
