// Finds steps and slow drift in a sequence of revisions that were measured against each other.
//
// The input has only ratios, each from one host at one time, so hosts of different speed can take
// turns.  The errors of chained ratios add up.  Each revision therefore gets its level from the
// most precise chain, which is a single ratio if the revision was measured against an anchor.
#pragma once

#include <cstddef>
#include <vector>

namespace walrus::harness {

struct MeasuredRatio {
    std::size_t base = 0;  // Both are positions in the sequence, and `base` is less than `head`.
    std::size_t head = 0;
    double log_ratio = 0;       // ln(head / base).
    double error = 0;           // The standard error of `log_ratio`.
    bool is_confirmed = false;  // A separate test has shown that the ratio is a change.
};

struct ChainRules {
    double min_effect = 0.05;  // A smaller change is not reported.
    // The chance to report any change if there is none.
    double level = 0.05;
    // Earlier positions are outside the sequence.  They serve only as bases.
    std::size_t first_position = 0;
};

struct ChainPoint {
    std::size_t position = 0;
    double level = 0;          // The logarithm of the ratio to the first point.
    bool follows_gap = false;  // No ratio connects it to the previous point, whose level it keeps.
};

// A step if `to` is `from` + 1, and otherwise a drift.
struct ChainChange {
    std::size_t from = 0;  // Both are indexes into RatioChain::points.
    std::size_t to = 0;
    double log_ratio = 0;
    double error = 0;
};

struct RatioChain {
    std::vector<ChainPoint> points;  // One for each measured position, in order.
    std::vector<ChainChange> changes;
};

// The time is O(n log^2 n) for n ratios.
RatioChain chain_ratios(std::vector<MeasuredRatio> ratios, const ChainRules& rules = {});

}  // namespace walrus::harness
