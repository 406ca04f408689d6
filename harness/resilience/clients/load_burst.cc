#include "harness/resilience/clients/load_burst.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <sstream>

#include "harness/driver/file_descriptor.h"
#include "harness/resilience/fault/fault.h"

namespace walrus::harness {
namespace {

struct HostCpuTicks {
    std::uint64_t used = 0;
    std::uint64_t total = 0;
};

// Reads the totals of /proc/stat.  observe_activity() lists all processes, which would delay a
// burst.
HostCpuTicks read_host_cpu_ticks() {
    constexpr int kIdleColumn = 3;
    constexpr int kIoWaitColumn = 4;
    constexpr int kStealColumn = 7;
    std::istringstream fields(read_whole_file("/proc/stat").value_or(""));
    std::string label;
    fields >> label;
    HostCpuTicks ticks;
    std::uint64_t value = 0;
    for (int column = 0; column <= kStealColumn && fields >> value; ++column) {
        ticks.total += value;
        if (column != kIdleColumn && column != kIoWaitColumn) ticks.used += value;
    }
    return ticks;
}

class LoadBurst final : public Fault {
public:
    LoadBurst(std::uint64_t factor, LoadPace& pace, PacedClock& clock, HistoryWriter& history)
        : factor_(factor), pace_(pace), clock_(clock), history_(history) {}

    Result<std::string> inject() override {
        before_ = read_host_cpu_ticks();
        pace_.set_factor(clock_.monotonic_ns(), factor_);
        return fmt::format("records are due at {} times the usual rate", factor_);
    }

    Result<std::string> heal() override {
        pace_.set_factor(clock_.monotonic_ns(), 1);
        return std::string("records are due at the usual rate again");
    }

    Result<std::string> await_healed() override {
        constexpr std::uint64_t kSaturatedPercent = 85;
        const HostCpuTicks after = read_host_cpu_ticks();
        if (100 * (after.used - before_.used) > kSaturatedPercent * (after.total - before_.total)) {
            history_.busy("fault: the host's CPUs were saturated during the load burst");
        }
        return std::string();
    }

private:
    const std::uint64_t factor_;
    LoadPace& pace_;
    PacedClock& clock_;
    HistoryWriter& history_;
    HostCpuTicks before_;
};

}  // namespace

void LoadPace::set_factor(std::uint64_t now_ns, std::uint64_t factor) {
    const std::lock_guard lock(mutex_);
    const Change last = changes_.back();
    changes_.push_back({now_ns, last.usual_ns + (now_ns - last.at_ns) * last.factor, factor});
}

std::uint64_t LoadPace::due_ns(std::uint64_t usual_ns) const {
    const std::lock_guard lock(mutex_);
    const Change change =
        *std::prev(std::ranges::upper_bound(changes_, usual_ns, {}, &Change::usual_ns));
    return change.at_ns + (usual_ns - change.usual_ns) / change.factor;
}

std::unique_ptr<Fault> make_load_burst(std::uint64_t factor, LoadPace& pace, PacedClock& clock,
                                       HistoryWriter& history) {
    return std::make_unique<LoadBurst>(factor, pace, clock, history);
}

}  // namespace walrus::harness
