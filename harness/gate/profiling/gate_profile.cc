#include "harness/gate/profiling/gate_profile.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <nlohmann/json.hpp>
#include <set>

#include "harness/driver/secrets.h"
#include "harness/gate/command/command_meter.h"
#include "harness/gate/sides/side_environment.h"
#include "harness/metrics/paced_clock.h"
#include "harness/runner/profiled_round.h"
#include "harness/scenario/saved_scenario.h"
#include "walrus/base/printable.h"

namespace walrus::harness {
namespace {

constexpr std::size_t kMaxRows = 10;       // Of a scenario.
constexpr std::size_t kMaxBenchmarks = 5;  // Of one command.
// Each side runs at least twice, and a short one runs again until it has used about this much time.
constexpr std::uint64_t kRecordedNs = 2'000'000'000;
constexpr std::uint64_t kMaxRuns = 100;

using FiguresByTitle = std::map<std::string, BenchmarkFigure>;
// Runs one side once, and records it as the profile with the index `side`.  The base is 0.
using RecordSide = std::function<Status(Recorder& recorder, std::size_t side)>;

bool has_regressed(const GatedRow& row) {
    return row.outcome.verdict == GateVerdict::kRegressed;
}

// Returns the rows that ran on both sides.  Regressions come first, and then the largest losses.
std::vector<const GatedRow*> worst_first(const GateResult& result) {
    std::vector<const GatedRow*> rows;
    for (const GatedRow& row : result.rows)
        if (row.left_out.empty() && row.failed.empty() && !row.stored) rows.push_back(&row);
    std::ranges::stable_sort(rows, {}, [](const GatedRow* row) {
        return std::pair(!has_regressed(*row), row->outcome.change.value);
    });
    return rows;
}

// Returns the operations per second of a benchmark, or 0 if the figure is no time or rate.
double operations_per_s(const BenchmarkFigure& figure) {
    const bool is_speed = figure.unit == FigureUnit::kInverseSeconds ||
                          figure.unit == FigureUnit::kOperationsPerSecond;
    return is_speed && figure.metric.empty() && figure.error.empty() && figure.unjudged.empty()
               ? figure.value
               : 0;
}

class SideProfiler {
public:
    SideProfiler(const GateSubject& subject, const Registry& registry, const GateOptions& options,
                 const Workspace& workspace, const GateResult& result)
        : subject_(subject),
          options_(options),
          workspace_(workspace),
          rows_(worst_first(result)),
          jobs_(options.executable),
          taker_(registry, workspace, jobs_, {}) {}

    std::vector<ProfilePair> run(const std::vector<std::string>& commands, OutputFormat format) {
        if (commands.empty()) profile_scenario();
        for (const std::string& command : commands) {
            const auto directory = workspace_.make_directory("commands");
            if (!directory || noted_signal() != 0) break;
            profile_command({command, format}, CommandMeter(*directory, options_.rules.budget_ns));
            workspace_.remove_directory(*directory);
        }
        std::ranges::stable_partition(pairs_, &ProfilePair::has_regressed);
        return std::move(pairs_);
    }

private:
    const Build& build_of(std::size_t side) const {
        return side == 0 ? subject_.base : subject_.head;
    }

    // Adds a pair of profiles with the name, unit and notes of `blank`.  One run of a side takes
    // about `run_ns`.
    void add_pair(const Profile& blank, bool regressed, std::uint64_t run_ns,
                  const RecordSide& record) {
        if (noted_signal() != 0) return;
        options_.progress(fmt::format("{}: profiling both sides", blank.row));
        std::vector<Profile> sides = {blank, blank};
        const auto recorder =
            Recorder::start(sampling_period_ns(std::max(2 * run_ns, kRecordedNs)));
        Status status = recorder ? Status() : recorder.error();
        // The order is base, head, head, base, so that a drift of the host affects both alike.
        const std::uint64_t until_ns = machine_clock().monotonic_ns() + 2 * kRecordedNs;
        for (std::uint64_t i = 0; status && i < 2 * kMaxRuns && noted_signal() == 0; ++i) {
            if (i > 0 && i % 4 == 0 && machine_clock().monotonic_ns() >= until_ns) break;
            status = record(**recorder, (i + 1) / 2 % 2);
        }
        for (Profile& side : sides)
            if (!status) side.error = secrets_.mask(status.error().message);
        if (recorder) (*recorder)->finish(sides, [] { return noted_signal() != 0; });
        sides[0].system = "base";
        sides[1].system = "head";
        pairs_.push_back({std::move(sides[0]), std::move(sides[1]), regressed});
    }

