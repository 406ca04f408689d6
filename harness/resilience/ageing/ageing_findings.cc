#include "harness/resilience/ageing_findings.h"

#include <fmt/format.h>

#include <algorithm>

#include "harness/driver/settings.h"

namespace walrus::harness {
namespace {

// Adds a finding for each series of the curve that is not shown to be flat.
void find_growth(const Curve& curve, std::vector<AgeingFinding>& findings) {
    for (const CurveSeries& series : curve.series) {
        const std::string name =
            fmt::format("{}{}{}", curve.name, series.node.empty() ? "" : " of ", series.node);
        const std::string growth = fmt::format("{} grows in the second half of the run: {}", name,
                                               growth_text(series.growth, curve.unit));
        switch (series.verdict) {
            case CurveVerdict::kFlat: break;
            case CurveVerdict::kGrows: findings.push_back({ProofOutcome::kGrowth, growth}); break;
            case CurveVerdict::kInconclusive:
                findings.push_back({ProofOutcome::kTooBusy, "busy machine: " + growth});
                break;
            case CurveVerdict::kTooFewSamples:
                findings.push_back(
                    {ProofOutcome::kInvalid,
                     fmt::format("{} has fewer than {} samples in the third or the fourth quarter "
                                 "of the run; sample or restart more often, or run for longer",
                                 name, kMinPointsPerQuarter)});
                break;
        }
    }
}

}  // namespace

std::map<std::string, ChurnFigures> churn_figures(const History& history) {
    const std::uint64_t late_ns = load_span(history).at(3, 4);
    std::map<std::string, ChurnFigures> kinds;
    for (const ChurnOp& churn : history.churn) {
        ChurnFigures& figures = kinds[churn.kind];
        const bool completed = churn.error.empty();
        ++(completed ? figures.completed : figures.failed);
        if (churn.at_ns >= late_ns) ++(completed ? figures.completed_late : figures.failed_late);
        if (!completed) figures.last_error = churn.error;
    }
    return kinds;
}

std::string curve_value_text(std::uint64_t value, CurveUnit unit) {
    switch (unit) {
        case CurveUnit::kBytes:
            return fmt::format("{:.1f} MiB", static_cast<double>(value) / (1 << 20));
        case CurveUnit::kCount: return format_count(value);
        case CurveUnit::kNanoseconds: return format_duration(value);
        case CurveUnit::kCpuNsPerSecond:
            return fmt::format("{:.1f} % of a CPU", static_cast<double>(value) / 1e7);
    }
    return "";
}

std::string growth_text(const Growth& growth, CurveUnit unit) {
    if (!growth.is_measured) return "not measured";
    return fmt::format(
        "median {}, then {}; rise {}, allowed {}", curve_value_text(growth.median_before, unit),
        curve_value_text(growth.median_after, unit),
        growth.rise > 0 ? curve_value_text(static_cast<std::uint64_t>(growth.rise), unit) : "none",
        curve_value_text(static_cast<std::uint64_t>(growth.allowed), unit));
}

std::vector<AgeingFinding> ageing_findings(const History& history,
                                           const ProofJudgement& judgement) {
    std::vector<AgeingFinding> findings;
    findings.reserve(history.stalls.size());
    for (const std::string& stall : history.stalls) {
        findings.push_back({ProofOutcome::kLiveness, stall});
    }
    if (judgement.verdict.expired_unread > 0) {
        findings.push_back(
            {ProofOutcome::kLiveness,
             fmt::format("{} acknowledged records expired before any reader reached them, so they "
                         "were not checked",
                         format_count(judgement.verdict.expired_unread))});
    }
    for (const auto& [kind, figures] : churn_figures(history)) {
        if (figures.failed_late <= figures.completed_late) continue;
        findings.push_back(
            {ProofOutcome::kLiveness,
             fmt::format("{} churn: {} of {} attempts failed in the fourth quarter of the run: {}",
                         kind, figures.failed_late, figures.failed_late + figures.completed_late,
                         figures.last_error)});
    }
    for (const std::string& name : judgement.flat) {
        const auto curve = std::ranges::find(judgement.curves, name, &Curve::name);
        if (curve != judgement.curves.end()) {
            find_growth(*curve, findings);
            continue;
        }
        findings.push_back(
            {ProofOutcome::kInvalid,
             fmt::format("{} must be flat, but the run has no samples of it", name)});
    }
    return findings;
}

}  // namespace walrus::harness
