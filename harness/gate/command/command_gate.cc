#include "harness/gate/command/command_gate.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <map>
#include <optional>
#include <set>

#include "harness/driver/command_template.h"
#include "harness/driver/secrets.h"
#include "harness/gate/command/benchmark_presence.h"
#include "harness/gate/command/stored_results.h"
#include "harness/gate/gate_words.h"
#include "harness/gate/row_settings.h"
#include "harness/gate/side_check.h"
#include "harness/metrics/paced_clock.h"
#include "harness/report/bundle.h"
#include "harness/runner/child_process.h"
#include "harness/runner/run_identity.h"
#include "walrus/base/printable.h"

namespace walrus::harness {
namespace {

// A command that fails once may have met a problem of the machine.
constexpr std::uint32_t kCommandAttempts = 3;

using FiguresByName = std::map<std::string, BenchmarkFigure>;

struct CommandPair {
    Result<FiguresByName> base = FiguresByName{};
    Result<FiguresByName> head = FiguresByName{};
    std::vector<std::string> names = {};  // Of both builds, in the order of their output.
    std::string base_text = {};           // The results as the tool wrote them.
    std::string head_text = {};
};

// How a pair was run.
struct PairRun {
    bool head_first = false;
    bool only_suspects = false;
    std::uint64_t took_ns = 0;
};

// Where the values of a row come from.
struct RowSource {
    std::size_t command;
    std::string title;  // It is empty in the row that reports the failure of a whole command.
    const Accepted* removal = nullptr;
    BenchmarkPresence presence = {};
};

// What is known about a command from its runs so far.
struct CommandHistory {
    std::uint32_t pairs = 0;  // Includes the warm-up, but no pair in which the command failed.
    std::set<std::string> titles;
    CommandPair complete = {};  // The last pair that ran all benchmarks.
    bool can_select = true;     // It is false once a run of selected benchmarks has failed.
    bool is_stored = false;     // A build's results are stored, so `complete` decides the rows.
    std::map<std::string, std::size_t> unjudged;  // Indexes into GateResult::unjudged, by title.
    std::string retried_error;  // A failure of the head after which another attempt succeeded.
};

// Returns the figure with that title, or null if it is absent or unjudged.
const BenchmarkFigure* figure_in(const Result<FiguresByName>& figures, const std::string& title) {
    const bool is_judged =
        figures && figures->contains(title) && figures->at(title).unjudged.empty();
    return is_judged ? &figures->at(title) : nullptr;
}

bool has_result(const BenchmarkFigure* figure) {
    return figure != nullptr && figure->error.empty();
}

// Returns why the figures of a pair cannot be compared, or "".
std::string why_incomparable(const BenchmarkFigure* base, const BenchmarkFigure* head) {
    if (!has_result(base) || !has_result(head)) return "a run gave no result";
    if (!base->has_unit_of(*head)) return "the builds report different units or directions";
    if (base->exit_codes == head->exit_codes) return "";
    return fmt::format("the timed command exits with {} in the base, and with {} in the head",
                       base->exit_codes, head->exit_codes);
}

// Returns true if the row has pairs, and each build reported the same value in all of them.
bool is_constant(const GatedRow& row) {
    return !row.pairs.empty() && std::ranges::all_of(row.pairs, [&](const MeasuredPair& pair) {
        return pair.base == row.pairs.front().base && pair.head == row.pairs.front().head;
    });
}

std::string calibration_key(const GatedRow& row) {
    return row.id + "-" + sha256_hex(row.workload + row.name).substr(0, 12);
}

std::optional<CalibrationPairs> calibration_pairs(const GatedRow& row) {
    if (!row.left_out.empty() || !row.failed.empty() || row.stored) return std::nullopt;
    return CalibrationPairs{.equal = row.outcome.first};
}

class CommandGate {
public:
    CommandGate(const std::vector<BenchmarkCommand>& commands, const GateSubject& subject,
                const GateOptions& options, const std::string& directory, GateResult& result)
        : commands_(commands),
          subject_(subject),
          options_(options),
          meter_(directory, options.rules.budget_ns),
          sides_(subject, directory),
          result_(result),
          histories_(commands.size()) {}

