#include "harness/gate/gate_run.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <nlohmann/json.hpp>
#include <optional>
#include <utility>

#include "harness/driver/file_descriptor.h"
#include "harness/gate/calibration_file.h"
#include "harness/gate/counter.h"
#include "harness/gate/engine_program.h"
#include "harness/gate/gate_words.h"
#include "harness/gate/history_record.h"
#include "harness/gate/row_settings.h"
#include "harness/gate/side_check.h"
#include "harness/metrics/paced_clock.h"
#include "harness/report/summary.h"
#include "harness/runner/run_identity.h"
#include "walrus/base/random.h"

namespace walrus::harness {
namespace {

constexpr std::uint32_t kMostTakes = 3;     // Of a cost that has risen.
constexpr std::uint32_t kMostFailures = 2;  // Of one pair; a third is no accident.

constexpr double kNoChance = 0.10;  // Timers and threads add less than this.

constexpr std::uint32_t kSlowerPercent = 15;  // Of a calibration's builds with a delay.

bool may_be_chance(const CountedCost& cost) {
    return cost.regressed() && cost.change.rise < kNoChance;
}

FigureUnit unit_of(const Row& row) {
    if (is_judged_by_latency(row) || is_time(row.measure)) return FigureUnit::kInverseSeconds;
    return row.measure == Measure::kScan ? FigureUnit::kBytesPerSecond
                                         : FigureUnit::kRecordsPerSecond;
}

std::uint64_t now_ns() {
    return machine_clock().monotonic_ns();
}

// Every row once more, with a head that is slowed down on purpose.
std::vector<GateRow> with_slowed(std::vector<GateRow> rows) {
    const std::size_t count = rows.size();
    for (std::size_t i = 0; i < count; ++i) {
        GateRow slowed = rows[i];
        slowed.id += "-slowed";
        slowed.slower_percent = kSlowerPercent;
        rows.push_back(std::move(slowed));
    }
    return rows;
}

// One run of a gate.
class GateRun {
public:
    GateRun(const GateSubject& subject, const Registry& registry, const GateOptions& options,
            const Workspace& workspace)
        : subject_(subject),
          registry_(registry),
          options_(options),
          workspace_(workspace),
          counter_(workspace, options.executable),
          meter_(registry, workspace, options.executable),
          rows_(options.calibrate ? with_slowed(gate_rows(subject.scenario))
                                  : gate_rows(subject.scenario)) {}

    GateResult run() {
        const std::uint64_t begin_ns = now_ns();
        result_.started_at = utc_now();
        result_.command_line = options_.command_line;
        result_.seed = options_.seed;
        result_.base = subject_.base;
        result_.head = subject_.head;
        result_.calibrates = options_.calibrate;
        result_.notes = subject_.accepted.problems;
        check_distinct_sides(subject_, result_);
        if (!subject_.measure_commands && options_.counts) {
            count("engine", &Counter::engine, &Build::engine_load);
            count("server", &Counter::server, &Build::walrusd);
        }
        if (!subject_.measure_commands && options_.times) measure();
        if (subject_.measure_commands) measure_commands();
        result_.interrupted = noted_signal() != 0;
        result_.elapsed_ns = now_ns() - begin_ns;
        return std::move(result_);
    }

private:
    // Where a row of the result gets its figures.  The first rows are the main metrics of `rows_`.
    struct Source {
        std::size_t row = 0;  // An index into `rows_`.
        GateMetric metric = GateMetric::kMain;
    };

    using CountOne = Result<Costs> (Counter::*)(const Build&) const;

    void count(const std::string& name, CountOne one, std::string Build::*path) {
        if (noted_signal() != 0) return;
        CountedProgram program =
            count_builds(name, kCosts, subject_, options_,
                         [&](const Build& build) { return (counter_.*one)(build); });
        program.required = !(subject_.base.*path).empty() || !(subject_.head.*path).empty();
        options_.progress(program.left_out.empty()
                              ? fmt::format("{}: {:.0f} instructions per record (base: {:.0f})",
                                            name, program.costs[0].change.head,
                                            program.costs[0].change.base)
                              : fmt::format("{}: not counted: {}", name, program.left_out));
        result_.programs.push_back(std::move(program));
    }

