#include "harness/gate/gate_result.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>

#include "harness/gate/gate_words.h"
#include "harness/report/svg.h"
#include "harness/stats/stats.h"

namespace walrus::harness {
namespace {

nlohmann::json json_of(const Build& build) {
    return {{"typed", build.typed}, {"commit", build.commit}, {"place", build.place}};
}

nlohmann::json json_of(const std::optional<Accepted>& accepted) {
    if (!accepted) return nullptr;
    return {{"share", accepted->share}, {"reason", accepted->reason}};
}

nlohmann::json json_of(const std::optional<Calibration>& calibration) {
    if (!calibration) return nullptr;
    return {
        {"false_alarms", calibration->false_alarms},     {"finds_loss", calibration->finds_loss},
        {"slower_percent", calibration->slower_percent}, {"slower_lost", calibration->slower_lost},
        {"finds_slower", calibration->finds_slower},     {"pairs", calibration->pairs}};
}

// JSON has no infinity, which is where an interval of few pairs ends.
nlohmann::json number_or_null(double number) {
    return std::isfinite(number) ? nlohmann::json(number) : nlohmann::json(nullptr);
}

nlohmann::json json_of(const std::optional<StoredFigures>& stored) {
    if (!stored) return nullptr;
    return {{"base", stored->base},
            {"head", stored->head},
            {"base_samples", stored->base_samples},
            {"head_samples", stored->head_samples}};
}

// Returns the metrics and the new or removed benchmarks that have no influence on the verdict.
nlohmann::json unjudged_json(const GateResult& result) {
    nlohmann::json list = nlohmann::json::array();
    const auto add = [&](const UnjudgedMetric& each) {
        list.push_back({{"benchmark", each.benchmark},
                        {"metric", each.metric},
                        {"unit", each.unit},
                        {"base", number_or_null(each.base.empty() ? NAN : median(each.base))},
                        {"head", number_or_null(each.head.empty() ? NAN : median(each.head))},
                        {"reason", each.reason}});
    };
    std::ranges::for_each(result.unjudged, add);
    for (const GatedRow& row : result.rows) {
        if (!row.left_out.empty() && !row.required) add({row.name, "", "", row.left_out});
    }
    return list;
}

nlohmann::json json_of(const GatedRow& row) {
    nlohmann::json pairs = nlohmann::json::array();
    for (const MeasuredPair& pair : row.pairs) {
        pairs.push_back({{"confirms", pair.confirms},
                         {"index", pair.index},
                         {"head_first", pair.head_first},
                         {"ratio", pair.ratio},
                         {"base", pair.base},
                         {"head", pair.head},
                         {"base_shown", pair.base_shown},
                         {"head_shown", pair.head_shown},
                         {"base_turns", pair.base_turns},
                         {"head_turns", pair.head_turns},
                         {"disturbance", pair.disturbance},
                         {"retaken", pair.retaken}});
    }
    nlohmann::json limits = nlohmann::json::array();
    for (const GatedLimit& limit : row.limits) {
        limits.push_back({{"expectation", limit.expectation},
                          {"verdict", limit.verdict_text()},
                          {"pairs", limit.pairs},
                          {"base_misses", limit.base_misses},
                          {"head_misses", limit.head_misses},
                          {"last_miss", limit.last_miss}});
    }
    const Change& change = row.outcome.change;
    return {{"id", row.id},
            {"lower_is_better", limits_rise(row.unit) || row.unit == FigureUnit::kInverseBytes},
            {"head_shown", middles_of(row).head},
            {"name", row.name},
            {"workload", row.workload},
            {"left_out", row.left_out},
            {"required", row.required},
            {"failed", row.failed},
            {"bar", row.bar},
            {"accepted", json_of(row.accepted)},
            {"calibration", json_of(row.calibration)},
            {"verdict", verdict_name(row.outcome.verdict)},
            {"why", row.outcome.why},
            {"change",
             {{"value", change.value},
              {"low", number_or_null(row.has_interval ? change.low : NAN)},
              {"high", number_or_null(row.has_interval ? change.high : NAN)},
              {"sees_loss", change.sees_loss},
              {"pairs", change.pairs}}},
            {"expectations", limits},
            {"stored", json_of(row.stored)},
            {"pairs", pairs}};
}

nlohmann::json json_of(const CountedProgram& program) {
    nlohmann::json costs = nlohmann::json::array();
    for (const CountedCost& cost : program.costs) {
        costs.push_back({{"id", cost.id},
                         {"cost", cost_name(cost.change.cost)},
                         {"base", cost.change.base},
                         {"head", cost.change.head},
                         {"rise", cost.change.rise},
                         {"limit", cost.limit},
                         {"accepted", json_of(cost.accepted)},
                         {"excluded", cost.excluded},
                         {"regressed", cost.regressed()}});
    }
    return {{"name", program.name},
            {"left_out", program.left_out},
            {"required", program.required},
            {"takes", program.takes},
            {"costs", costs}};
}

std::string_view end_name(GateEnd end) {
    switch (end) {
        case GateEnd::kPassed: return "passed";
        case GateEnd::kRegressed: return "regressed";
        case GateEnd::kInconclusive: return "inconclusive";
        case GateEnd::kExpectationMissed: return "expectation missed";
        case GateEnd::kFailed: return "failed";
        case GateEnd::kNothing: return "nothing was measured";
        case GateEnd::kInterrupted: return "interrupted";
    }
    return "";
}

std::string test_case(const std::string& name, const std::string& element,
                      const std::string& message) {
    if (element.empty()) {
        return fmt::format("  <testcase classname=\"gate\" name=\"{}\"/>\n", escape_xml(name));
    }
    return fmt::format(
        "  <testcase classname=\"gate\" name=\"{}\"><{} message=\"{}\"/></testcase>\n",
        escape_xml(name), element, escape_xml(message));
}

// Returns the verdict of the comparison with the base alone.
GateEnd end_against_base(const GateResult& result) {
    const GateTally all = tally(result);
    // A calibration slows rows down on purpose.  Its results are the error rates, not the verdicts.
    if (all.regressed > 0 && !result.calibrates) return GateEnd::kRegressed;
    if (all.failed > 0) return GateEnd::kFailed;
    if (result.interrupted) return GateEnd::kInterrupted;
    if (all.missed_limits > 0) return GateEnd::kExpectationMissed;
    if (all.unchanged + all.improved + all.inconclusive + all.regressed == 0)
        return GateEnd::kNothing;
    const int undecided = result.calibrates ? 0 : all.inconclusive + all.inconclusive_limits;
    return undecided + all.left_out > 0 || result.has_doubts ? GateEnd::kInconclusive
                                                             : GateEnd::kPassed;
}

// Calls `add` with the name, the JUnit element and the message of each test case.
template <class Add>
void add_test_cases(const GateResult& result, const Add& add) {
    for (const GatedRow& row : result.rows) {
        const GateVerdict verdict = row.outcome.verdict;
        const bool bad = !row.failed.empty() || verdict == GateVerdict::kRegressed;
        const bool unknown = !row.left_out.empty() || verdict == GateVerdict::kInconclusive;
        add(row.name,
            bad       ? "failure"
            : unknown ? "skipped"
                      : "",
            fmt::format("{} {}", change_text(row), verdict_of(row)));
        for (const GatedLimit& limit : row.limits) {
            const char* unmet = limit.verdict() == LimitVerdict::kMissed ? "failure" : "skipped";
            add(fmt::format("{}: {}", row.name, limit.expectation),
                limit.verdict() == LimitVerdict::kMet ? "" : unmet, limit.text());
        }
    }
    for (const CountedProgram& program : result.programs) {
        if (!program.left_out.empty()) add(program.name, "skipped", program.left_out);
        for (const CountedCost& cost : program.costs) {
            add(cost.id,
                cost.regressed() ? "failure"
                : cost.excluded  ? "skipped"
                                 : "",
                fmt::format("{} instead of {} per {}", amount(cost.change.head),
                            amount(cost.change.base), result.cost_unit));
        }
    }
}

}  // namespace

void set_threshold(GatedRow& row, double bar, std::optional<Accepted> accepted,
                   std::vector<std::string>& notes) {
    if (accepted && accepted->share >= 1 && !limits_rise(row.unit)) {
        notes.push_back(fmt::format(
            "Perf-Accept: {}: the loss must be less than 100 %, so the line is ignored", row.id));
    } else {
        row.accepted = std::move(accepted);
    }
    row.bar = row.accepted ? raise_threshold(bar, *row.accepted, limits_rise(row.unit)) : bar;
    // Allocations have no noise, so a rise of exactly the threshold must not depend on rounding.
    constexpr double kRoundingMargin = 1e-6;
    if (limits_rise(row.unit)) row.bar = 1 - (1 - kRoundingMargin) / (1 + row.bar);
}

void GateResult::add_doubt(std::string note) {
    notes.push_back(std::move(note));
    has_doubts = true;
}

GateEnd GateResult::end() const {
    const GateEnd own = end_against_base(*this);
    const GateEnd other = anchor ? anchor->end() : GateEnd::kPassed;
    if (own == GateEnd::kRegressed || other == GateEnd::kPassed) return own;
    if (other == GateEnd::kRegressed || other == GateEnd::kFailed) return other;
    return own == GateEnd::kPassed ? GateEnd::kInconclusive : own;
}

nlohmann::json gate_json(const GateResult& result) {
    nlohmann::json rows = nlohmann::json::array();
    for (const GatedRow& row : result.rows) rows.push_back(json_of(row));
    nlohmann::json programs = nlohmann::json::array();
    for (const CountedProgram& program : result.programs) programs.push_back(json_of(program));
    return {{"schema", kGateSchema},
            {"verdict", end_name(result.end())},
            {"headline", gate_headline(result)},
            {"started_at", result.started_at},
            {"elapsed_ns", result.elapsed_ns},
            {"command_line", result.command_line},
            {"seed", result.seed},
            {"base", json_of(result.base)},
            {"head", json_of(result.head)},
            {"notes", result.notes},
            {"counted", programs},
            {"not_judged", unjudged_json(result)},
            {"anchor", result.anchor ? gate_json(*result.anchor) : nlohmann::json()},
            {"to_accept", acceptances(result)},
            {"rows", rows}};
}

std::string gate_junit(const GateResult& result) {
    std::string cases;
    int tests = 0, failures = 0, skipped = 0;
    const auto add = [&](const std::string& name, const char* element, const std::string& why) {
        cases += test_case(name, element, why);
        ++tests;
        if (std::string_view(element) == "failure") ++failures;
        if (std::string_view(element) == "skipped") ++skipped;
    };
    add_test_cases(result, add);
    if (result.anchor) {
        add_test_cases(*result.anchor,
                       [&](const std::string& name, const char* element, const std::string& why) {
                           add(name + " since the anchor", element, why);
                       });
    }
    return fmt::format(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuite name=\"walrus-harness gate\" "
        "tests=\"{}\" failures=\"{}\" skipped=\"{}\" time=\"{:.3f}\">\n{}</testsuite>\n",
        tests, failures, skipped, static_cast<double>(result.elapsed_ns) / 1e9, cases);
}

}  // namespace walrus::harness
