#include "harness/report/steady_state.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "harness/driver/settings.h"
#include "harness/metrics/warm_broker.h"
#include "harness/report/limit_classifier.h"
#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

constexpr std::size_t kMinTrendRounds = 3;
constexpr double kMinTrendGain = 1.25;
constexpr double kMinImprovingPairShare = 0.8;
// Smaller growth within a window is jitter.
constexpr double kMinLatencyGrowthNs = 10e6;
constexpr double kMinLagGrowthSeconds = 0.1;
constexpr double kMinLagGrowthRecords = 10;

// Returns how many times better the later half of the rounds was than the earlier half.  Returns 1
// unless the halves do not overlap and most pairs of rounds show an improvement.
double gain_over_rounds(const std::vector<double>& rounds) {
    if (rounds.size() < kMinTrendRounds) return 1;
    const std::vector<double> early(rounds.begin(), rounds.begin() + std::ssize(rounds) / 2);
    const std::vector<double> late(rounds.end() - std::ssize(early), rounds.end());
    if (median(early) <= 0 || std::ranges::min(late) <= std::ranges::max(early)) return 1;
    double pairs = 0;
    double improving = 0;
    for (std::size_t later = 1; later < rounds.size(); ++later) {
        for (std::size_t earlier = 0; earlier < later; ++earlier) {
            ++pairs;
            if (rounds[later] > rounds[earlier]) ++improving;
        }
    }
    return improving / pairs >= kMinImprovingPairShare ? median(late) / median(early) : 1;
}

// Returns true if the median of `series` rises from each third to the next, and in all doubles and
// grows by `min_growth`.  A single spike does not count.
bool keeps_growing(const std::vector<std::uint64_t>& series, double min_growth) {
    const std::ptrdiff_t third = std::ssize(series) / 3;
    if (third < 2) return false;
    const double first = median({series.begin(), series.begin() + third});
    const double middle = median({series.begin() + third, series.end() - third});
    const double last = median({series.end() - third, series.end()});
    return first < middle && middle < last && last >= std::max(2 * first, first + min_growth);
}

// Returns the busy share of all CPUs of the host, or 0 if it is not known.
double host_cpu_share(const RunResult& result, const ActivityDelta& activity) {
    const auto cpus = result.host.find("cpu_count");
    const std::uint64_t available_us =
        cpus == result.host.end() ? 0 : leading_number(cpus->second) * activity.elapsed_ns / 1000;
    if (available_us == 0) return 0;
    return std::min(
        1.0, static_cast<double>(activity.total.busy_us) / static_cast<double>(available_us));
}

}  // namespace

std::string warm_up_evidence(const RunResult& result, const Line& line) {
    if (line.compiler_share > kMaxWarmCompilerShare) {
        return fmt::format("JIT compilers used {:.0f} % of the brokers' CPU time",
                           line.compiler_share * 100);
    }
    const RowResult& row = result.rows[line.row_index];
    for (const Repetition& repetition : row.systems[line.system_index].repetitions) {
        const Settings& config = repetition.write.effective_config;
        const auto warm_up = config.find("warm_up");
        if (warm_up != config.end() && warm_up->second.starts_with("not yet stable"))
            return fmt::format("it was {}; raise the setting warm_up", warm_up->second);
    }
    // A system that is started again for each round cannot carry anything into the next one.
    if (!keeps_servers(row.row)) return "";
    const double gain = gain_over_rounds(goodnesses(row.row, row.systems[line.system_index], 0.5));
    if (gain < kMinTrendGain) return "";
    return fmt::format("the later rounds were {:.1f} times as fast as the earlier ones", gain);
}

std::string saturation_evidence(const RunResult& result, const Line& line) {
    const RowResult& row = result.rows[line.row_index];
    if (!is_judged_by_latency(row.row)) return "";
    if (line.missed_rate) {
        return fmt::format("it reached {} of {} records/s",
                           format_count(static_cast<std::uint64_t>(line.figure)),
                           format_count(line.offered_per_s));
    }
    const double min_lag_growth =
        row.row.workload.readers *
        std::max(kMinLagGrowthRecords,
                 kMinLagGrowthSeconds * static_cast<double>(line.offered_per_s));
    std::uint32_t with_growing_lag = 0;
    std::uint32_t with_growing_latency = 0;
    std::vector<double> cpu_shares;
    for (const Repetition& repetition : row.systems[line.system_index].repetitions) {
        if (!repetition.measured()) continue;
        if (keeps_growing(repetition.read.backlog, min_lag_growth)) ++with_growing_lag;
        if (keeps_growing(repetition.write.series_p50_ns, kMinLatencyGrowthNs))
            ++with_growing_latency;
        cpu_shares.push_back(host_cpu_share(result, repetition.write.activity));
    }
    const auto is_usual = [&](std::uint32_t rounds) {
        return rounds > 0 && 2 * rounds >= line.repetitions;
    };
    if (is_usual(with_growing_lag)) return "the consumer lag kept growing during the window";
    if (is_usual(with_growing_latency)) return "the latency kept growing during the window";
    // An embedded engine runs on the load's own threads, which may spin until a record is due.
    if (line.level != Level::kServer || median(cpu_shares) < kSaturatedHostShare) return "";
    return fmt::format("this host's CPUs were {:.0f} % busy", median(cpu_shares) * 100);
}

}  // namespace walrus::harness