    void profile_scenario() {
        std::vector<GateRow> waiting = gate_rows(subject_.scenario);
        for (const GatedRow* gated : rows_) {
            const auto row = std::ranges::find_if(waiting, [&](const GateRow& each) {
                return gated->is_tail
                           ? std::ranges::any_of(tail_metrics_of(each),
                                                 [&](auto metric) {
                                                     return gated->id ==
                                                            fmt::format("{}-{}", each.id,
                                                                        gate_metric_name(metric));
                                                 })
                           : gated->id == each.id;
            });
            if (row == waiting.end() || pairs_.size() == kMaxRows) continue;
            const std::string name = row->row.systems.size() > 1
                                         ? fmt::format("{} / {}", row->row.name, row->system.name)
                                         : row->row.name;
            add_pair({.row = name, .system = "", .unit = work_unit_of(row->row)},
                     has_regressed(*gated), row->row.workload.duration_ns,
                     [&](Recorder& recorder, std::size_t side) {
                         return record_row(*row, recorder, side);
                     });
            waiting.erase(row);
        }
    }

    // Starts one side afresh, warms it up, and records the row's duration.
    Status record_row(const GateRow& row, Recorder& recorder, std::size_t side) {
        const std::string label = fmt::format("profile-{}-{}", row.id, side == 0 ? "base" : "head");
        if (!is_engine(row.system) && !is_one_window(row.row)) {
            auto system = system_on(row.system, build_of(side));
            if (!system) return system.error();
            Job job;
            job.system = std::move(*system);
            job.row = row.row;
            job.seed = job.run_id = options_.seed;
            export_variables(build_of(side).variables);
            return take_profiled_repetition(taker_, std::move(job), label, recorder, side);
        }
        const auto running =
            start_side({.row = row, .build = build_of(side), .seed = options_.seed, .label = label},
                       {.workspace = workspace_, .jobs = jobs_, .taker = taker_});
        if (!running) return running.error();
        if (row.row.workload.warmup_ns > 0)
            WALRUS_RETURN_IF_ERROR((*running)->turn(row.row.workload.warmup_ns));
        return recorder.record(side, [&]() -> Result<SampleWindow> {
            const auto reading = (*running)->turn(row.row.workload.duration_ns);
            if (!reading) return reading.error();
            return SampleWindow{.work = static_cast<double>(reading->measured.write.records)};
        });
    }

    void profile_command(const BenchmarkCommand& command, const CommandMeter& meter) {
        const std::string text = mask_secret_argument(command.text);
        std::vector<const GatedRow*> rows = rows_;
        std::erase_if(rows, [&](const GatedRow* row) { return row->workload != text; });
        if (rows.empty() && options_.times) return;
        const std::uint64_t begin_ns = machine_clock().monotonic_ns();
        std::vector<FiguresByTitle> figures(2);
        for (std::size_t side = 0; side < 2; ++side) {
            // A failure is reported when the profiled run fails too.
            const auto measured = meter.measure(command, build_of(side));
            for (const BenchmarkFigure& figure : measured.value_or(std::vector<BenchmarkFigure>()))
                figures[side].emplace(figure.title(), figure);
        }
        const std::uint64_t run_ns = (machine_clock().monotonic_ns() - begin_ns) / 2;
        Profile blank{.row = printable(text), .system = "", .unit = "run"};
        if (command.format != OutputFormat::kTime) {
            if (command.format != OutputFormat::kJson &&
                profile_benchmarks(command, meter, rows, figures))
                return;
            blank.notes.emplace_back(
                "The profile covers the whole command. If the command chooses its iterations by "
                "the clock, the two sides did not do the same work.");
        }
        add_pair(blank, !rows.empty() && has_regressed(*rows.front()), run_ns,
                 [&](Recorder& recorder, std::size_t side) {
                     return recorder.record(side, [&]() -> Result<SampleWindow> {
                         WALRUS_RETURN_IF_ERROR(meter.measure(command, build_of(side)));
                         return SampleWindow{.work = 1};
                     });
                 });
    }

    // Profiles each regressed benchmark of a tool by itself, or else the one with the largest loss.
    // Returns false if the tool cannot run a benchmark by itself.
    bool profile_benchmarks(const BenchmarkCommand& command, const CommandMeter& meter,
                            const std::vector<const GatedRow*>& rows,
                            const std::vector<FiguresByTitle>& figures) {
        std::set<std::string> done;
        for (const GatedRow* row : rows) {
            if (done.size() == kMaxBenchmarks || (!done.empty() && !has_regressed(*row))) break;
            const std::string name = benchmark_of(*row, figures[1]);
            if (!done.insert(name).second) continue;
            const std::vector selections = {select_benchmarks(figures[0], {name}),
                                            select_benchmarks(figures[1], {name})};
            const auto run_alone = [&](std::size_t side) {
                return run_benchmark(command, meter, side, selections[side], name);
            };
            const std::uint64_t begin_ns = machine_clock().monotonic_ns();
            if (!run_alone(1)) return false;
            add_pair({.row = printable(name), .system = "", .unit = "operation"},
                     has_regressed(*row), machine_clock().monotonic_ns() - begin_ns,
                     [&](Recorder& recorder, std::size_t side) {
                         return recorder.record(side, [&] { return run_alone(side); });
                     });
        }
        return !done.empty();
    }

