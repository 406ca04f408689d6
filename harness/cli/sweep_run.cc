#include "harness/cli/sweep_run.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <utility>

#include "harness/cli/progress.h"
#include "harness/driver/private_directory.h"
#include "harness/runner/child_process.h"

namespace walrus::harness {
namespace {

// So many errors in a row mean that the cluster or the host is unusable.
constexpr std::size_t kMaxConsecutiveCellErrors = 3;

ExitCode sweep_failure(const Error& error, ExitCode code) {
    complain(error);
    return code;
}

std::string time_in_words(std::uint64_t seconds) {
    const std::uint64_t minutes = (seconds + 30) / 60;
    if (seconds < 90) return fmt::format("{} s", seconds);
    if (minutes < 90) return fmt::format("{} min", minutes);
    return fmt::format("{} h {} min", minutes / 60, minutes % 60);
}

std::string sweep_outlook(const Sweep& sweep) {
    const auto finished = std::ranges::count_if(sweep.results, &CellResult::is_finished);
    return fmt::format("{} of {} cells are finished, and the rest takes about {}", finished,
                       sweep.results.size(),
                       time_in_words(expected_seconds(sweep.plan, sweep.results, 0)));
}

std::string json_line(const nlohmann::json& document) {
    return document.dump(1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
}

ExitCode sweep_exit_code(const Sweep& sweep) {
    const auto has = [&](CellStatus status) {
        return std::ranges::count(sweep.results, status, &CellResult::status) > 0;
    };
    if (exit_code_of_signal() != ExitCode::kOk) return exit_code_of_signal();
    if (has(CellStatus::kViolation)) return ExitCode::kSafetyViolation;
    if (has(CellStatus::kPending)) return ExitCode::kSetupFailed;
    if (has(CellStatus::kError)) return ExitCode::kFailure;
    if (has(CellStatus::kInconclusive)) return ExitCode::kInconclusive;
    const auto holds = [&](const CellResult& result) { return holds_target(sweep, result); };
    if (std::ranges::any_of(sweep.results, holds)) return ExitCode::kOk;
    // A target inside a cell's range is neither held nor missed.
    const auto may_hold = [&](const CellResult& result) {
        const std::uint64_t failed = result.range.failed_per_s;
        return sweep.plan.target_per_s > 0 && (failed == 0 || failed > sweep.plan.target_per_s);
    };
    return std::ranges::any_of(sweep.results, may_hold) ? ExitCode::kInconclusive
                                                        : ExitCode::kExpectationMissed;
}

class SweepRun {
public:
    SweepRun(const RunArguments& arguments, Sweep& sweep, const Registry& registry, Prover* prover,
             const Terminal& terminal)
        : arguments_(arguments),
          sweep_(sweep),
          registry_(registry),
          prover_(prover),
          terminal_(terminal) {}

    // Runs the unfinished cells until a signal arrives.  Fails if the sweep cannot continue.
    Status run() {
        if (!terminal_.is_quiet)
            fmt::print(stderr, "sweep in {}: {}\n", arguments_.out, sweep_outlook(sweep_));
        std::size_t errors = 0;
        for (std::size_t i = 0; i < sweep_.results.size() && noted_signal() == 0; ++i) {
            if (sweep_.results[i].is_finished()) continue;
            // A cell that fails again must not keep a resumed sweep from reaching the later ones.
            const bool is_retry = sweep_.results[i].status == CellStatus::kError;
            WALRUS_RETURN_IF_ERROR(run_cell(i));
            WALRUS_RETURN_IF_ERROR(write_sweep_reports(arguments_.out, sweep_));
            errors = sweep_.results[i].status == CellStatus::kError && !is_retry ? errors + 1 : 0;
            if (errors == kMaxConsecutiveCellErrors && i + 1 < sweep_.results.size()) {
                return Error{Errc::kIo, fmt::format("the sweep stopped after {} errors in a row",
                                                    kMaxConsecutiveCellErrors)};
            }
        }
        return {};
    }

    // Returns the directory that has a subdirectory for the data of each cell.
    std::string data_root() const {
        if (arguments_.data.empty()) return arguments_.out + "/data";
        // Several sweeps can share --data, and a resumed sweep must find its own leftovers.
        std::error_code ignored;
        const std::string out = std::filesystem::canonical(arguments_.out, ignored);
        return fmt::format("{}/sweep-{}", arguments_.data, sha256_hex(out).substr(0, 12));
    }

private:
    // Runs one cell and stores its result.  Fails if the cell left no bundle.
    Status run_cell(std::size_t index) {
        const SweepCell& cell = sweep_.plan.cells[index];
        RunArguments own = arguments_;
        own.out = fmt::format("{}/{}", arguments_.out, cell_path(index));
        own.data = fmt::format("{}/{}", data_root(), index + 1);
        sweep_.results[index] = {};
        WALRUS_RETURN_IF_ERROR(discard_cell(cell, own.out, own.data));
        run_benchmark(own, cell.scenario, registry_, cell_terminal(index), prover_);
        auto result = read_cell(arguments_.out, sweep_.plan, index);
        if (!result) return std::move(result).error();
        sweep_.results[index] = std::move(*result);
        if (sweep_.results[index].status == CellStatus::kPending) {
            if (noted_signal() != 0) return {};
            return Error{Errc::kIo, fmt::format("the sweep stopped at cell {}", index + 1)};
        }
        if (terminal_.is_quiet) return {};
        const std::uint64_t left_s = expected_seconds(sweep_.plan, sweep_.results, index + 1);
        fmt::print(stderr, "[{}/{}{}] {} / {}: {}\n", index + 1, sweep_.results.size(),
                   left_s == 0 ? "" : fmt::format(", about {} left", time_in_words(left_s)),
                   cell.row().name, cell.system().name, describe_cell(sweep_.results[index]));
        return {};
    }

    // Returns a terminal whose progress line counts cells instead of repetitions.
    Terminal cell_terminal(std::size_t index) const {
        Terminal own = terminal_;
        own.progress_lines = !terminal_.is_quiet;
        own.cell_progress = [sink = make_progress_sink(own), index,
                             cells = sweep_.results.size()](Progress progress) {
            progress.done = static_cast<std::uint32_t>(index);
            progress.total = static_cast<std::uint32_t>(cells);
            if (progress.live.empty()) progress.live = fmt::format("search {}", progress.round + 1);
            if (sink) sink(progress);
        };
        return own;
    }

    const RunArguments& arguments_;
    Sweep& sweep_;
    const Registry& registry_;
    Prover* prover_;
    const Terminal& terminal_;
};

}  // namespace

ExitCode run_sweep(const RunArguments& arguments, SweepPlan plan, const Registry& registry,
                   Prover* prover, const Terminal& terminal) {
    const std::string& directory = arguments.out;
    const auto lock = lock_sweep_directory(directory);
    if (!lock) return sweep_failure(lock.error(), ExitCode::kSetupFailed);
    auto sweep = resume_sweep(directory, std::move(plan));
    if (!sweep) return sweep_failure(sweep.error(), ExitCode::kUsage);
    Status prepared = make_private_directory(directory);
    if (prepared) prepared = write_sweep_plan(directory, sweep->plan);
    if (!prepared) return sweep_failure(prepared.error(), ExitCode::kSetupFailed);

    SweepRun run(arguments, *sweep, registry, prover, terminal);
    const Status ran = run.run();
    std::error_code ignored;
    std::filesystem::remove(run.data_root(), ignored);  // It stays unless it is empty.
    Status written = write_sweep_reports(directory, *sweep);
    if (written) written = write_manifest(directory);
    if (terminal.output == Output::kJson) {
        nlohmann::json document = sweep_json(*sweep);
        document["directory"] = directory;
        fmt::print("{}", json_line(document));
    } else {
        fmt::print("\n{0}\nreport: {1}/report.html\ntable:  {1}/sweep.csv\n",
                   render_sweep_text(*sweep), directory);
    }
    std::fflush(stdout);
    if (!ran) complain(ran.error());
    if (!written) complain(written.error());
    if (!std::ranges::all_of(sweep->results, &CellResult::is_finished)) {
        fmt::print(stderr, "walrus-harness: {}. To resume, run the same command with --out {}\n",
                   sweep_outlook(*sweep), directory);
    }
    const ExitCode code = sweep_exit_code(*sweep);
    return written || code != ExitCode::kOk ? code : ExitCode::kFailure;
}

ExitCode preview_sweep(const RunArguments& arguments, SweepPlan plan, Output output) {
    const std::size_t cells = plan.cells.size();
    const auto sweep = arguments.out.empty()
                           ? Sweep{std::move(plan), std::vector<CellResult>(cells)}
                           : resume_sweep(arguments.out, std::move(plan));
    if (!sweep) return sweep_failure(sweep.error(), ExitCode::kUsage);
    if (output == Output::kJson) {
        nlohmann::json document = sweep_json(*sweep);
        document["expected_s"] = expected_seconds(sweep->plan, sweep->results, 0);
        fmt::print("{}", json_line(document));
    } else {
        fmt::print("{}\n{}\n", render_sweep_text(*sweep), sweep_outlook(*sweep));
    }
    return ExitCode::kOk;
}

ExitCode report_sweep(const std::string& directory, const std::string& format,
                      const std::string& out, bool writes) {
    const auto sweep = read_sweep(directory);
    if (!sweep) return sweep_failure(sweep.error(), ExitCode::kFailure);
    if (writes) {
        Status written = write_sweep_reports(directory, *sweep);
        if (written) written = write_manifest(directory);
        if (!written) return sweep_failure(written.error(), ExitCode::kFailure);
        fmt::print("{}/report.html\n", directory);
        return ExitCode::kOk;
    }
    const std::string text = format == "text"   ? render_sweep_text(*sweep)
                             : format == "md"   ? render_sweep_markdown(*sweep)
                             : format == "html" ? render_sweep_page(*sweep)
                             : format == "csv"  ? render_sweep_csv(*sweep)
                             : format == "json" ? json_line(sweep_json(*sweep))
                                                : "";
    if (text.empty()) {
        return sweep_failure({Errc::kInvalidArgument,
                              fmt::format("report: a sweep has the formats text, md, html, csv and "
                                          "json; for {}, pass a cell such as {}/{}",
                                          format, directory, cell_path(0))},
                             ExitCode::kUsage);
    }
    if (out.empty()) fmt::print("{}", text);
    const Status written = out.empty() ? Status() : write_whole_file(out, text);
    return written ? ExitCode::kOk : sweep_failure(written.error(), ExitCode::kFailure);
}

}  // namespace walrus::harness