    void measure() {
        if (!check_system_sides(subject_, rows_, registry_, workspace_, options_, result_)) return;
        for (const GateRow& row : rows_) {
            GatedRow gated{.id = row.id,
                           .name = row.row.name,
                           .workload = fmt::format("{}, {}", durability_name(row.row.durability),
                                                   describe(row.row.workload)),
                           .left_out = "",
                           .unit = unit_of(row.row)};
            if (row.row.systems.size() > 1) gated.name += " / " + row.system.name;
            if (row.slower_percent > 0) {
                gated.name += fmt::format(", slowed by {} %", row.slower_percent);
            }
            check_builds(row, gated);
            gated.benchmarks = {row.row.name};
            apply_threshold(gated, options_, accepted_for(subject_, row.id), result_.notes);
            sources_.push_back({.row = result_.rows.size()});
            result_.rows.push_back(std::move(gated));
        }
        if (!options_.calibrate) add_tail_rows();
        for (GatedRow& row : result_.rows) apply_exclusion(row, options_);
        Session session = begin_session(result_, options_, now_ns());
        while (noted_signal() == 0) {
            const auto pair = session.next(now_ns());
            if (!pair) break;
            take(session, *pair);
        }
        end_session(session, budget_warning_, result_);
        if (!options_.calibrate) add_doubts();
        add_known_errors(
            options_, result_,
            [&](std::size_t row) {
                const auto [source, metric] = sources_[row];
                return workload_key(rows_[source]).append(gate_metric_name(metric));
            },
            [&](std::size_t row) { return calibration_pairs(row); });
    }

    // Adds a row for each tail metric.  A regression that is accepted for a row covers its tail.
    void add_tail_rows() {
        for (std::size_t i = 0; i < rows_.size(); ++i) {
            if (!result_.rows[i].left_out.empty() || !result_.rows[i].failed.empty()) continue;
            for (const GateMetric metric : tail_metrics_of(rows_[i])) {
                GatedRow tail = result_.rows[i];
                tail.benchmarks.push_back(tail.name);
                tail.id += fmt::format("-{}", gate_metric_name(metric));
                tail.name += fmt::format(", {} latency", gate_metric_name(metric));
                tail.is_tail = true;
                tail.unit = FigureUnit::kInverseSeconds;
                apply_threshold(tail, options_,
                                with_benchmark(accepted_for(subject_, tail.id), tail.accepted),
                                result_.notes);
                sources_.push_back({.row = i, .metric = metric});
                result_.rows.push_back(std::move(tail));
            }
        }
    }

    void measure_commands() {
        const auto directory = workspace_.make_directory("commands");
        if (!directory) return result_.notes.push_back(directory.error().message);
        subject_.measure_commands(subject_, options_, *directory, result_);
        workspace_.remove_directory(*directory);
    }

    // The second half of the rows are those of the first, slowed down.
    std::optional<CalibrationPairs> calibration_pairs(std::size_t row) const {
        const std::size_t slowed = row + rows_.size() / 2;
        if (slowed >= rows_.size()) return std::nullopt;
        return CalibrationPairs{.equal = result_.rows[row].outcome.first,
                                .slowed = result_.rows[slowed].outcome.first,
                                .slower_percent = kSlowerPercent};
    }

    // Fails if the row cannot be measured on the build.
    Status check_usable(const GateRow& row, const Build& build) const {
        // Check the build's own settings, in which {side} is replaced by its path.
        const auto system = system_on(row.system, build);
        if (!system) return system.error();
        return is_engine(*system) ? engine_takes(row.row) : check_present(*system, registry_);
    }

    // Leaves the row out if the base cannot run it, and fails it if only the head cannot.
    void check_builds(const GateRow& row, GatedRow& gated) const {
        const Status base = check_usable(row, subject_.base);
        const Status head = check_usable(row, subject_.head);
        // A user who compares two programs has not asked for the rows of a different program.
        const auto is_other_program = [&](const Build& build) {
            std::error_code ignored;
            return std::filesystem::is_regular_file(build.typed, ignored) &&
                   !system_on(row.system, build);
        };
        if (!base) {
            gated.left_out = base.error().message;
            gated.required = !is_other_program(subject_.base) || !is_other_program(subject_.head);
        } else if (!head) {
            gated.failed = head.error().message;
        }
    }