    // Returns the name of the benchmark that has the row's metric, or "".
    static std::string benchmark_of(const GatedRow& row, const FiguresByTitle& figures) {
        // With several commands, the name of a row starts with that of its command.
        const std::size_t colon = row.name.find(": ");
        auto found = figures.find(row.name);
        if (found == figures.end() && colon != row.name.npos)
            found = figures.find(row.name.substr(colon + 2));
        return found == figures.end() ? "" : found->second.name;
    }

    // Runs only the benchmark `name`.  A tool chooses its iterations by the clock and reports only
    // the last ones, so the work is the reported speed times the duration of the run.
    Result<SampleWindow> run_benchmark(const BenchmarkCommand& command, const CommandMeter& meter,
                                       std::size_t side, const BenchmarkSelection& selection,
                                       const std::string& name) const {
        const std::uint64_t begin_ns = machine_clock().monotonic_ns();
        const auto figures =
            meter.measure(command, build_of(side), selection.is_useful() ? &selection : nullptr);
        const auto took_ns = static_cast<double>(machine_clock().monotonic_ns() - begin_ns);
        if (!figures) return figures.error();
        double rate_per_s = 0;
        for (const BenchmarkFigure& figure : *figures) {
            if (figure.name != name && operations_per_s(figure) > 0)
                return Error{Errc::kUnsupported, "the command also ran other benchmarks"};
            rate_per_s = std::max(rate_per_s, operations_per_s(figure));
        }
        if (rate_per_s == 0) return Error{Errc::kNotFound, "the benchmark reported no time"};
        return SampleWindow{.work = rate_per_s * took_ns / kNsPerSecond};
    }

    const GateSubject& subject_;
    const GateOptions& options_;
    const Workspace& workspace_;
    const std::vector<const GatedRow*> rows_;
    const ChildJobs jobs_;
    const SecretValues secrets_ = secrets_of(subject_.scenario);
    RepetitionTaker taker_;
    std::vector<ProfilePair> pairs_;
};

}  // namespace

GateProfile GateProfile::take(const GateSubject& subject, const std::vector<std::string>& commands,
                              OutputFormat format, const Registry& registry,
                              const GateOptions& options, const GateResult& result) {
    GateProfile profile;
    // A loss that only the comparison with the anchor shows has its cause before the base.
    GateResult against_base = result;
    against_base.anchor = nullptr;
    const bool uses_anchor = subject.anchor.build && result.end() == GateEnd::kRegressed &&
                             against_base.end() != GateEnd::kRegressed;
    GateSubject profiled = subject;
    if (uses_anchor) profiled.base = *subject.anchor.build;
    const auto workspace = Workspace::create(std::filesystem::absolute(options.out), options.data,
                                             fmt::format("profile-{}", ::getpid()));
    if (workspace && result.end() != GateEnd::kNothing)
        profile.pairs_ = SideProfiler(profiled, registry, options, *workspace,
                                      uses_anchor ? *result.anchor : result)
                             .run(commands, format);
    if (workspace) workspace->close();
    if (workspace && profile.pairs_.empty()) {
        profile.text_ = noted_signal() != 0 ? "\nNothing was profiled: interrupted.\n"
                                            : "\nNothing was profiled: no row ran on both sides.\n";
        return profile;
    }
    ReportAppendix report = growth_report(profile.pairs_);
    if (uses_anchor) {
        const std::string remark =
            fmt::format("\nThe base of the profiles is the anchor {}.\n", profiled.base.commit);
        report.text += remark;
        report.markdown += remark;
    }
    const Status saved = workspace ? profile.save(options.out, report) : workspace.error();
    profile.text_ =
        report.text +
        (saved ? fmt::format("\nFlame graphs: {}/profile.html\n", options.out)
               : fmt::format("\nThe profiles were not saved: {}\n", saved.error().message));
    return profile;
}

nlohmann::json GateProfile::added_to(nlohmann::json document) const {
    if (!text_.empty() || !pairs_.empty()) document["profiles"] = growth_json(pairs_);
    return document;
}

Status GateProfile::save(const std::string& out, const ReportAppendix& report) const {
    std::vector<Profile> profiles;
    for (const ProfilePair& pair : pairs_) profiles.insert(profiles.end(), {pair.base, pair.head});
    WALRUS_RETURN_IF_ERROR(save_profiles(out, profiles));
    WALRUS_RETURN_IF_ERROR(write_whole_file(out + "/profile.html", report.html));
    const auto comment = read_whole_file(out + "/comment.md");
    const auto document = read_whole_file(out + "/gate.json");
    if (!comment || !document) return comment ? document.error() : comment.error();
    WALRUS_RETURN_IF_ERROR(write_whole_file(out + "/comment.md", *comment + report.markdown));
    const nlohmann::json parsed = nlohmann::json::parse(*document, nullptr, false);
    if (!parsed.is_object()) return Error{Errc::kCorruption, out + "/gate.json is not JSON"};
    return write_whole_file(out + "/gate.json", added_to(parsed).dump(1) + "\n");
}

}  // namespace walrus::harness
