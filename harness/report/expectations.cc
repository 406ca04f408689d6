#include "harness/report/expectations.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "harness/driver/settings.h"
#include "harness/report/step_table.h"
#include "harness/scenario/expectation.h"

namespace walrus::harness {
namespace {

struct MeasuredValue {
    double value = 0;
    std::string text;
};

// A latency of 0 means that the histogram is empty.
std::optional<MeasuredValue> measured_latency(std::uint64_t ns) {
    if (ns == 0) return std::nullopt;
    return MeasuredValue{static_cast<double>(ns), format_duration(ns)};
}

// Returns the line's value of `metric`, or nothing if the row does not measure that metric.
std::optional<MeasuredValue> measured_value(const Row& row, const Line& line,
                                            ExpectedMetric metric) {
    const bool counts_records = line.measure != Measure::kScan && !is_time(line.measure);
    switch (metric) {
        case ExpectedMetric::kProduceP50: return measured_latency(line.p50_ns);
        case ExpectedMetric::kProduceP99: return measured_latency(line.p99_ns);
        case ExpectedMetric::kProduceP999: return measured_latency(line.p999_ns);
        case ExpectedMetric::kProduceMax: return measured_latency(line.slowest_ns);
        case ExpectedMetric::kEndToEndP50: return measured_latency(line.read_p50_ns);
        case ExpectedMetric::kEndToEndP99: return measured_latency(line.read_p99_ns);
        case ExpectedMetric::kEndToEndP999: return measured_latency(line.read_p999_ns);
        case ExpectedMetric::kRecordsPerSecond:
            if (!counts_records) return std::nullopt;
            return MeasuredValue{
                line.figure, format_count(static_cast<std::uint64_t>(line.figure)) + " records/s"};
        case ExpectedMetric::kBytesPerSecond: {
            if (is_time(line.measure)) return std::nullopt;
            const double bytes_per_s = counts_records ? line.bytes_per_s : line.figure;
            return MeasuredValue{bytes_per_s, fmt::format("{:.2f} MB/s", bytes_per_s / 1e6)};
        }
        case ExpectedMetric::kLag:
            if (row.workload.readers == 0) return std::nullopt;
            return MeasuredValue{static_cast<double>(line.max_lag),
                                 format_count(line.max_lag) + " records"};
    }
    return std::nullopt;
}

// Returns true if the limit is on a latency, and the records that were still waiting at the end of
// a window had already exceeded it.  Records that were never sent are in no histogram.
bool is_missed_by_waiting_records(const RowResult& row, const Line& line,
                                  const Expectation& expectation) {
    if (!line.missed_rate || !expectation.is_upper_limit) return false;
    double exempt_share = 0;
    switch (expectation.metric) {
        case ExpectedMetric::kProduceP50:
        case ExpectedMetric::kEndToEndP50: exempt_share = 0.5; break;
        case ExpectedMetric::kProduceP99:
        case ExpectedMetric::kEndToEndP99: exempt_share = 0.01; break;
        case ExpectedMetric::kProduceP999:
        case ExpectedMetric::kEndToEndP999: exempt_share = 0.001; break;
        case ExpectedMetric::kProduceMax: break;
        default: return false;
    }
    // This many records can have become due within the limit.
    const double recent =
        static_cast<double>(line.offered_per_s) * expectation.limit / kNsPerSecond +
        static_cast<double>(producer_count(row.row.workload) * row.row.workload.batch);
    double overdue = 0;
    double total = 0;
    for (const Repetition& repetition : row.systems[line.system_index].repetitions) {
        if (!repetition.measured()) continue;
        const WriteFigures& write = repetition.write;
        const auto waiting = static_cast<double>(write.unsent_at_end + write.in_flight_at_end);
        overdue += std::max(0.0, waiting - recent);
        total += waiting + static_cast<double>(write.records);
    }
    return overdue > exempt_share * total;
}

ExpectationOutcome check_expectation(const RowResult& row, const Line& line,
                                     const std::string& text) {
    ExpectationOutcome outcome{
        .row = line.row, .system = line.system, .expectation = text, .measured = "no result"};
    const auto expectation = parse_expectation(text);
    if (!expectation) {
        outcome.measured = expectation.error().message;
    } else if (has_results(line)) {
        const auto measured = measured_value(row.row, line, expectation->metric);
        outcome.measured = measured ? measured->text : "not measured";
        outcome.met = measured && expectation->is_met_by(measured->value);
        outcome.is_client_bound =
            !outcome.met && !line.client_limit.empty() && !expectation->is_upper_limit;
        if (outcome.is_client_bound) outcome.measured += ", but the client was the bottleneck";
    }
    if (outcome.met && has_errors(line)) {
        outcome.met = false;
        outcome.measured += ", but with errors or partial results";
    } else if (outcome.met && is_missed_by_waiting_records(row, line, *expectation)) {
        outcome.met = false;
        outcome.measured += ", but unacknowledged records waited longer";
    }
    return outcome;
}

ExpectationOutcome check_step_limit(const Line& line, std::size_t step, const std::string& name,
                                    const std::string& text) {
    ExpectationOutcome outcome{.row = line.row,
                               .system = line.system,
                               .expectation = name + ": " + text,
                               .measured = "no result"};
    const auto limit = parse_step_limit(text);
    if (!limit || step >= line.steps.size()) return outcome;
    const auto found = line.steps[step].values.find(limit->name);
    if (found == line.steps[step].values.end()) return outcome;
    // A step without operations has no latency, and a broker that is down has no memory.
    if (found->second == 0 && (limit->name == "p99_ns" || limit->name.ends_with("_bytes")))
        return outcome;
    outcome.measured = step_value_text(limit->name, found->second);
    outcome.met = limit->bound.is_met_by(found->second) && !has_errors(line);
    return outcome;
}

}  // namespace

std::vector<ExpectationOutcome> check_expectations(const RunResult& result,
                                                   const std::vector<Line>& lines) {
    std::vector<ExpectationOutcome> outcomes;
    for (const Line& line : lines) {
        const RowResult& row = result.rows[line.row_index];
        for (const std::string& text : row.row.expect) {
            outcomes.push_back(check_expectation(row, line, text));
        }
        for (std::size_t i = 0; i < row.row.steps.size(); ++i)
            for (const std::string& text : row.row.steps[i].expect)
                outcomes.push_back(check_step_limit(line, i, row.row.steps[i].name, text));
    }
    return outcomes;
}

std::string expectations_summary(const std::vector<ExpectationOutcome>& outcomes) {
    const auto missed = std::ranges::count(outcomes, false, &ExpectationOutcome::met);
    if (outcomes.size() == 1) {
        return missed == 0 ? "The expectation was met" : "The expectation was missed";
    }
    if (missed == 0) return fmt::format("All {} expectations were met", outcomes.size());
    return fmt::format("{} of {} expectations {} missed", missed, outcomes.size(),
                       missed == 1 ? "was" : "were");
}

}  // namespace walrus::harness
