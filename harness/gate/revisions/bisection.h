// The course of a bisection: which commit to measure next, and what a measurement says.  This code
// is pure.
#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "harness/gate/decision.h"

namespace walrus::harness {

// What the comparison of a commit with the good end of the range showed.
enum class Probe {
    kGood,        // The commit has less than half of the whole loss.
    kBad,         // It has more than half.
    kUnclear,     // Noise allows both no loss and the whole loss.
    kUntestable,  // It does not build, or its benchmark fails.
};

// Returns the loss that, taken twice, gives the change `total`, which is negative.  A test against
// this threshold is equally far from a good commit and from a bad one.
double half_loss(double total);
// Judges a commit's change, given the change `total` of the whole range.
Probe judge_probe(const Change& change, double total);
// Returns true if the commit has a clear part of the loss `total`, but clearly not all of it.
bool is_partial_loss(const Change& change, double total);

// Searches the commits 0 to `last`, of which 0 is good and `last` is bad.
class Bisection {
public:
    explicit Bisection(std::size_t last) : bad_(last), probes_(last + 1) {}

    // Returns the commit to measure next, or nothing if the range cannot be narrowed further.
    std::optional<std::size_t> next() const;
    void record(std::size_t commit, Probe probe);

    // The loss entered after good(), and no later than bad().
    std::size_t good() const { return good_; }
    std::size_t bad() const { return bad_; }

private:
    std::size_t good_ = 0;
    std::size_t bad_;
    std::size_t unclear_ = 0;
    std::vector<std::optional<Probe>> probes_;
};

}  // namespace walrus::harness
