// The curves of a sampled run: memory, disk, segments, CPU, restart time and latency.  Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "harness/resilience/history/flatness.h"
#include "harness/resilience/history/history.h"

namespace walrus::harness {

enum class CurveUnit { kBytes, kCount, kNanoseconds, kCpuNsPerSecond };

// Worst last.
enum class CurveVerdict {
    kFlat,
    kTooFewSamples,
    kInconclusive,  // A time grew while other processes disturbed the machine.
    kGrows,
};
// Returns "flat", "too few samples", "inconclusive" or "grows".
std::string_view curve_verdict_text(CurveVerdict verdict);

struct CurveSeries {
    std::string node = {};  // Empty if the series describes the whole cluster.
    std::vector<CurvePoint> points = {};
    Growth growth = {};
    CurveVerdict verdict = CurveVerdict::kFlat;
};

struct Curve {
    std::string_view name = {};  // As in the key `flat` of a scenario.
    std::string_view title = {};
    CurveUnit unit = CurveUnit::kCount;
    std::vector<CurveSeries> series = {};  // Never empty.

    // Returns the series with the worst verdict, and among those the one nearest to its allowance.
    const CurveSeries& worst() const;
};

struct CurveTolerances {
    std::uint64_t size_percent = 0;  // For bytes and counts.
    std::uint64_t time_percent = 0;  // For times, which a busy machine affects.
};

// Returns the time from the end of the warm-up to the end of the load.
RunSpan load_span(const History& history);

// Returns true if a fault of this kind gives the broker an empty disk.
bool replaces_broker(std::string_view fault_kind);

// Returns the curves that have at least one point.  A history without samples has no curves.
std::vector<Curve> measure_curves(const History& history, CurveTolerances tolerances);

}  // namespace walrus::harness