    void run() {
        for (std::size_t i = 0; i < commands_.size() && options_.counts; ++i) {
            // A benchmark tool chooses its number of iterations by the clock, so counts would vary.
            if (commands_[i].format == OutputFormat::kTime) count(i);
        }
        if (!options_.times) return check_counted_sides();
        const std::uint64_t begin_ns = machine_clock().monotonic_ns();
        warm_up();
        if (used_wrong_file_) return;
        if (noted_signal() == 0) measure(begin_ns);
        judge_stored_results();
        judge_missing_results();
        add_known_errors(
            options_, result_, [&](std::size_t row) { return calibration_key(result_.rows[row]); },
            [&](std::size_t row) { return calibration_pairs(result_.rows[row]); });
    }

private:
    // Returns the name of a command's program.  A number follows if several commands have that
    // name.
    std::string label_of(std::size_t index) const {
        const auto program_of = [](const BenchmarkCommand& command) {
            const auto words = expand_command(command.text, {{"side", "command"}, {"result", ""}});
            return std::filesystem::path(words->front()).filename().string();
        };
        const std::string name = program_of(commands_[index]);
        const bool is_shared = std::ranges::count(commands_, name, program_of) > 1;
        return is_shared ? fmt::format("{} {}", name, index + 1) : name;
    }

    // Counts the instructions of a command on both builds.
    void count(std::size_t index) {
        options_.progress(label_of(index) + ": counting instructions");
        const auto instructions = [&](const Build& build) -> Result<Costs> {
            const auto counted = meter_.count_instructions(commands_[index], build);
            if (!counted) return counted.error();
            return Costs{static_cast<double>(*counted)};
        };
        result_.programs.push_back(
            count_builds(label_of(index), 1, subject_, options_, instructions));
    }

    // Runs the command on both builds.  It starts again if either of them fails.
    CommandPair take_pair(std::size_t index, bool head_first) {
        CommandPair pair;
        std::string head_error;
        for (std::uint32_t attempt = 0; attempt < kCommandAttempts && noted_signal() == 0;
             ++attempt) {
            pair = {};
            for (const bool is_head : {head_first, !head_first}) {
                Result<FiguresByName>& half = is_head ? pair.head : pair.base;
                const auto figures =
                    meter_.measure(commands_[index], is_head ? subject_.head : subject_.base,
                                   nullptr, is_head ? &pair.head_text : &pair.base_text);
                if (!figures) {
                    half = figures.error();
                    if (is_head) head_error = figures.error().message;
                    if (figures.error().code == Errc::kTimeout) return pair;
                    continue;
                }
                const Result<FiguresByName>& other = is_head ? pair.base : pair.head;
                for (const BenchmarkFigure& figure : *figures) {
                    const std::string title = figure.title();
                    half->emplace(title, figure);
                    if (!other || !other->contains(title)) pair.names.push_back(title);
                }
            }
            if (!pair.base || !pair.head) continue;
            if (!head_error.empty()) histories_[index].retried_error = head_error;
            break;
        }
        return pair;
    }

    // Runs the command on both builds, and checks that each build ran its own code.
    CommandPair take_observed_pair(std::size_t index) {
        meter_.observe_with(&sides_);
        CommandPair pair = take_pair(index, false);
        meter_.observe_with(nullptr);
        if (pair.base && pair.head && noted_signal() == 0)
            used_wrong_file_ = !sides_.judge(label_of(index), commands_[index].text, result_);
        return pair;
    }

    // Checks the counted commands, which have no warm-up pair if nothing is timed.
    void check_counted_sides() {
        for (std::size_t i = 0; i < result_.programs.size() && noted_signal() == 0; ++i) {
            const CommandPair pair = take_observed_pair(i);
            if (pair.base && pair.head) continue;
            result_.add_doubt(fmt::format("{}: the command failed under strace: {}", label_of(i),
                                          (pair.base ? pair.head : pair.base).error().message));
        }
    }

    // Runs only the benchmarks of the suspected rows.  Returns nothing if the caller must run all.
    std::optional<CommandPair> take_confirming_pair(const Session& session, std::size_t index,
                                                    bool head_first) {
        CommandHistory& history = histories_[index];
        if (options_.rerun_all || !history.can_select) return std::nullopt;
        std::set<std::string> suspects;
        for (std::size_t i = 0; i < session.row_count(); ++i) {
            const auto wanted = session.wanted_by(i);
            if (wanted && wanted->confirms && sources_[i].command == index)
                suspects.insert(sources_[i].title);
        }
        const BenchmarkSelection of_base = select_benchmarks(*history.complete.base, suspects);
        const BenchmarkSelection of_head = select_benchmarks(*history.complete.head, suspects);
        if (!of_base.is_useful() || !of_head.is_useful()) return std::nullopt;
        CommandPair pair;
        pair.base = run_selected(index, head_first, head_first ? of_head : of_base, suspects);
        pair.head = run_selected(index, !head_first, head_first ? of_base : of_head, suspects);
        if (head_first) std::swap(pair.base, pair.head);
        if ((pair.base && pair.head) || noted_signal() != 0) return pair;
        history.can_select = false;
        if (pair.base) {
            history.retried_error = pair.head.error().message;
        } else {
            result_.notes.push_back(fmt::format(
                "{}: all benchmarks were run again, because the suspected ones failed alone: {}",
                label_of(index), pair.base.error().message));
        }
        return std::nullopt;
    }

