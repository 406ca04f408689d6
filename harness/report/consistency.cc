#include "harness/report/consistency.h"

#include <fmt/format.h>

#include <algorithm>
#include <numeric>
#include <set>

#include "harness/metrics/quiet.h"

namespace walrus::harness {
namespace {

class Finder {
public:
    void check(bool holds, const std::string& at, const std::string& what) {
        if (!holds) found_.push_back(at + ": " + what);
    }

    void check_histogram(const Histogram& histogram, const std::string& at) {
        const auto buckets = histogram.buckets();
        if (buckets.empty()) return;
        const auto first = Histogram::bucket_range(buckets.front().first);
        const auto last = Histogram::bucket_range(buckets.back().first);
        check(first.first <= histogram.min() && histogram.min() <= first.second, at + "/min",
              fmt::format("{} is not in the first bucket [{}, {}]", histogram.min(), first.first,
                          first.second));
        check(last.first <= histogram.max() && histogram.max() <= last.second, at + "/max",
              fmt::format("{} is not in the last bucket [{}, {}]", histogram.max(), last.first,
                          last.second));
        double least = 0;
        double most = 0;
        for (const auto& [index, count] : buckets) {
            const auto [low, high] = Histogram::bucket_range(index);
            least += static_cast<double>(low) * static_cast<double>(count);
            most += static_cast<double>(high) * static_cast<double>(count);
        }
        // Sums of many doubles lose their last bits.
        check(histogram.sum() >= least * (1 - 1e-9) && histogram.sum() <= most * (1 + 1e-9),
              at + "/sum",
              fmt::format("{} is not between {} and {}, as the buckets demand", histogram.sum(),
                          least, most));
    }

    void check_repetition(const Repetition& repetition, const std::string& at) {
        const WriteFigures& write = repetition.write;
        check(write.window_ns > 0, at + "/write/window_ns", "is 0");
        check(write.latency_ns.count() == write.appends, at + "/write/appends",
              fmt::format("{} appends, but {} latencies", write.appends, write.latency_ns.count()));
        check(write.records >= write.appends, at + "/write/records",
              fmt::format("{} records in {} appends", write.records, write.appends));
        check_histogram(write.latency_ns, at + "/write/latency_ns");
        const std::uint64_t in_series =
            std::accumulate(write.series.begin(), write.series.end(), std::uint64_t{0});
        check(write.series.empty() || in_series == write.records, at + "/write/series",
              fmt::format("adds up to {}, not to the {} records", in_series, write.records));
        for (const auto* quantiles :
             {&write.series_p50_ns, &write.series_p99_ns, &write.series_max_ns}) {
            check(quantiles->empty() || quantiles->size() == write.series.size(),
                  at + "/write/series",
                  fmt::format("has {} intervals, its latencies {}", write.series.size(),
                              quantiles->size()));
        }
        const bool is_confirmed =
            !write.search.empty() && write.search.back().confirms && write.search.back().sustained;
        const std::uint64_t confirmed = is_confirmed ? write.search.back().rate_per_s : 0;
        check(write.sustained_rate_per_s == confirmed, at + "/write/sustained_rate_per_s",
              fmt::format("{}, but the steps of the search confirm {}", write.sustained_rate_per_s,
                          confirmed));
        check_histogram(write.after_window_ns, at + "/write/after_window_ns");
        check_histogram(write.delay_ns, at + "/write/delay_ns");
        check_histogram(write.service_ns, at + "/write/service_ns");
        check_histogram(repetition.read.latency_ns, at + "/read/latency_ns");
        check_histogram(repetition.floor.overwrite_ns, at + "/floor/overwrite_ns");
        check_histogram(repetition.floor.append_ns, at + "/floor/append_ns");
        if (repetition.checked) check_read_back(repetition, at + "/read_back/verdict");
    }