    // Records why rows without a regression do not show that the head is as good as the base.
    void add_doubts() {
        for (const auto& [key, failures] : failures_) {
            const GatedRow& row = result_.rows[key.first];
            if (key.second || !row.failed.empty()) continue;
            result_.add_doubt(
                fmt::format("{}: the head failed in {} of its runs; see the logs in {}", row.name,
                            failures, options_.out));
        }
        for (std::size_t i = 0; i < sources_.size(); ++i) {
            const GatedRow& row = result_.rows[i];
            const bool is_total =
                sources_[i].metric == GateMetric::kMain || sources_[i].metric == GateMetric::kMean;
            const double loss = loss_over_all_pairs(row.outcome.first);
            if (!is_total || row.outcome.verdict != GateVerdict::kNoRegression || loss <= row.bar)
                continue;
            result_.add_doubt(fmt::format(
                "{}: the head lost {:.0f} % over all pairs, because a few pairs were much slower; "
                "raise the row's duration, so that every pair includes its pauses",
                row.name, loss * 100));
        }
        if (subject_.base.typed == subject_.head.typed) return;
        bool has_measured = false;
        for (std::size_t i = 0; i < rows_.size(); ++i) {
            if (!result_.rows[i].left_out.empty()) continue;
            const auto system = system_on(rows_[i].system, subject_.head);
            if (!system || is_engine(*system) || system->settings != rows_[i].system.settings)
                return;
            has_measured = true;
        }
        if (!has_measured) return;
        result_.add_doubt(
            "no setting of a measured row has {side}, so the gate measured the same system twice");
    }

    // Warns as soon as the rows' first pairs show that the budget is too short.
    void check_budget(std::uint64_t pair_ns) {
        first_pair_ns_.push_back(pair_ns);
        const bool has_warned = !budget_warning_.empty();
        budget_warning_ = budget_warning(first_pair_ns_, options_.rules);
        if (!has_warned && !budget_warning_.empty()) options_.progress(budget_warning_);
    }

    // Measures one pair, and adds it to all undecided metrics of its row.
    void take(Session& session, const NextPair& next) {
        const std::size_t source = sources_[next.row].row;
        const GateRow& row = rows_[source];
        const std::size_t number = result_.rows[next.row].pairs.size();
        const std::uint64_t begin_ns = now_ns();
        const TakenPair taken = meter_.take(row, subject_.base, subject_.head,
                                            {.head_first = next.head_first,
                                             .seed = options_.seed + number,
                                             .label = fmt::format("{}-{}", row.id, number)});
        const std::uint64_t took_ns = now_ns() - begin_ns;
        if (noted_signal() != 0) return;
        if (taken.failed()) return fail(session, source, taken);
        // Builds that take turns are disturbed together.
        const bool retaken =
            turns_of(row.row) == 1 && !taken.disturbance.empty() && session.retake(next);
        if (!retaken && !options_.calibrate)
            check_limits(row.row, taken.base.total, taken.head.total, result_.rows[source].limits);
        for (std::size_t i = 0; i < sources_.size(); ++i) {
            auto wanted = session.wanted_by(i);
            if (sources_[i].row != source || !wanted) continue;
            wanted->head_first = next.head_first;
            add_pair(session, *wanted, taken, retaken, took_ns);
        }
        if (number == 0) check_budget(took_ns);
    }

    // Adds the pair to one row of the result, or leaves that row out if a build lacks its metric.
    void add_pair(Session& session, const NextPair& next, const TakenPair& taken, bool retaken,
                  std::uint64_t took_ns) {
        GatedRow& gated = result_.rows[next.row];
        const Source source = sources_[next.row];
        const auto figures = taken.figures(rows_[source.row].row, source.metric);
        if (!figures) {
            gated.left_out = "a build measured no latency";
            return session.give_up(next.row, gated.left_out);
        }
        const bool is_main = source.metric == GateMetric::kMain;
        MeasuredPair pair{.confirms = next.confirms,
                          .index = next.index,
                          .head_first = next.head_first,
                          .ratio = figures->head / figures->base,
                          .base = figures->base,
                          .head = figures->head,
                          .base_shown = gate_figure_text(gated.unit, figures->base),
                          .head_shown = gate_figure_text(gated.unit, figures->head),
                          .base_turns = is_main ? taken.base.turns : std::vector<double>(),
                          .head_turns = is_main ? taken.head.turns : std::vector<double>(),
                          .disturbance = taken.disturbance,
                          .retaken = retaken};
        if (!retaken) session.add(next, pair.base, pair.head, took_ns);
        options_.progress(fmt::format("{}, pair {}{}: {}{}", gated.name, next.index + 1,
                                      next.confirms ? " of the confirmation" : "",
                                      pair_text(gated.unit, pair),
                                      retaken ? ", disturbed and will be repeated" : ""));
        gated.pairs.push_back(std::move(pair));
    }