    // Runs the selected benchmarks on one build.  Fails unless every suspect has a result.
    Result<FiguresByName> run_selected(std::size_t index, bool is_head,
                                       const BenchmarkSelection& selection,
                                       const std::set<std::string>& suspects) const {
        const auto figures =
            meter_.measure(commands_[index], is_head ? subject_.head : subject_.base, &selection);
        if (!figures) return figures.error();
        FiguresByName found;
        for (const BenchmarkFigure& figure : *figures)
            if (figure.unjudged.empty()) found.emplace(figure.title(), figure);
        for (const std::string& title : suspects) {
            if (!found.contains(title) || !has_result(&found.at(title)))
                return Error{Errc::kNotFound, fmt::format("{} has no result", title)};
        }
        return found;
    }

    // Runs a first pair of each command, which names the rows.  Its values are not used.
    void warm_up() {
        for (std::size_t i = 0; i < commands_.size(); ++i) {
            options_.progress(label_of(i) + ": warming up");
            const std::uint64_t begin_ns = machine_clock().monotonic_ns();
            const CommandPair pair = take_observed_pair(i);
            if (noted_signal() != 0 || used_wrong_file_) return;
            pair_ns_.push_back(machine_clock().monotonic_ns() - begin_ns);
            record_presence(i, pair);
        }
        budget_warning_ = budget_warning(pair_ns_, options_.rules);
    }

    // Replaces the duration of a command's warm-up, which was traced, with that of its first pair.
    void check_budget(std::size_t index, std::uint64_t took_ns) {
        pair_ns_[index] = took_ns;
        budget_warning_ = budget_warning(pair_ns_, options_.rules);
        if (index + 1 == commands_.size() && !budget_warning_.empty())
            options_.progress(budget_warning_);
    }

    // Returns the name by which Perf-Accept knows a row.  A hash follows if the letters and digits
    // of the row's name do not identify it.
    std::string unique_id(const std::string& name) {
        std::string id = as_file_name(name);
        if (!id.empty() && ids_.try_emplace(id, name).first->second == name) return id;
        return as_file_name(id + " " + sha256_hex(name).substr(0, 8));
    }

    // Adds the row for a figure of a command.  A figure without a name stands for the command.
    GatedRow& add_row(std::size_t index, const BenchmarkFigure& figure) {
        const std::string prefix = figure.name.empty()    ? label_of(index)
                                   : commands_.size() > 1 ? label_of(index) + ": "
                                                          : "";
        GatedRow row{.id = unique_id(prefix + figure.title()),
                     .name = printable(prefix + figure.title()),
                     .workload = mask_secret_argument(commands_[index].text),
                     .left_out = "",
                     .unit = figure.unit,
                     .unit_name = printable(figure.unit_name)};
        row.is_tail = figure.is_tail;
        std::optional<Accepted> accepted = accepted_for(subject_, row.id);
        // The line that accepts a slower benchmark also covers its other times and rates.
        if (!figure.metric.empty() && !limits_rise(figure.unit) &&
            figure.unit != FigureUnit::kInverseBytes &&
            commands_[index].format != OutputFormat::kJson) {
            accepted =
                with_benchmark(accepted, accepted_for(subject_, unique_id(prefix + figure.name)));
        }
        if (!figure.name.empty()) {
            row.benchmarks = {printable(prefix + figure.name), printable(figure.name),
                              printable(figure.title())};
        }
        apply_threshold(row, options_, std::move(accepted), result_.notes);
        if (!figure.title().empty()) apply_exclusion(row, options_);
        // The removal of a benchmark includes its allocations.
        const Accepted* removal =
            figure.metric.empty() ? nullptr
                                  : subject_.accepted.find_removal(unique_id(prefix + figure.name));
        if (removal == nullptr) removal = subject_.accepted.find_removal(row.id);
        sources_.push_back({index, figure.title(), removal});
        return result_.rows.emplace_back(std::move(row));
    }

