#include "harness/stats/change_points.h"

#include <algorithm>
#include <cmath>
#include <iterator>

#include "harness/stats/rank_test.h"
#include "harness/stats/stats.h"

namespace walrus::harness {
namespace {

constexpr double kPointsOfALevel = 40;

std::vector<double> part(const std::vector<double>& values, std::size_t begin, std::size_t end) {
    const auto at = [&](std::size_t i) { return values.begin() + static_cast<std::ptrdiff_t>(i); };
    return {at(begin), at(end)};
}

// The smallest p that any split of so many points can have.
double least_p(std::size_t points) {
    const auto n = static_cast<double>(points);
    const double half = std::floor(n / 2);
    return 2 * std::exp(std::lgamma(half + 1) + std::lgamma(n - half + 1) - std::lgamma(n + 1));
}

// The best place to split [begin, end), at the price of `level`; `end`: none is good enough.  Half
// of the level is for the whole.  The rest is for its first and its last two thirds, which see what
// the whole hides: a loss that was mended later.
std::size_t best_split(const std::vector<double>& values, std::size_t begin, std::size_t end,
                       const ChangeRules& rules, double level) {
    const std::size_t least = std::max<std::size_t>(1, rules.least_points);
    const std::size_t points = end - begin;
    if (points < 2 * least) return end;
    const double level_of_a_place = level / 2 / static_cast<double>(points - 2 * least + 1);
    if (least_p(points) > level_of_a_place) return end;
    std::size_t best = end;
    double best_p = level_of_a_place;
    for (std::size_t at = begin + least; at + least <= end; ++at) {
        const double p = mann_whitney_p(part(values, begin, at), part(values, at, end));
        if (p > best_p) continue;
        best_p = p;
        best = at;
    }
    if (best < end) return best;
    const std::size_t first_end = end - points / 3;
    best = best_split(values, begin, first_end, rules, level / 4);
    return best < first_end ? best : best_split(values, begin + points / 3, end, rules, level / 4);
}

double distance_to_median(const std::vector<double>& values) {
    const double middle = median(values);
    double distance = 0;
    for (const double value : values) distance += std::abs(value - middle);
    return distance;
}

// Returns the split near `at` that leaves the points closest to the medians of their two sides.  A
// rank test shows that there is a change better than it shows where.  It can be several points off
// when one side is short, so the search continues from each better split that it finds.
std::size_t sharpen(const std::vector<double>& values, std::size_t begin, std::size_t end,
                    const ChangeRules& rules, std::size_t at) {
    const std::size_t least = std::max<std::size_t>(1, rules.least_points);
    const auto distance_at = [&](std::size_t split) {
        return distance_to_median(part(values, begin, split)) +
               distance_to_median(part(values, split, end));
    };
    double shortest = distance_at(at);
    for (std::size_t previous = end; previous != at;) {
        previous = at;
        const std::size_t last = std::min(at + least, end - least);
        for (std::size_t near = std::max(at - least, begin + least); near <= last; ++near) {
            const double distance = distance_at(near);
            if (distance >= shortest) continue;
            shortest = distance;
            at = near;
        }
    }
    return at;
}

// Adds where [begin, end) splits, and where its parts do.
void split(const std::vector<double>& values, std::size_t begin, std::size_t end,
           const ChangeRules& rules, std::vector<std::size_t>& splits) {
    const double share = static_cast<double>(end - begin) / kPointsOfALevel;
    const std::size_t at =
        best_split(values, begin, end, rules, rules.level * std::max(1.0, share));
    if (at == end) return;
    split(values, begin, at, rules, splits);
    splits.push_back(at);
    split(values, at, end, rules, splits);
}

std::vector<ChangePoint> changes_at(const std::vector<double>& values,
                                    const std::vector<std::size_t>& splits) {
    std::vector<ChangePoint> changes;
    std::size_t begin = 0;
    for (std::size_t i = 0; i < splits.size(); ++i) {
        const std::size_t end = i + 1 < splits.size() ? splits[i + 1] : values.size();
        changes.push_back({.first = splits[i],
                           .before = median(part(values, begin, splits[i])),
                           .after = median(part(values, splits[i], end))});
        begin = splits[i];
    }
    return changes;
}

double effect(const ChangePoint& change) {
    return std::abs(std::log(change.after / change.before));
}

}  // namespace

std::vector<ChangePoint> find_changes(const std::vector<double>& values, const ChangeRules& rules) {
    std::vector<std::size_t> splits;
    split(values, 0, values.size(), rules, splits);
    for (std::size_t i = 0; i < splits.size(); ++i) {
        const std::size_t begin = i == 0 ? 0 : splits[i - 1];
        const std::size_t end = i + 1 < splits.size() ? splits[i + 1] : values.size();
        splits[i] = sharpen(values, begin, end, rules, splits[i]);
    }
    // What is too small to matter joins its neighbours, the smallest first: their medians move.
    for (;;) {
        std::vector<ChangePoint> changes = changes_at(values, splits);
        const auto smallest = std::ranges::min_element(changes, {}, effect);
        if (smallest == changes.end() || effect(*smallest) >= std::log1p(rules.least_effect)) {
            return changes;
        }
        splits.erase(splits.begin() + std::distance(changes.begin(), smallest));
    }
}

}  // namespace walrus::harness
