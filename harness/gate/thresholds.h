// Thresholds and exclusions for single benchmarks, which are selected by shell patterns.  This code
// is pure.
#pragma once

#include <string>
#include <vector>

#include "walrus/base/result.h"

namespace walrus::harness {

// A row or a counted cost, as a pattern sees it.
struct ThresholdTarget {
    // Its id, its name, and the names of the benchmarks of which it is a metric.
    std::vector<std::string> names;
    bool is_tail = false;
};

class Thresholds {
public:
    // Reads the values of --bar and --tail-bar, each PERCENT or PATTERN=PERCENT, and the patterns
    // of
    // --exclude.  Fails with kInvalidArgument if a value is malformed.
    static Result<Thresholds> parse(const std::vector<std::string>& bars,
                                    const std::vector<std::string>& tail_bars,
                                    const std::vector<std::string>& exclusions);

    // Returns the threshold of a timed row, as a share.  The last matching pattern wins.
    double of_row(const ThresholdTarget& row) const;
    // Returns the threshold of a counted cost, or `fallback` if no pattern matches it.
    double of_cost(const ThresholdTarget& cost, double fallback) const;
    bool is_excluded(const ThresholdTarget& target) const;
    // Returns a message for each pattern that applies to none of the targets.
    std::vector<std::string> unused_patterns(const std::vector<ThresholdTarget>& targets) const;

private:
    struct Rule {
        std::string pattern;
        double share = 0;
    };
    // Reads one value of `option` into `rules`, or into `plain` if it has no pattern.
    static Status read(const std::string& option, const std::string& value,
                       std::vector<Rule>& rules, double& plain);
    // Returns the share of the last rule that matches the target, or `fallback`.
    static double last_match(const std::vector<Rule>& rules, const ThresholdTarget& target,
                             double fallback);

    double bar_ = 0.05;
    double tail_bar_ = 0;  // It is 0 if the user has not set it.
    std::vector<Rule> bars_;
    std::vector<Rule> tail_bars_;
    std::vector<std::string> exclusions_;
};

}  // namespace walrus::harness
