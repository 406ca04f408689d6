// What one build did in a pair, and the results that the gate compares.  This code is pure.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "harness/gate/gate_row.h"
#include "harness/report/result.h"

namespace walrus::harness {

// The measurements of one turn, or the sum of several turns.
struct Reading {
    Repetition measured = {};

    // Adds the work, the time and the latencies of a later turn.
    void add(const Reading& turn);
};

enum class GateMetric {
    kMain,  // The median latency of an open load, and otherwise the row's own result.
    kP99,
    kEndToEndP99,
    kMean,  // It shows the pauses of an open load that delay less than 1 % of the records.
};

// Returns "p99", "e2e-p99" or "mean", and "" for kMain.
std::string_view gate_metric_name(GateMetric metric);
// Returns the metrics that the gate compares in addition to kMain.
std::vector<GateMetric> tail_metrics_of(const GateRow& row);
// Returns the metric such that more is better, or nothing if it was not measured.
std::optional<double> gate_figure(const Row& row, const Reading& reading, GateMetric metric);

}  // namespace walrus::harness
