#include "harness/gate/revisions/bisection.h"

#include <cmath>

namespace walrus::harness {
namespace {

// After this many unclear comparisons, the host is too noisy for further ones to help.
constexpr std::size_t kMaxUnclear = 4;
constexpr double kPartialMargin = 0.1;

double part_of_change(double total, double part) {
    return std::expm1(std::log1p(total) * part);
}

}  // namespace

double half_loss(double total) {
    return -part_of_change(total, 0.5);
}

Probe judge_probe(const Change& change, double total) {
    if (change.value < -half_loss(total)) return change.high < 0 ? Probe::kBad : Probe::kUnclear;
    return change.low > total ? Probe::kGood : Probe::kUnclear;
}

bool is_partial_loss(const Change& change, double total) {
    return change.high < part_of_change(total, kPartialMargin) &&
           change.low > part_of_change(total, 1 - kPartialMargin);
}

std::optional<std::size_t> Bisection::next() const {
    if (unclear_ >= kMaxUnclear) return std::nullopt;
    // The neighbours of a broken commit are often broken too, so take the middle of the longest
    // run of commits that were not tried.
    std::optional<std::size_t> middle;
    std::optional<std::size_t> retry;
    std::size_t longest = 0;
    for (std::size_t before = good_, i = good_ + 1; i <= bad_; ++i) {
        if (i < bad_ && !probes_[i]) continue;
        if (i < bad_ && probes_[i] == Probe::kUnclear) retry = i;
        if (i - before - 1 > longest) {
            longest = i - before - 1;
            middle = (before + i) / 2;
        }
        before = i;
    }
    return middle ? middle : retry;
}

void Bisection::record(std::size_t commit, Probe probe) {
    probes_[commit] = probe;
    if (probe == Probe::kGood) good_ = commit;
    if (probe == Probe::kBad) bad_ = commit;
    if (probe == Probe::kUnclear) ++unclear_;
}

}  // namespace walrus::harness
