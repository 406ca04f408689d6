#include "harness/gate/reading.h"

#include <algorithm>

#include "harness/gate/engine_program.h"
#include "harness/report/summary.h"

namespace walrus::harness {

void Reading::add(const Reading& turn) {
    WriteFigures& write = measured.write;
    write.window_ns += turn.measured.write.window_ns;
    write.appends += turn.measured.write.appends;
    write.records += turn.measured.write.records;
    write.bytes += turn.measured.write.bytes;
    write.latency_ns.merge(turn.measured.write.latency_ns);
    measured.read.records += turn.measured.read.records;
    measured.read.latency_ns.merge(turn.measured.read.latency_ns);
}

std::string_view gate_metric_name(GateMetric metric) {
    switch (metric) {
        case GateMetric::kMain: return "";
        case GateMetric::kP99: return "p99";
        case GateMetric::kEndToEndP99: return "e2e-p99";
        case GateMetric::kMean: return "mean";
    }
    return "";
}

std::vector<GateMetric> tail_metrics_of(const GateRow& row) {
    using enum GateMetric;
    const Measure measure = row.row.measure;
    if (is_engine(row.system) && !engine_times_appends(row.row)) return {};
    if (is_judged_by_latency(row.row)) {
        if (measure == Measure::kTail) return {kP99, kEndToEndP99, kMean};
        return {kP99, kMean};
    }
    // A step of a fixed duration takes the same time however slow the brokers are.
    const auto has_fixed_time = [](const Step& step) {
        return step.measured && (step.repeat || step.bytes_per_s > 0);
    };
    if (std::ranges::any_of(row.row.steps, has_fixed_time)) return {kP99, kMean};
    if (measure == Measure::kAppend || measure == Measure::kTail || measure == Measure::kCatchUp ||
        row.row.workload.under_load)
        return {kP99};
    return {};
}

std::optional<double> gate_figure(const Row& row, const Reading& reading, GateMetric metric) {
    const Repetition& measured = reading.measured;
    if (metric == GateMetric::kMain && !is_judged_by_latency(row)) {
        const double figure = figure_of(row, measured);
        if (figure <= 0) return std::nullopt;
        return is_time(row.measure) ? 1 / figure : figure;
    }
    const bool is_end_to_end = row.measure == Measure::kTail && metric != GateMetric::kP99;
    Histogram latency_ns = is_end_to_end ? measured.read.latency_ns : measured.write.latency_ns;
    if (!is_end_to_end) latency_ns.merge(measured.write.after_window_ns);
    const double share = metric == GateMetric::kMain ? 0.5 : 0.99;
    const double ns = metric == GateMetric::kMean ? latency_ns.mean()
                                                  : static_cast<double>(latency_ns.quantile(share));
    if (ns <= 0) return std::nullopt;
    return 1e9 / ns;
}

}  // namespace walrus::harness
