#include "harness/workload/window_limit.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>

#include "harness/driver/settings.h"
#include "harness/workload/client_limit.h"

namespace walrus::harness {
namespace {

constexpr std::uint32_t kLargerWindowFactor = 4;
// The gain in rate that noise is not expected to explain.
constexpr double kClearGain = 1.5;
constexpr double kKeptUpShare = 0.9;
constexpr int kProbeRounds = 2;
// Records that take longer than this from the send to the acknowledgement have queued in the
// system, and probes with a larger window would take minutes.
constexpr std::uint64_t kMaxProbedServiceNs = 2'000'000'000;
constexpr std::uint64_t kMinProbeWarmupNs = 200'000'000;
constexpr std::uint64_t kProbeDurationPerWarmup = 5;

// What a probe achieved.
struct ProbeOutcome {
    double records_per_s = 0;
    std::uint64_t p99_ns = 0;
};

// Offers one rate with the row's window and with a larger one.
class WindowComparison {
public:
    WindowComparison(const Row& row, const RunWindowProbe& run_probe, std::uint64_t rate_per_s,
                     PhaseReport& measured)
        : row_(row), run_probe_(run_probe), rate_per_s_(rate_per_s), measured_(measured) {}

    // Returns the evidence if the larger window comes clearly closer to the rate, or "".  Every
    // round must show that, so that the end of a stall is not taken for the window's effect.
    std::string limit_of_fixed_rate() {
        std::string found;
        for (int round = 0; round < kProbeRounds; ++round) {
            const auto own = probe(1);
            if (!own || own->records_per_s >= kReachedRateShare * rate()) return "";
            const auto larger = probe(kLargerWindowFactor);
            const double needed =
                std::min(kClearGain * own->records_per_s, (own->records_per_s + rate()) / 2);
            if (!larger || larger->records_per_s <= needed) return "";
            found = evidence(*own, *larger);
        }
        return found;
    }

    // Returns the evidence if only the larger window sustains the rate, or "".  As in the search, a
    // failure is repeated once.
    std::string limit_of_search() {
        for (int round = 0; round < kProbeRounds; ++round) {
            const auto larger = probe(kLargerWindowFactor);
            if (!larger) return "";
            if (!keeps_up(*larger)) continue;
            const auto own = probe(1);
            return !own || keeps_up(*own) ? "" : evidence(*own, *larger);
        }
        return "";
    }

private:
    double rate() const { return static_cast<double>(rate_per_s_); }

    bool keeps_up(const ProbeOutcome& outcome) const {
        return outcome.records_per_s >= kKeptUpShare * rate() && outcome.p99_ns <= row_.p99_ns;
    }

    // Runs a probe with `factor` times the row's window.  Returns nothing after an error.
    std::optional<ProbeOutcome> probe(std::uint32_t factor) {
        const std::uint64_t warmup_ns =
            std::max(kMinProbeWarmupNs, measured_.write.service_ns.quantile(0.5));
        auto report = run_probe_({.rate_per_s = rate_per_s_,
                                  .outstanding = factor * row_.workload.outstanding,
                                  .warmup_ns = warmup_ns,
                                  .duration_ns = kProbeDurationPerWarmup * warmup_ns});
        measured_.first_error = report ? report->first_error : report.error().message;
        if (!measured_.first_error.empty()) return std::nullopt;
        WriteFigures& write = report->write;
        write.latency_ns.merge(write.after_window_ns);
        if (row_.limits_end_to_end) write.latency_ns = report->read.latency_ns;
        return ProbeOutcome{.records_per_s = static_cast<double>(write.records) * 1e9 /
                                             static_cast<double>(write.window_ns),
                            .p99_ns = write.latency_ns.quantile(0.99)};
    }

    std::string evidence(const ProbeOutcome& own, const ProbeOutcome& larger) const {
        const auto text = [](const ProbeOutcome& outcome) {
            return fmt::format("{} records/s (p99 {})",
                               format_count(static_cast<std::uint64_t>(outcome.records_per_s)),
                               format_duration(outcome.p99_ns));
        };
        const std::uint32_t window = row_.workload.outstanding;
        return fmt::format(
            "its window (outstanding = {}) limits the rate. Of {} records/s offered, the system "
            "acknowledged {} with that window, and {} with a window of {}. Raise outstanding, or "
            "add producers",
            window, format_count(rate_per_s_), text(own), text(larger),
            kLargerWindowFactor * window);
    }

    const Row& row_;
    const RunWindowProbe& run_probe_;
    const std::uint64_t rate_per_s_;
    PhaseReport& measured_;
};

// Returns true if, by Little's law, the rate would at times fill half of the window.
bool can_fill_window(const Workload& workload, const WriteFigures& write,
                     std::uint64_t rate_per_s) {
    const double in_flight = static_cast<double>(rate_per_s) *
                             static_cast<double>(write.service_ns.quantile(0.99)) / 1e9;
    return 2 * in_flight >=
           static_cast<double>(producer_count(workload)) * workload.outstanding * workload.batch;
}

}  // namespace

void check_window_limit(const Row& row, const RunWindowProbe& run_probe, PhaseReport& measured) {
    WriteFigures& write = measured.write;
    const bool is_search = row.measure == Measure::kMaxRate;
    // The other measures read what was written, so a probe's records would change their result.
    if (!is_search && row.measure != Measure::kAppend && row.measure != Measure::kTail) return;
    // A transaction replaces the window.
    if (row.workload.stream.transaction > 0) return;
    if (!measured.first_error.empty() || write.client_errors > 0) return;
    if (!is_search && has_reached_offered_rate(write, {})) return;
    const std::uint64_t rate_per_s =
        is_search ? static_cast<std::uint64_t>(kClearGain *
                                               static_cast<double>(write.sustained_rate_per_s))
                  : write.offered_rate_per_s;
    if (row.max_rate_per_s > 0 && rate_per_s > row.max_rate_per_s) return;
    if (!can_fill_window(row.workload, write, rate_per_s) ||
        write.service_ns.quantile(0.5) > kMaxProbedServiceNs) {
        return;
    }
    WindowComparison comparison(row, run_probe, rate_per_s, measured);
    const std::string evidence =
        is_search ? comparison.limit_of_search() : comparison.limit_of_fixed_rate();
    if (!evidence.empty()) write.counters[kWindowLimit] = evidence;
}

}  // namespace walrus::harness
