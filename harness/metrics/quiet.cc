#include "harness/metrics/quiet.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>
#include <vector>

namespace walrus::harness {
namespace {

// Times of processes are counted in ticks of 10 ms; a total may be off by one at either end.
constexpr double kTickS = 0.010;
constexpr double kTickAllowanceS = 2 * kTickS;
// Bytes that a log daemon or a journal writes now and then.
constexpr double kIoAllowanceBytes = 4 << 20;
// "Busy" is sampled by a timer, so it is off by about the square root of the number of samples that
// found somebody.  Four times that, and something on top, is no accident.
constexpr double kUnexplainedLimit = 0.10;
constexpr double kSampleS = 0.004;
constexpr double kSigmas = 4;
constexpr double kMinMentionedShare = 0.01;  // Messages show whole percentages.

double seconds_of(const ActivityDelta& delta) {
    return std::max(1e-3, static_cast<double>(delta.elapsed_ns) / 1e9);
}

// Of the steal, as a share of one processor; never more than there was.
double explained_share(const ActivityDelta& delta, const HostCost& cost) {
    const double share = cost.explained_us(delta.total.device) / 1e6 / seconds_of(delta);
    return std::min(share, delta.steal_share);
}

double tolerated_steal(const ActivityDelta& delta, const QuietLimits& limits) {
    return limits.steal_share + kTickAllowanceS / seconds_of(delta);
}

std::vector<std::string> reasons_of(const ActivityDelta& delta, const QuietLimits& limits) {
    const double seconds = seconds_of(delta);
    const double allowance = kTickAllowanceS / seconds;
    const double busy_s = static_cast<double>(delta.total.busy_us) / 1e6;
    const double sampling_error = kSigmas * std::sqrt(busy_s * kSampleS) / seconds;
    std::vector<std::string> reasons;
    const auto share = [&](double value, const char* text) {
        reasons.push_back(fmt::format(fmt::runtime(text), value * 100));
    };
    if (delta.other_cpu_share > limits.other_cpu_share + allowance) {
        share(delta.other_cpu_share, "other processes used {:.0f} % of a CPU");
    }
    if (delta.unexplained_cpu_share > kUnexplainedLimit + sampling_error) {
        share(delta.unexplained_cpu_share,
              "processes outside this container used {:.0f} % of a CPU");
    }
    const double explained = explained_share(delta, limits.host_cost);
    if (delta.steal_share - explained > tolerated_steal(delta, limits)) {
        share(delta.steal_share, "the hypervisor took {:.0f} % of a CPU (steal time)");
        if (explained >= kMinMentionedShare)
            share(explained, "the benchmark's own disk I/O explains {:.0f} % of it");
    }
    const auto others_bytes = static_cast<double>(delta.total.others_io_bytes);
    if (others_bytes > limits.other_io_bytes_per_s * seconds + kIoAllowanceBytes) {
        reasons.push_back(fmt::format("other processes read and wrote {:.0f} MiB/s",
                                      others_bytes / seconds / (1 << 20)));
    }
    return reasons;
}

}  // namespace

std::string disturbance(const ActivityDelta& delta, const QuietLimits& limits) {
    return fmt::format("{}", fmt::join(reasons_of(delta, limits), "; "));
}

bool steal_matters(const ActivityDelta& delta, const QuietLimits& limits) {
    return delta.steal_share > tolerated_steal(delta, limits);
}

std::string steal_explained(const ActivityDelta& delta, const QuietLimits& limits) {
    const double explained = explained_share(delta, limits.host_cost);
    // Steal that the I/O does not explain is a disturbance, and is reported as one.
    const bool is_explained = delta.steal_share - explained <= tolerated_steal(delta, limits);
    if (!is_explained || explained < delta.steal_share / 2 || !steal_matters(delta, limits))
        return "";
    return fmt::format(
        "CPU steal caused by the benchmark's own disk I/O: the hypervisor took {:.0f} % of a CPU, "
        "and that I/O accounts for {:.0f} % of a CPU",
        delta.steal_share * 100, explained * 100);
}

std::string idle_disturbance(const ActivityDelta& delta, const QuietLimits& limits) {
    std::vector<std::string> reasons = reasons_of(delta, limits);
    const auto waited = [&](std::uint64_t pressure_us, const char* what) {
        const double share = static_cast<double>(pressure_us) / 1e6 / seconds_of(delta);
        if (share <= limits.idle_pressure_share) return;
        reasons.push_back(
            fmt::format("other tasks waited for {} {:.0f} % of the time", what, share * 100));
    };
    waited(delta.total.cpu_pressure_us, "a CPU");
    waited(delta.total.io_pressure_us, "the disk");
    waited(delta.total.memory_pressure_us, "memory");
    return fmt::format("{}", fmt::join(reasons, "; "));
}

}  // namespace walrus::harness