    // A build that fails once may have met the machine; one that fails again and again is broken.
    void fail(Session& session, std::size_t index, const TakenPair& taken) {
        GatedRow& gated = result_.rows[index];
        const bool base_failed = !taken.base.status;
        const std::string& error = (base_failed ? taken.base : taken.head).status.error().message;
        options_.progress(
            fmt::format("{}: {}: {}", gated.name, base_failed ? "base" : "head", error));
        if (++failures_[{index, base_failed}] <= kMostFailures) return;
        if (base_failed) {
            gated.left_out = "the base fails: " + error;
        } else {
            gated.failed = error;
        }
        session.give_up(index, error);
        for (std::size_t i = rows_.size(); i < sources_.size(); ++i) {
            if (sources_[i].row != index || !session.wanted_by(i)) continue;
            result_.rows[i].left_out = base_failed ? "the base fails" : "the head fails";
            result_.rows[i].required = false;
            session.give_up(i, error);
        }
    }

    const GateSubject& subject_;
    const Registry& registry_;
    const GateOptions& options_;
    const Workspace& workspace_;
    const Counter counter_;
    Meter meter_;
    const std::vector<GateRow> rows_;
    std::vector<Source> sources_;  // One for each row of the result.
    std::map<std::pair<std::size_t, bool>, std::uint32_t> failures_;  // By row, and side.
    std::vector<std::uint64_t> first_pair_ns_;
    std::string budget_warning_;
    GateResult result_;
};

// Servers run in directories of their own, so their paths must not depend on ours.
std::string absolute_or_empty(const std::string& path) {
    return path.empty() ? path : std::filesystem::absolute(path).string();
}

// Unknown settings and impossible rows, before anything is measured.  Systems that a build lacks
// are left out, each with its reason.
Status check_scenario(const GateSubject& subject, const Registry& registry) {
    Scenario placed = subject.scenario;
    for (SystemSpec& system : placed.systems) {
        auto on_head = system_on(system, subject.head);
        if (!on_head) return {};
        system = std::move(*on_head);
    }
    return check_against(placed, registry);
}

// Measures the head against the anchor, unless the comparison with the base has already failed.
Status compare_with_anchor(const GateSubject& subject, const Registry& registry,
                           const GateOptions& options, const std::string& run_name,
                           GateResult& result) {
    const Anchor& anchor = subject.anchor;
    result.notes.insert(result.notes.end(), anchor.notes.begin(), anchor.notes.end());
    if (!anchor.problem.empty()) result.add_doubt(anchor.problem);
    const GateEnd end = result.end();
    if (!anchor.build || result.interrupted || end == GateEnd::kNothing || end == GateEnd::kFailed)
        return {};
    options.progress(fmt::format("comparing the head with the anchor {}", anchor.build->typed));
    GateSubject since = subject;
    since.base = *anchor.build;
    since.accepted = anchor.accepted;
    const auto workspace = Workspace::create(absolute_or_empty(options.out + "/anchor"),
                                             absolute_or_empty(options.data), run_name);
    if (!workspace) return workspace.error();
    GateResult measured = GateRun(since, registry, options, *workspace).run();
    workspace->close();
    // The comparison with the base has checked the head's expectations.
    for (GatedRow& row : measured.rows) row.limits.clear();
    if (tally(measured).left_out > tally(result).left_out) {
        measured.notes.emplace_back(
            "if the anchor is too old for a benchmark, move it with a Perf-Anchor line in a commit "
            "message");
    }
    result.interrupted = measured.interrupted;
    result.elapsed_ns += measured.elapsed_ns;
    result.anchor = std::make_shared<const GateResult>(std::move(measured));
    return {};
}

Status write_results(const GateResult& result, const std::string& out) {
    WALRUS_RETURN_IF_ERROR(write_whole_file(out + "/gate.json", gate_json(result).dump(1) + "\n"));
    WALRUS_RETURN_IF_ERROR(write_whole_file(out + "/comment.md", gate_markdown(result)));
    return write_whole_file(out + "/junit.xml", gate_junit(result));
}

}  // namespace

std::vector<GateRow> gate_rows(const Scenario& scenario) {
    std::vector<GateRow> rows;
    for (const Row& row : scenario.rows) {
        for (const std::string& name : row.systems) {
            GateRow& added =
                rows.emplace_back(GateRow{.id = as_file_name(row.name), .row = row, .system = {}});
            if (row.systems.size() > 1) added.id = as_file_name(row.name + "-" + name);
            added.row.ending = Ending::kKill;  // Every half has a server of its own.
            added.system = *scenario.find_system(name);
        }
    }
    return rows;
}

std::optional<Accepted> accepted_for(const GateSubject& subject, const std::string& id) {
    const Accepted* found = subject.accepted.find(id);
    return found == nullptr ? std::nullopt : std::optional(*found);
}

CountedProgram count_builds(const std::string& name, std::size_t kinds, const GateSubject& subject,
                            const GateOptions& options,
                            const std::function<Result<Costs>(const Build&)>& count) {
    CountedProgram program{.name = name, .left_out = "", .costs = {}};
    Costs base{}, head{};
    do {
        const auto base_take = count(subject.base);
        const auto head_take = base_take ? count(subject.head) : base_take;
        if (!head_take) {
            program.left_out = head_take.error().message;
            break;
        }
        if (base_take->front() == 0 || head_take->front() == 0) {
            program.left_out = "callgrind counted no instructions";
            break;
        }
        const bool first = program.takes++ == 0;
        base = first ? *base_take : smaller_of(base, *base_take);
        head = first ? *head_take : smaller_of(head, *head_take);
        program.costs.clear();
        for (std::size_t i = 0; i < kinds; ++i) {
            const auto cost = static_cast<Cost>(i);
            CountedCost counted{.id = as_file_name(fmt::format("{} {}", name, cost_name(cost))),
                                .change = change_of(cost, base, head)};
            counted.accepted = accepted_for(subject, counted.id);
            apply_cost_settings(program, counted, options);
            program.costs.push_back(std::move(counted));
        }
    } while (program.takes < kMostTakes && noted_signal() == 0 &&
             std::ranges::any_of(program.costs, may_be_chance));
    return program;
}

Session begin_session(const GateResult& result, const GateOptions& options,
                      std::uint64_t begin_ns) {
    std::vector<double> bars(result.rows.size());
    std::ranges::transform(result.rows, bars.begin(), &GatedRow::bar);
    SessionRules rules = options.rules;
    // As many pairs as there can be, whatever they say.
    if (options.calibrate) rules.first.looks = {rules.first.looks.back()};
    Session session(bars, rules, options.seed, begin_ns);
    for (std::size_t i = 0; i < bars.size(); ++i) {
        const std::string why = result.rows[i].left_out + result.rows[i].failed;
        if (!why.empty()) session.give_up(i, why);
    }
    return session;
}

void end_session(const Session& session, const std::string& budget_warning, GateResult& result) {
    for (std::size_t i = 0; i < session.row_count(); ++i)
        result.rows[i].outcome = session.outcome(i);
    if (session.out_of_time() && !budget_warning.empty()) result.notes.push_back(budget_warning);
}

void add_known_errors(
    const GateOptions& options, GateResult& result,
    const std::function<std::string(std::size_t row)>& key_of,
    const std::function<std::optional<CalibrationPairs>(std::size_t row)>& pairs_of) {
    if (options.calibrations.empty()) return;
    auto known = read_calibrations(options.calibrations);
    if (!known && options.calibrate) return result.add_doubt(known.error().message);
    if (!known) return result.notes.push_back(known.error().message);
    SeededRandom random(options.seed);
    for (std::size_t i = 0; i < result.rows.size(); ++i) {
        GatedRow& row = result.rows[i];
        const std::string key = key_of(i);
        if (const auto pairs = options.calibrate ? pairs_of(i) : std::nullopt) {
            options.progress(
                fmt::format("{}: simulating gate runs with the measured pairs", row.name));
            const std::string note =
                add_calibration((*known)[key], *pairs, row.bar, options.rules, random);
            if (!note.empty()) result.add_doubt(fmt::format("{}: {}", row.name, note));
        }
        const auto found = known->find(key);
        if (found != known->end() && found->second.say_something())
            row.calibration = found->second.rates;
    }
    if (!options.calibrate) return;
    const Status written = write_calibrations(options.calibrations, *known);
    if (!written) result.add_doubt(written.error().message);
}

Result<GateResult> run_gate(const GateSubject& subject, const Registry& registry,
                            const GateOptions& options) {
    if (options.times && !subject.measure_commands) {
        WALRUS_RETURN_IF_ERROR(check_scenario(subject, registry));
    }
    SystemRandom random;
    const std::string uuid = make_uuid(random);
    const std::string run_name = uuid.substr(0, uuid.find('-'));
    const auto workspace = Workspace::create(absolute_or_empty(options.out),
                                             absolute_or_empty(options.data), run_name);
    if (!workspace) return workspace.error();
    GateResult result = GateRun(subject, registry, options, *workspace).run();
    workspace->close();
    if (result.end() != GateEnd::kNothing) note_unused_settings(subject, options, result);
    if (const Status compared = compare_with_anchor(subject, registry, options, run_name, result);
        !compared) {
        result.add_doubt("the gate cannot compare with the anchor: " + compared.error().message);
    }
    if (const Status kept = keep_in_history(result, options.history, run_name); !kept)
        result.add_doubt("the result is not in the history: " + kept.error().message);
    WALRUS_RETURN_IF_ERROR(write_results(result, options.out));
    return result;
}

}  // namespace walrus::harness