    // Records which results the pair has, also for decided rows, and adds rows for new names.
    void record_presence(std::size_t index, const CommandPair& pair) {
        if (!pair.base) {
            add_row(index, {}).left_out = "the base fails: " + pair.base.error().message;
            return;
        }
        if (!pair.head) {
            add_row(index, {}).failed = pair.head.error().message;
            return;
        }
        if (++histories_[index].pairs == 2) detect_stored_results(index, pair);
        histories_[index].complete = pair;
        for (const std::string& title : pair.names) {
            const BenchmarkFigure* judged = figure_in(pair.base, title);
            if (judged == nullptr) judged = figure_in(pair.head, title);
            if (judged == nullptr) {
                record_unjudged(index, title, pair);
            } else if (histories_[index].titles.insert(title).second) {
                add_row(index, *judged);
            }
        }
        for (RowSource& source : sources_) {
            if (source.command != index) continue;
            source.presence.add(figure_in(pair.base, source.title),
                                figure_in(pair.head, source.title));
        }
    }

    // Adds the pair's values to the list of the metrics that the gate does not judge.
    void record_unjudged(std::size_t index, const std::string& title, const CommandPair& pair) {
        const BenchmarkFigure& figure =
            (pair.base->contains(title) ? pair.base : pair.head)->at(title);
        const auto [place, is_new] =
            histories_[index].unjudged.try_emplace(title, result_.unjudged.size());
        if (is_new) {
            const std::string prefix = commands_.size() > 1 ? label_of(index) + ": " : "";
            result_.unjudged.push_back({.benchmark = printable(prefix + figure.name),
                                        .metric = printable(figure.metric),
                                        .unit = printable(figure.unit_name),
                                        .reason = printable(figure.unjudged)});
        }
        const auto add = [&](const FiguresByName& figures, std::vector<double>& values) {
            if (figures.contains(title) && std::isfinite(figures.at(title).value))
                values.push_back(figures.at(title).value);
        };
        add(*pair.base, result_.unjudged[place->second].base);
        add(*pair.head, result_.unjudged[place->second].head);
    }

    // Compares the second pair of a command with its first one, and notes stored results.
    void detect_stored_results(std::size_t index, const CommandPair& pair) {
        CommandHistory& history = histories_[index];
        const bool base =
            is_stored_output(commands_[index], subject_.base,
                             {*history.complete.base, *pair.base, pair.base_text, started_at_ms_});
        const bool head =
            is_stored_output(commands_[index], subject_.head,
                             {*history.complete.head, *pair.head, pair.head_text, started_at_ms_});
        history.is_stored = base || head;
        if (!history.is_stored) return;
        result_.notes.push_back(fmt::format(
            "{}: the results of {} are stored, so the gate compared the samples within one output "
            "of each build. Those samples do not show how the host changed between the two.",
            label_of(index),
            base && head ? "both builds"
            : base       ? "the base"
                         : "the head"));
    }

    // Judges the rows of commands with stored results, and removes intervals that say nothing.
    void judge_stored_results() {
        DecisionRules rules = options_.rules.first;
        rules.alarm_level = options_.rules.any_alarm_level /
                            static_cast<double>(std::max<std::size_t>(1, sources_.size()));
        for (std::size_t i = 0; i < sources_.size(); ++i) {
            GatedRow& row = result_.rows[i];
            const CommandHistory& history = histories_[sources_[i].command];
            row.has_interval = !is_constant(row);
            if (!history.is_stored || sources_[i].title.empty() || row.excluded) continue;
            const BenchmarkFigure* base = figure_in(history.complete.base, sources_[i].title);
            const BenchmarkFigure* head = figure_in(history.complete.head, sources_[i].title);
            row.outcome.why = why_incomparable(base, head);
            if (row.outcome.why.empty()) judge_stored_figures(*base, *head, rules, row);
            if (row.stored && options_.calibrate && !result_.has_doubts)
                result_.add_doubt(
                    "stored results cannot calibrate the gate; let --run run the benchmarks");
        }
    }

    // Keeps the gate from passing if some run lacked a result.
    void judge_missing_results() {
        for (std::size_t i = 0; i < sources_.size(); ++i) {
            const RowSource& source = sources_[i];
            if (source.title.empty() || result_.rows[i].excluded) continue;
            source.presence.judge(histories_[source.command].pairs, source.removal,
                                  result_.rows[i]);
        }
        for (std::size_t i = 0; i < histories_.size(); ++i) {
            if (histories_[i].retried_error.empty()) continue;
            result_.add_doubt(fmt::format("{}: the head failed in some runs: {}", label_of(i),
                                          histories_[i].retried_error));
        }
    }

