// What paired measurements of two builds say about one row: pure.
//
// A pair gives ln(head / base) of a figure of which more is better.  The question is never whether
// there is a difference, but whether it passes the bar: tests run against the bar, not against
// zero, after a few fixed numbers of pairs, and share the chance of an error among them.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

namespace walrus::harness {

enum class GateVerdict {
    kRegressed,     // The loss is larger than the bar.
    kNoRegression,  // It is smaller.
    kImproved,      // The gain is larger than the bar.
    kInconclusive,  // None of these could be shown.
};
// "regressed", "no regression", "improved", "inconclusive".
std::string_view verdict_name(GateVerdict verdict);

struct DecisionRules {
    double bar = 0.05;  // The loss that matters, as a share.
    // The chance to call a loss of the bar or less a regression (a gain ... an improvement), and to
    // call a loss of the bar or more none; over all looks together.
    double alarm_level = 0.01;
    double miss_level = 0.05;
    std::vector<std::uint32_t> looks = {10, 20, 40};  // Numbers of pairs, rising.
};

// The chance that a change lies beyond one end of its 95 % interval.
inline constexpr double kIntervalTail = 0.025;

// Shares, not logarithms: -0.12 is a loss of 12 %.
struct Change {
    double value = 0;
    double low = 0;  // The interval that holds it 95 times in 100.
    double high = 0;
    // The loss that these pairs, scattered as they are, would have shown 9 times in 10; 1: none.
    double sees_loss = 1;
    std::uint32_t pairs = 0;
};

struct Decision {
    bool final = false;  // False: another look follows.
    GateVerdict verdict = GateVerdict::kInconclusive;
};

struct PairedFigures {
    double base = 0;
    double head = 0;
};
// Returns a typical figure of each build such that head / base equals `ratio`.  `measured` is not
// empty.  Their common level is the median of sqrt(base * head), so a single measurement comes back
// unchanged.  The separate medians of base and head would come from different moments of a noisy
// host, and their quotient would contradict the paired ratio.
PairedFigures paired_figures(const std::vector<PairedFigures>& measured, double ratio);

// After the pairs so far; decides only when their number is that of a look.
Decision decide(const std::vector<double>& log_ratios, const DecisionRules& rules);
// No more pairs will come: the last look is at those that there are, when they are enough for one.
// Their number must not depend on what they say.
Decision decide_at_end(const std::vector<double>& log_ratios, const DecisionRules& rules);
// Returns the head's loss over the time of all pairs except its worst, as a share.  It shows the
// pauses that occur in too few pairs to move their median.  One slow pair may be the host's fault.
double loss_over_all_pairs(std::vector<double> log_ratios);
// Same pairs, same answer.
Change change_of(const std::vector<double>& log_ratios, const DecisionRules& rules);

}  // namespace walrus::harness
