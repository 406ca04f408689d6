#include "harness/gate/decision.h"

#include <algorithm>
#include <cmath>

#include "harness/gate/signed_rank.h"
#include "harness/stats/stats.h"
#include "walrus/base/assert.h"
#include "walrus/base/random.h"

namespace walrus::harness {
namespace {

constexpr std::size_t kDraws = 200;
constexpr double kOftenEnough = 0.9;

double alarm_level_of_a_look(const DecisionRules& rules) {
    return rules.alarm_level / static_cast<double>(rules.looks.size());
}

// How far above the middle the bound lies that must stay below the bar, 9 times in 10.
double reach(const std::vector<double>& log_ratios, double level) {
    SeededRandom random(log_ratios.size());
    const double middle = SignedRank(log_ratios).middle();
    std::vector<double> reaches;
    std::vector<double> sample(log_ratios.size());
    for (std::size_t i = 0; i < kDraws; ++i) {
        for (double& value : sample) value = log_ratios[random.below(log_ratios.size())];
        reaches.push_back(SignedRank(sample).upper(level) - middle);
    }
    return quantile(std::move(reaches), kOftenEnough);
}

// Each look has the same share of the levels, whenever it comes.
Decision look_at(const std::vector<double>& log_ratios, const DecisionRules& rules, bool is_last) {
    const SignedRank pairs(log_ratios);
    const double bar = std::log(1 - rules.bar);  // Below zero.
    const double alarm = alarm_level_of_a_look(rules);
    const double miss = rules.miss_level / static_cast<double>(rules.looks.size());
    if (pairs.upper(alarm) < bar) return {true, GateVerdict::kRegressed};
    if (pairs.lower(alarm) > -bar) return {true, GateVerdict::kImproved};
    // What looks like a gain gets the pairs to show it.
    const bool perhaps_more = !is_last && pairs.middle() > -bar;
    if (pairs.lower(miss) > bar && !perhaps_more) return {true, GateVerdict::kNoRegression};
    return {.final = is_last};
}

}  // namespace

std::string_view verdict_name(GateVerdict verdict) {
    switch (verdict) {
        case GateVerdict::kRegressed: return "regressed";
        case GateVerdict::kNoRegression: return "no regression";
        case GateVerdict::kImproved: return "improved";
        case GateVerdict::kInconclusive: return "inconclusive";
    }
    return "";
}

PairedFigures paired_figures(const std::vector<PairedFigures>& measured, double ratio) {
    std::vector<double> levels;
    levels.reserve(measured.size());
    for (const PairedFigures& each : measured) levels.push_back(std::sqrt(each.base * each.head));
    const double level = median(std::move(levels));
    return {.base = level / std::sqrt(ratio), .head = level * std::sqrt(ratio)};
}

Decision decide(const std::vector<double>& log_ratios, const DecisionRules& rules) {
    WALRUS_ASSERT(!rules.looks.empty());
    const bool look = std::ranges::find(rules.looks, log_ratios.size()) != rules.looks.end();
    if (!look) return {};
    return look_at(log_ratios, rules, log_ratios.size() >= rules.looks.back());
}

Decision decide_at_end(const std::vector<double>& log_ratios, const DecisionRules& rules) {
    WALRUS_ASSERT(!rules.looks.empty());
    if (log_ratios.size() < rules.looks.front()) return {.final = true};
    return look_at(log_ratios, rules, true);
}

double loss_over_all_pairs(std::vector<double> log_ratios) {
    if (log_ratios.size() < 2) return 0;
    log_ratios.erase(std::ranges::min_element(log_ratios));
    // The faster build of each pair takes one unit of time.
    double base_time = 0;
    double head_time = 0;
    for (const double log_ratio : log_ratios) {
        base_time += std::exp(std::max(0.0, log_ratio));
        head_time += std::exp(std::max(0.0, -log_ratio));
    }
    return 1 - base_time / head_time;
}

Change change_of(const std::vector<double>& log_ratios, const DecisionRules& rules) {
    if (log_ratios.empty()) return {.low = -1, .high = HUGE_VAL};
    const SignedRank pairs(log_ratios);
    const double seen = std::log(1 - rules.bar) - reach(log_ratios, alarm_level_of_a_look(rules));
    return {.value = std::expm1(pairs.middle()),
            .low = std::expm1(pairs.lower(kIntervalTail)),
            .high = std::expm1(pairs.upper(kIntervalTail)),
            .sees_loss = -std::expm1(seen),
            .pairs = static_cast<std::uint32_t>(log_ratios.size())};
}

}  // namespace walrus::harness