    void measure(std::uint64_t begin_ns) {
        Session session = begin_session(result_, options_, begin_ns);
        const SessionRules& rules = options_.rules;
        const std::vector<bool> orders =
            draw_orders(rules.first.looks.back() + rules.confirm.looks.back(), options_.seed);
        std::vector<std::size_t> pairs_taken(commands_.size(), 0);
        while (const auto next = session.next(machine_clock().monotonic_ns())) {
            const std::size_t index = sources_[next->row].command;
            const std::uint64_t pair_begin_ns = machine_clock().monotonic_ns();
            const auto selected = next->confirms
                                      ? take_confirming_pair(session, index, next->head_first)
                                      : std::nullopt;
            const bool head_first = selected ? next->head_first : orders[pairs_taken[index]++];
            const CommandPair pair = selected ? *selected : take_pair(index, head_first);
            if (noted_signal() != 0) break;
            if (!selected && pairs_taken[index] == 1)
                check_budget(index, machine_clock().monotonic_ns() - pair_begin_ns);
            if (!selected) record_presence(index, pair);
            const std::size_t undecided =
                add_pair(session, index, pair,
                         {.head_first = head_first,
                          .only_suspects = selected.has_value(),
                          .took_ns = machine_clock().monotonic_ns() - pair_begin_ns});
            options_.progress(
                selected ? fmt::format("{}, pair {} of the suspected benchmarks: {} undecided",
                                       label_of(index), next->index + 1, undecided)
                         : fmt::format("{}, pair {}: {} undecided", label_of(index),
                                       pairs_taken[index], undecided));
        }
        end_session(session, budget_warning_, result_);
    }

    // Gives the pair to every undecided row of its command.  Returns how many are still undecided.
    std::size_t add_pair(Session& session, std::size_t index, const CommandPair& pair,
                         const PairRun& run) {
        std::size_t undecided = 0;
        for (std::size_t i = 0; i < session.row_count(); ++i) {
            const auto wanted = session.wanted_by(i);
            if (!wanted || sources_[i].command != index) continue;
            if (run.only_suspects && !wanted->confirms) {
                ++undecided;
                continue;
            }
            GatedRow& row = result_.rows[i];
            const BenchmarkFigure* of_base = figure_in(pair.base, sources_[i].title);
            const BenchmarkFigure* of_head = figure_in(pair.head, sources_[i].title);
            const std::string problem = histories_[index].is_stored
                                            ? "the results are stored"
                                            : why_incomparable(of_base, of_head);
            if (!problem.empty()) {
                session.give_up(i, problem);
                continue;
            }
            const double base = of_base->value;
            const double head = of_head->value;
            session.add(*wanted, base, head, run.took_ns);
            row.pairs.push_back({.confirms = wanted->confirms,
                                 .index = wanted->index,
                                 .head_first = run.head_first,
                                 .ratio = head / base,
                                 .base = base,
                                 .head = head,
                                 .base_shown = gate_figure_text(row.unit, base, row.unit_name),
                                 .head_shown = gate_figure_text(row.unit, head, row.unit_name),
                                 .base_turns = {base},
                                 .head_turns = {head},
                                 .disturbance = ""});
            if (session.wanted_by(i)) ++undecided;
        }
        return undecided;
    }

    const std::vector<BenchmarkCommand>& commands_;
    const GateSubject& subject_;
    const GateOptions& options_;
    CommandMeter meter_;
    SideCheck sides_;
    bool used_wrong_file_ = false;
    std::vector<std::uint64_t> pair_ns_;  // The duration of one pair of each command.
    GateResult& result_;
    std::vector<RowSource> sources_;          // One for each row of the result.
    std::vector<CommandHistory> histories_;   // One for each command.
    std::map<std::string, std::string> ids_;  // The name of the first row with each id.
    std::string budget_warning_;
    const std::uint64_t started_at_ms_ = machine_clock().wall_ms();
};

}  // namespace

void gate_commands(const std::vector<BenchmarkCommand>& commands, const GateSubject& subject,
                   const GateOptions& options, const std::string& directory, GateResult& result) {
    result.cost_unit = "run";
    CommandGate(commands, subject, options, directory, result).run();
}

}  // namespace walrus::harness
