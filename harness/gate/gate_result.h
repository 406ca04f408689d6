// What a gate found: rows in pairs of measurements, costs of a record, and the verdict on it all.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string>
#include <vector>

#include "harness/gate/accept.h"
#include "harness/gate/build.h"
#include "harness/gate/calibration.h"
#include "harness/gate/counts.h"
#include "harness/gate/gated_limit.h"
#include "harness/gate/session.h"

namespace walrus::harness {

inline constexpr const char* kGateSchema = "walrus.gate/v1";

// Both halves of a pair, as measured.
struct MeasuredPair {
    bool confirms = false;
    std::uint32_t index = 0;
    bool head_first = false;
    double ratio = 0;  // Head by base, of figures of which more is better.
    double base = 0;   // Over all turns.  head / base is `ratio`.
    double head = 0;
    std::string base_shown;
    std::string head_shown;
    std::vector<double> base_turns;
    std::vector<double> head_turns;
    std::string disturbance;
    bool retaken = false;  // Disturbed, so it counts in nothing.
};

// What the figures of a row are.  More is better for each of them.
enum class FigureUnit {
    kRecordsPerSecond,
    kBytesPerSecond,
    kInverseSeconds,  // 1 divided by a latency or another time.
    kOperationsPerSecond,
    kInverseBytes,        // 1 divided by an amount of memory.
    kInverseAllocations,  // 1 divided by a number of allocations, or of allocated bytes.
    kAmount,              // An amount in a unit that the benchmark names.
    kInverseAmount,       // 1 divided by such an amount.
};

// Stands for zero allocations or bytes, so that a rise from zero has a finite ratio.
inline constexpr double kZeroAllocations = 0.01;
// The same for kInverseAmount, whose values can be small fractions.
inline constexpr double kZeroAmount = 1e-9;

// Returns true if the threshold of a row limits the rise of an amount, and not a loss of speed.
inline bool limits_rise(FigureUnit unit) {
    return unit == FigureUnit::kInverseAllocations || unit == FigureUnit::kInverseAmount;
}

// The figures of a row whose results come from stored files, and not from pairs of runs.
struct StoredFigures {
    double base = 0;
    double head = 0;
    std::size_t base_samples = 0;  // It is 0 if the file has a single value.
    std::size_t head_samples = 0;
};

// A metric that a benchmark tool reported, and that has no influence on the verdict.
struct UnjudgedMetric {
    std::string benchmark;
    std::string metric;
    std::string unit;
    std::string reason;
    std::vector<double> base = {};  // The finite values of all runs.
    std::vector<double> head = {};
};

struct GatedRow {
    std::string id;           // What Perf-Accept calls it.
    std::string name;         // Of the scenario's row, and its system where it has several.
    std::string workload;     // "disk, 10 writers".
    std::string left_out;     // Why it was not measured; "" when it was.
    std::string failed = {};  // What went wrong on the head, again and again; "" when nothing did.
    double bar = 0;           // The loss that matters.
    FigureUnit unit = FigureUnit::kRecordsPerSecond;
    std::string unit_name = {};  // Set for kAmount and kInverseAmount.
    std::optional<Accepted> accepted = {};
    std::optional<Calibration> calibration = {};  // None: never measured with this workload.
    RowOutcome outcome = {};
    std::vector<MeasuredPair> pairs = {};
    bool required = true;   // If it is false, the gate can pass although the row was left out.
    bool vanished = false;  // The row failed because only the base has the benchmark.
    bool is_tail = false;   // The row compares a p99 or a mean latency of another row.
    std::vector<GatedLimit> limits = {};
    std::optional<StoredFigures> stored = {};
    bool has_interval = true;  // It is false if the values have no samples, or never varied.
    // The names of the benchmarks of which the row is a metric.  Their patterns apply to it.
    std::vector<std::string> benchmarks = {};
    bool excluded = false;  // The user has excluded the row, which is then also left out.
};

// Sets the row's threshold to `bar`, raised by the accepted regression.  Both limit
// the rise of allocations, and the loss of any other figure.  Adds a note if it ignores `accepted`.
void set_threshold(GatedRow& row, double bar, std::optional<Accepted> accepted,
                   std::vector<std::string>& notes);

struct CountedCost {
    std::string id;  // "server-device-flushes".
    CostChange change;
    double limit = 0;
    std::optional<Accepted> accepted = {};
    bool excluded = false;

    bool regressed() const { return !excluded && change.rise > limit; }
    bool improved() const { return !excluded && change.rise < -limit; }
};

// One program of both builds.
struct CountedProgram {
    std::string name;  // "engine", "server".
    std::string left_out;
    std::vector<CountedCost> costs;
    std::uint32_t takes = 0;  // How often both were counted.
    bool required = true;     // It is false if neither build has the program.
};

enum class GateEnd {
    kPassed,
    kRegressed,     // A row or a cost, confirmed.
    kInconclusive,  // Some row or cost was not shown to be free of a regression.
    kFailed,        // The head did not do its work in some row.
    kNothing,       // Nothing could be measured.
    kInterrupted,
    kExpectationMissed,
};

struct GateResult {
    std::string started_at;
    std::uint64_t elapsed_ns = 0;
    std::string command_line;
    std::uint64_t seed = 0;
    Build base;
    Build head;
    std::vector<std::string> notes;
    bool interrupted = false;
    bool calibrates = false;           // Base and head are equal, to measure the gate itself.
    std::string cost_unit = "record";  // What the counted costs refer to: a "record" or a "run".
    std::vector<CountedProgram> programs;
    std::vector<GatedRow> rows;
    std::vector<UnjudgedMetric> unjudged;
    bool has_doubts = false;
    // The comparison of the head with the anchor, which is its `base`.  It is null without one.
    std::shared_ptr<const GateResult> anchor;

    // Adds a note that keeps the gate from passing.
    void add_doubt(std::string note);
    // Returns the verdict of both comparisons, with the base and with the anchor.
    GateEnd end() const;
};

// All there is, with every pair: for programs, and to compute the verdict again.
nlohmann::json gate_json(const GateResult& result);
// For a pull request: leads with the verdict, then what is not as it was; the rest is folded.
std::string gate_markdown(const GateResult& result);
// For a terminal; no colours.
std::string gate_text(const GateResult& result);
// A test case for each row and each cost.
std::string gate_junit(const GateResult& result);
// "no regression", "1 regression, 1 of 5 rows inconclusive".
std::string gate_headline(const GateResult& result);

}  // namespace walrus::harness
