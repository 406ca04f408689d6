#include "harness/resilience/ageing_report.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <nlohmann/json.hpp>

#include "harness/driver/settings.h"
#include "harness/resilience/ageing_findings.h"

namespace walrus::harness {
namespace {

constexpr std::size_t kSparkColumns = 40;
constexpr std::array<std::string_view, 8> kSparkBlocks = {"\u2581", "\u2582", "\u2583", "\u2584",
                                                          "\u2585", "\u2586", "\u2587", "\u2588"};

bool is_checked_curve(const Curve& curve, const ProofJudgement& judgement) {
    return std::ranges::count(judgement.flat, curve.name) > 0;
}

std::size_t spark_column(RunSpan span, std::uint64_t at_ns) {
    const std::uint64_t since_ns =
        std::clamp(at_ns, span.begin_ns, span.end_ns - 1) - span.begin_ns;
    return since_ns * kSparkColumns / (span.end_ns - span.begin_ns);
}

// Draws the median of each column, on a scale from 0 to the highest of these medians.
std::string sparkline(const std::vector<CurvePoint>& points, RunSpan span) {
    std::array<std::vector<std::uint64_t>, kSparkColumns> columns;
    for (const CurvePoint& point : points) {
        columns[spark_column(span, point.at_ns)].push_back(point.value);
    }
    std::uint64_t highest = 1;
    for (std::vector<std::uint64_t>& values : columns) {
        std::ranges::sort(values);
        if (!values.empty()) highest = std::max(highest, values[values.size() / 2]);
    }
    std::string line;
    for (const std::vector<std::uint64_t>& values : columns) {
        line += values.empty()
                    ? " "
                    : kSparkBlocks[(values[values.size() / 2] * 7 + highest / 2) / highest];
    }
    return line;
}

// Returns a row with R where a broker was replaced, and | for restarts and all other faults.
std::string fault_marks(const History& history, RunSpan span) {
    std::string marks(kSparkColumns, ' ');
    for (const FaultRecord& fault : history.faults) {
        char& mark = marks[spark_column(span, fault.begun_ns)];
        if (mark != 'R') mark = replaces_broker(fault.kind) ? 'R' : '|';
    }
    return marks;
}

std::string_view unit_key(CurveUnit unit) {
    switch (unit) {
        case CurveUnit::kBytes: return "bytes";
        case CurveUnit::kCount: return "count";
        case CurveUnit::kNanoseconds: return "ns";
        case CurveUnit::kCpuNsPerSecond: return "cpu_ns_per_s";
    }
    return "";
}

nlohmann::json curve_series_json(const CurveSeries& series) {
    nlohmann::json points = nlohmann::json::array();
    for (const CurvePoint& point : series.points) points.push_back({point.at_ns, point.value});
    nlohmann::json document = {{"node", series.node},
                               {"verdict", curve_verdict_text(series.verdict)},
                               {"points", std::move(points)}};
    if (!series.growth.is_measured) return document;
    document["third_quarter_median"] = series.growth.median_before;
    document["fourth_quarter_median"] = series.growth.median_after;
    document["rise"] = series.growth.rise;
    document["allowed_rise"] = series.growth.allowed;
    return document;
}

// Returns the number of records that the audits read.
std::uint64_t audited_records(const History& history) {
    std::uint64_t count = 0;
    for (const PollOp& audit : history.audits) {
        for (const RecordRun& run : audit.runs) count += run.count;
    }
    return count;
}

}  // namespace

std::string curve_verdict_label(const Curve& curve, const ProofJudgement& judgement) {
    return fmt::format("{}{}", curve_verdict_text(curve.worst().verdict),
                       is_checked_curve(curve, judgement) ? "" : " (not checked)");
}

std::string retention_and_churn_text(const History& history, const HistoryVerdict& verdict) {
    std::string text;
    if (history.header.retention_ns > 0) {
        text = fmt::format(
            "  retention of {}: {} records expired after they were read, {} unread; audits read {} "
            "records\n",
            format_duration(history.header.retention_ns), format_count(verdict.expired),
            format_count(verdict.expired_unread), format_count(audited_records(history)));
    }
    for (const auto& [kind, figures] : churn_figures(history)) {
        text += fmt::format("  {} churn: {} completed, {} failed{}{}\n", kind,
                            format_count(figures.completed), format_count(figures.failed),
                            figures.failed > 0 ? "; last error: " : "", figures.last_error);
    }
    return text;
}

std::string fault_summary_text(const History& history, const RecoveryFigures& recovery) {
    std::map<std::string, std::vector<FaultFigures>> kinds;
    for (const FaultFigures& figures : recovery.faults) {
        kinds[history.faults[figures.id].kind].push_back(figures);
    }
    std::string text;
    for (const auto& kind : kinds) {
        const auto longest = [&](auto field) -> std::string {
            std::uint64_t longest_ns = 0;
            for (const FaultFigures& figures : kind.second) {
                const std::optional<std::uint64_t> time_ns = figures.*field;
                if (!time_ns) return "never";
                longest_ns = std::max(longest_ns, *time_ns);
            }
            return format_duration(longest_ns);
        };
        text += fmt::format(
            "  {} faults: {}; longest duration {}, longest time to the first ack {}, longest "
            "recovery {}\n",
            kind.first, kind.second.size(), longest(&FaultFigures::down_ns),
            longest(&FaultFigures::first_ack_ns), longest(&FaultFigures::recovered_ns));
    }
    return text;
}

std::string curves_text(const History& history, const ProofJudgement& judgement) {
    if (judgement.curves.empty()) return "";
    const RunSpan span = load_span(history);
    std::string text = fmt::format(
        "  curves over {}; the medians are those of the third and the fourth quarter:\n"
        "    {:<20} {}  | restart or other fault, R broker replaced\n",
        format_duration(span.end_ns - span.begin_ns), "faults", fault_marks(history, span));
    for (const Curve& curve : judgement.curves) {
        const CurveSeries& series = curve.worst();
        text +=
            fmt::format("    {:<20} {}  {}: {}\n", fmt::format("{} {}", curve.name, series.node),
                        sparkline(series.points, span), curve_verdict_label(curve, judgement),
                        growth_text(series.growth, curve.unit));
    }
    return text;
}

void add_ageing_json(const History& history, const ProofJudgement& judgement,
                     nlohmann::json& document) {
    if (history.header.retention_ns > 0) {
        document["retention"] = {{"retention_ns", history.header.retention_ns},
                                 {"expired", judgement.verdict.expired},
                                 {"expired_unread", judgement.verdict.expired_unread},
                                 {"audited", audited_records(history)}};
    }
    for (const auto& [kind, figures] : churn_figures(history)) {
        document["churn"][kind] = {{"completed", figures.completed}, {"failed", figures.failed}};
    }
    const RunSpan span = load_span(history);
    for (const Curve& curve : judgement.curves) {
        nlohmann::json& one = document["curves"][std::string(curve.name)];
        one = {{"unit", unit_key(curve.unit)},
               {"checked", is_checked_curve(curve, judgement)},
               {"verdict", curve_verdict_text(curve.worst().verdict)},
               {"begin_ns", span.begin_ns},
               {"end_ns", span.end_ns}};
        for (const CurveSeries& series : curve.series) {
            one["series"].push_back(curve_series_json(series));
        }
    }
}

}  // namespace walrus::harness
