#include "harness/stats/ratio_chain.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <optional>
#include <span>
#include <utility>

#include "harness/stats/stats.h"

namespace walrus::harness {
namespace {

constexpr double kSmallestError = 1e-6;
constexpr double kGapVariance = 1e3;  // No change across a gap can be significant.
constexpr std::size_t kRatiosForScatter = 8;
constexpr double kDeviationsPerMad = 1.4826;
// A drift continues while the next step in its direction exceeds this many standard errors.
constexpr double kContinuingErrors = 2.5;

struct Difference {
    double value = 0;
    double variance = 0;

    bool exceeds(double errors) const { return std::abs(value) > errors * std::sqrt(variance); }
};

// Each revision has a parent, and a known difference from it.
class LevelTree {
public:
    bool has(std::size_t position) const { return nodes_.contains(position); }
    double variance_from_root(std::size_t position) const { return nodes_.at(position).variance; }
    std::size_t parent_of(std::size_t position) const { return nodes_.at(position).parent; }

    void add_root(std::size_t position) { nodes_[position] = {position, position}; }

    void add(std::size_t position, std::size_t parent, const Difference& difference) {
        const Node& above = nodes_.at(parent);
        const Node& jump = nodes_.at(above.jump);
        const bool joins = above.depth - jump.depth == jump.depth - nodes_.at(jump.jump).depth;
        nodes_[position] = {parent, joins ? jump.jump : parent, above.depth + 1,
                            above.level + difference.value, above.variance + difference.variance};
    }

    // Returns the difference along the tree's path between both revisions.
    Difference between(std::size_t from, std::size_t to) const {
        const Node& first = nodes_.at(from);
        const Node& second = nodes_.at(to);
        const double shared = common_ancestor(&first, &second).variance;
        return {second.level - first.level,
                std::max((first.variance - shared) + (second.variance - shared),
                         kSmallestError * kSmallestError)};
    }

private:
    struct Node {
        std::size_t parent = 0;
        std::size_t jump = 0;  // Myers's skew-binary pointer to an ancestor.
        std::size_t depth = 0;
        double level = 0;
        double variance = 0;
    };

    const Node& common_ancestor(const Node* one, const Node* other) const {
        if (one->depth < other->depth) std::swap(one, other);
        while (one->depth > other->depth) {
            const Node& jump = nodes_.at(one->jump);
            one = jump.depth >= other->depth ? &jump : &nodes_.at(one->parent);
        }
        while (one != other) {
            const bool can_jump = one->jump != other->jump;
            one = &nodes_.at(can_jump ? one->jump : one->parent);
            other = &nodes_.at(can_jump ? other->jump : other->parent);
        }
        return *one;
    }

    std::map<std::size_t, Node> nodes_;
};

Difference difference_of(const MeasuredRatio& ratio) {
    return {ratio.log_ratio, ratio.error * ratio.error};
}

// Returns the smallest believable error.  A few pairs can agree by chance, and two builds can
// differ by more than the pairs of one comparison show.  `ratios` is sorted by head, and then by
// base.
double error_floor(const std::vector<MeasuredRatio>& ratios) {
    std::vector<double> errors;
    std::vector<double> steps;
    std::size_t previous_head = 0;
    for (std::size_t i = 0; i < ratios.size(); ++i) {
        errors.push_back(ratios[i].error);
        if (i > 0 && ratios[i].head != ratios[i - 1].head) previous_head = ratios[i - 1].head;
        if (ratios[i].base >= previous_head) steps.push_back(ratios[i].log_ratio);
    }
    const double typical = std::max(median(errors), kSmallestError);
    if (steps.size() < kRatiosForScatter) return typical;
    const double middle = median(steps);
    for (double& step : steps) step = std::abs(step - middle);
    return std::max(typical, kDeviationsPerMad * median(steps));
}

// Sorts the ratios by head and base, and joins repeated comparisons by their precision.
std::vector<MeasuredRatio> joined_ratios(std::vector<MeasuredRatio> ratios) {
    const auto key = [](const MeasuredRatio& ratio) { return std::pair(ratio.head, ratio.base); };
    std::ranges::stable_sort(ratios, {}, key);
    const double floor = error_floor(ratios);
    std::vector<MeasuredRatio> joined;
    for (MeasuredRatio& ratio : ratios) {
        ratio.error = std::max(ratio.error, floor);
        if (joined.empty() || key(joined.back()) != key(ratio)) {
            joined.push_back(ratio);
            continue;
        }
        MeasuredRatio& sum = joined.back();
        const double old_weight = 1 / (sum.error * sum.error);
        const double weight = 1 / (ratio.error * ratio.error);
        sum.log_ratio =
            (sum.log_ratio * old_weight + ratio.log_ratio * weight) / (old_weight + weight);
        sum.error = 1 / std::sqrt(old_weight + weight);
        sum.is_confirmed = sum.is_confirmed && ratio.is_confirmed;
    }
    return joined;
}

class ChainBuilder {
public:
    ChainBuilder(const std::vector<MeasuredRatio>& ratios, const ChainRules& rules)
        : ratios_(ratios), rules_(rules) {}

