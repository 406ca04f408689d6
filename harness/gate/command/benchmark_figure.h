// One result of a user's benchmark, and what the parsers of all formats share.  This code is pure.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "harness/gate/gate_result.h"
#include "harness/stats/stats.h"

namespace walrus::harness {

inline constexpr double kLargestAmount = 1e100;  // The ratio of two values must be finite.

struct BenchmarkFigure {
    std::string name;
    double value = 0;  // Unless the figure is unjudged, it is greater than 0 and more is better.
    FigureUnit unit = FigureUnit::kInverseSeconds;
    std::string error = {};      // The benchmark's own error message.  It makes `value` invalid.
    std::string metric = {};     // For example "allocations".  It is empty for the main result.
    std::string unit_name = {};  // Set for kAmount and kInverseAmount.
    // The name by which the tool's filter knows the benchmark.  It is empty if there is no filter.
    std::string selector = {};
    // Why the gate only lists the figure, or "".  `value` is then the number that the tool wrote.
    std::string unjudged = {};
    StandardError spread = {};    // Of the samples that the tool took within one run.
    bool is_exact = false;        // The metric has no noise, so one sample is enough.
    bool is_tail = false;         // The metric is a high percentile, so --tail-bar applies.
    std::string exit_codes = {};  // Of the command that hyperfine timed, such as "0 and 1".

    std::string title() const { return metric.empty() ? name : name + " " + metric; }
    bool has_unit_of(const BenchmarkFigure& other) const {
        return unit == other.unit && unit_name == other.unit_name;
    }
};

// Returns the seconds in a unit such as "ms", or 0 if the unit is not a time.
double seconds_in(const std::string& unit);

// These two return a figure with an error unless the number is finite and greater than 0.
BenchmarkFigure checked_figure(std::string name, double value, FigureUnit unit);
BenchmarkFigure time_figure(std::string name, double seconds);
// Returns a figure for a number of allocations or allocated bytes, which may be 0.
BenchmarkFigure allocation_figure(std::string name, std::string metric, double amount);
// Returns a figure for an amount in a unit that the benchmark names.  It is unjudged if the amount
// has no ratio, because it is negative, not finite, or 0 although more is better.
BenchmarkFigure amount_figure(std::string name, std::string metric, double amount,
                              std::string unit_name, bool is_lower_better);
BenchmarkFigure unjudged_figure(std::string name, std::string metric, double amount,
                                std::string unit_name, std::string reason);

// Sets the selector of the figures from index `first` on.
void set_selector(std::vector<BenchmarkFigure>& figures, std::size_t first,
                  const std::string& selector);

// Returns true if the name of a rate suggests unwanted events, as "errors/s" does.  A higher rate
// is then not necessarily better.
bool names_unwanted_events(std::string name);

// Keeps different benchmarks of one name apart, because their median could hide a regression.
class UniqueNames {
public:
    // Returns the name for a result.  Results with the same `origin` are repetitions.
    std::string name_for(const std::string& name, const std::string& origin);

private:
    std::map<std::string, std::map<std::string, std::size_t>> numbers_;
};

}  // namespace walrus::harness