    // What one repetition has from its row.
    void check_plan(const Row& row, const Repetition& repetition, const std::string& at) {
        const bool by_time = row.measure == Measure::kAppend || row.measure == Measure::kTail;
        const std::uint64_t planned_ns = row.workload.duration_ns;
        const bool is_as_planned = repetition.write.cut_short.empty()
                                       ? repetition.write.window_ns == planned_ns
                                       : repetition.write.window_ns <= planned_ns;
        check(!by_time || row.workload.max_bytes > 0 || is_as_planned, at + "/write/window_ns",
              fmt::format("{}, but the row says {}", repetition.write.window_ns, planned_ns));
        const bool reads = row.measure == Measure::kScan || row.measure == Measure::kRestart;
        const bool silent = repetition.disturbance.empty() && repetition.rejected.empty();
        const std::string others =
            use_of_others(reads ? repetition.read_back.activity : repetition.write.activity);
        check(others.empty() || !silent, at + "/disturbance", "is empty, but " + others);
    }

    // Each system took every round, at its turn, and stands where the row names it.
    void check_turns(const RunResult& result, std::size_t row_index, const std::string& at) {
        const RowResult& row = result.rows[row_index];
        const bool same =
            std::ranges::equal(row.systems, row.row.systems, {}, &SystemResult::system);
        check(same, at + "/systems", "are not those of the row, in its order");
        for (std::size_t index = 0; same && index < row.systems.size(); ++index) {
            const SystemResult& system = row.systems[index];
            const std::string here = fmt::format("{}/systems/{}/repetitions", at, index);
            std::set<std::uint32_t> rounds;
            bool in_turn = true;
            for (const Repetition& repetition : system.repetitions) {
                rounds.insert(repetition.round);
                const std::size_t turn = repetition.position + repetition.round + row_index;
                in_turn = in_turn && turn % row.systems.size() == index;
            }
            check(in_turn, here, "were taken at another system's turn");
            check(!result.complete || !system.skipped.empty() ||
                      rounds.size() == result.scenario.repetitions,
                  here,
                  fmt::format("are of {} rounds, and the run had {}", rounds.size(),
                              result.scenario.repetitions));
        }
    }

    std::vector<std::string> take() { return std::move(found_); }

private:
    // "" while they left enough of the processors.
    static std::string use_of_others(const ActivityDelta& activity) {
        ActivityDelta theirs;
        theirs.elapsed_ns = activity.elapsed_ns;
        theirs.other_cpu_share = activity.other_cpu_share;
        return disturbance(theirs);
    }

    void check_read_back(const Repetition& repetition, const std::string& at) {
        const Verdict& verdict = repetition.read_back.verdict;
        check(verdict.acknowledged >= repetition.write.records, at + "/acknowledged",
              fmt::format("{}, but {} records were acknowledged within the window alone",
                          verdict.acknowledged, repetition.write.records));
        const std::uint64_t lost = verdict[AnomalyKind::kLostWrite].count;
        check(verdict.read + lost >= verdict.acknowledged, at + "/read",
              fmt::format("{} records read and {} lost of {} acknowledged", verdict.read, lost,
                          verdict.acknowledged));
    }

    std::vector<std::string> found_;
};

}  // namespace

std::vector<std::string> contradictions(const RunResult& result) {
    Finder finder;
    finder.check_histogram(result.floor.overwrite_ns, "/floor/overwrite_ns");
    finder.check_histogram(result.floor.append_ns, "/floor/append_ns");
    finder.check(result.quick || result.command_line.find(" --quick") == std::string::npos,
                 "/run/quick", "is false, but the command line says --quick");
    finder.check(result.rows.size() == result.scenario.rows.size(), "/rows",
                 fmt::format("has {} rows, and the scenario has {}", result.rows.size(),
                             result.scenario.rows.size()));
    for (std::size_t row = 0; row < result.rows.size(); ++row) {
        finder.check_turns(result, row, fmt::format("/rows/{}", row));
        const auto& systems = result.rows[row].systems;
        for (std::size_t system = 0; system < systems.size(); ++system) {
            const auto& repetitions = systems[system].repetitions;
            for (std::size_t i = 0; i < repetitions.size(); ++i) {
                if (!repetitions[i].error.empty()) continue;
                const std::string at =
                    fmt::format("/rows/{}/systems/{}/repetitions/{}", row, system, i);
                finder.check_repetition(repetitions[i], at);
                finder.check_plan(result.rows[row].row, repetitions[i], at);
            }
        }
    }
    return finder.take();
}

}  // namespace walrus::harness