    RatioChain build() {
        for (auto first = ratios_.begin(); first != ratios_.end();) {
            const auto last = std::ranges::upper_bound(first, ratios_.end(), first->head, {},
                                                       &MeasuredRatio::head);
            add_head({first, last});
            first = last;
        }
        add_points();
        // This bounds the normal distribution's tail for all windows that find_drift() tries.
        const auto points = static_cast<double>(chain_.points.size());
        critical_ = std::sqrt(2 * std::log(points * std::log2(2 * points) / rules_.level));
        for (std::size_t to = 1; to < chain_.points.size(); ++to) find_change(to);
        return std::move(chain_);
    }

private:
    // Gives a level to one head, and to those of its bases that have none.
    void add_head(std::span<const MeasuredRatio> ratios) {
        const MeasuredRatio* best = nullptr;
        const auto variance = [&](const MeasuredRatio& ratio) {
            return tree_.variance_from_root(ratio.base) + difference_of(ratio).variance;
        };
        for (const MeasuredRatio& ratio : ratios) {
            if (tree_.has(ratio.base) && (best == nullptr || variance(ratio) < variance(*best)))
                best = &ratio;
        }
        if (best == nullptr) {
            const auto inside =
                std::ranges::lower_bound(ratios, rules_.first_position, {}, &MeasuredRatio::base);
            best = inside == ratios.end() ? &ratios.front() : &*inside;
            if (last_head_) {
                tree_.add(best->base, *last_head_, {0, kGapVariance});
            } else {
                tree_.add_root(best->base);
            }
        }
        tree_.add(best->head, best->base, difference_of(*best));
        for (const MeasuredRatio& ratio : ratios) {
            if (!tree_.has(ratio.base))
                tree_.add(ratio.base, ratio.head, {-ratio.log_ratio, ratio.error * ratio.error});
        }
        last_head_ = best->head;
    }

    void add_points() {
        for (const MeasuredRatio& ratio : ratios_) {
            if (ratio.base >= rules_.first_position) indexes_[ratio.base] = 0;
            indexes_[ratio.head] = 0;
        }
        for (auto& [position, index] : indexes_) {
            index = chain_.points.size();
            chain_.points.push_back({.position = position});
            chain_.points.back().level = between(0, index).value;
            chain_.points.back().follows_gap = index > 0 && step_to(index).variance >= kGapVariance;
        }
    }

    // Returns the ratio that compares the points directly, or null.
    const MeasuredRatio* direct(std::size_t from, std::size_t to) const {
        const std::pair wanted(chain_.points[to].position, chain_.points[from].position);
        const auto key = [](const MeasuredRatio& each) { return std::pair(each.head, each.base); };
        const auto found = std::ranges::lower_bound(ratios_, wanted, {}, key);
        return found != ratios_.end() && key(*found) == wanted ? &*found : nullptr;
    }

    Difference between(std::size_t from, std::size_t to) const {
        return tree_.between(chain_.points[from].position, chain_.points[to].position);
    }

    Difference step_to(std::size_t to) const {
        const MeasuredRatio* ratio = direct(to - 1, to);
        return ratio == nullptr ? between(to - 1, to) : difference_of(*ratio);
    }

    bool is_large(const Difference& difference) const {
        return std::abs(difference.value) >= std::log1p(rules_.min_effect);
    }

    bool continues(double drift, std::size_t to) const {
        const Difference step = step_to(to);
        return step.value * drift > 0 && step.exceeds(kContinuingErrors);
    }

    ChainChange drift(std::size_t from, std::size_t to) const {
        const Difference total = between(from, to);
        return {from, to, total.value, std::sqrt(total.variance)};
    }

    // Records the change that ends at the point `to`, if there is one.
    void find_change(std::size_t to) {
        std::vector<ChainChange>& changes = chain_.changes;
        const Difference step = step_to(to);
        const MeasuredRatio* ratio = direct(to - 1, to);
        if (is_large(step) &&
            (step.exceeds(critical_) || (ratio != nullptr && ratio->is_confirmed)))
            return changes.push_back({to - 1, to, step.value, std::sqrt(step.variance)});
        const ChainChange last = changes.empty() ? ChainChange{} : changes.back();
        const bool follows_drift = last.to > last.from + 1;
        if (follows_drift && last.to + 1 == to && continues(last.log_ratio, to)) {
            changes.back() = drift(last.from, to);
            return;
        }
        const auto found = find_drift(last.to, to);
        if (!found) return;
        const double total = between(*found, to).value;
        std::size_t from = *found;
        while (from > last.to && continues(total, from)) --from;
        const bool is_same_drift = follows_drift && last.log_ratio * total > 0 &&
                                   from - last.to <= to - from &&
                                   between(last.from, to).variance < kGapVariance;
        if (is_same_drift) {
            changes.back() = drift(last.from, to);
        } else {
            changes.push_back(drift(from, to));
        }
    }

    // Returns the start of a short window in `first` to `to` over which the level has changed.
    std::optional<std::size_t> find_drift(std::size_t first, std::size_t to) const {
        const auto has_changed = [&](std::size_t from) {
            const Difference total = between(from, to);
            return is_large(total) && total.exceeds(critical_);
        };
        for (std::size_t length = 2; first + length < to; length += length / 2) {
            if (has_changed(to - length)) return to - length;
        }
        // The parent in the tree is the anchor, if the revision was measured against one.
        const auto parent = indexes_.find(tree_.parent_of(chain_.points[to].position));
        for (const std::size_t from : {parent == indexes_.end() ? first : parent->second, first}) {
            if (from >= first && from + 2 <= to && has_changed(from)) return from;
        }
        return std::nullopt;
    }

    const std::vector<MeasuredRatio>& ratios_;
    const ChainRules& rules_;
    LevelTree tree_;
    std::optional<std::size_t> last_head_;
    std::map<std::size_t, std::size_t> indexes_;  // Of the points, by position.
    double critical_ = 0;                         // A change exceeds this many standard errors.
    RatioChain chain_;
};

}  // namespace

RatioChain chain_ratios(std::vector<MeasuredRatio> ratios, const ChainRules& rules) {
    if (ratios.empty()) return {};
    return ChainBuilder(joined_ratios(std::move(ratios)), rules).build();
}

}  // namespace walrus::harness
