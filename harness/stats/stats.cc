#include "harness/stats/stats.h"

#include <algorithm>
#include <cmath>
#include <numbers>
#include <utility>

#include "walrus/base/assert.h"
#include "walrus/base/random.h"

namespace walrus::harness {
namespace {

constexpr std::size_t kResamples = 4000;

double quantile_of_sorted(const std::vector<double>& sorted, double q) {
    const double position = q * static_cast<double>(sorted.size() - 1);
    const auto below = static_cast<std::size_t>(std::floor(position));
    const std::size_t above = std::min(below + 1, sorted.size() - 1);
    const double part = position - static_cast<double>(below);
    return sorted[below] * (1 - part) + sorted[above] * part;
}

// Draws as many elements as there are, with replacement.
void resample(const std::vector<double>& values, Random& random, std::vector<double>& sample) {
    sample.clear();
    for (std::size_t i = 0; i < values.size(); ++i) {
        sample.push_back(values[random.below(values.size())]);
    }
}

// How many values to leave out at each end of `n` sorted ones so that the rest still spans the
// true median with `confidence`: P(at most k of n fair coins fall on one side) must stay within
// the tail.  0 also when no choice is sure enough.
std::size_t order_statistic_trim(std::size_t n, double confidence) {
    const double tail = (1 - confidence) / 2;
    double term = std::pow(0.5, static_cast<double>(n));  // P(exactly 0 of n).
    double below = term;
    std::size_t trim = 0;
    for (std::size_t k = 1; k < n / 2; ++k) {
        term *= static_cast<double>(n - k + 1) / static_cast<double>(k);
        if (below + term > tail) break;
        below += term;
        trim = k;
    }
    return trim;
}

// Returns the upper quantile of Student's t distribution.  With t = sqrt(freedom) * tan(angle), the
// probability within +-t is a finite series (Abramowitz and Stegun, 26.7.3 and 26.7.4).
double student_t_above(double level, int freedom) {
    const bool is_odd = freedom % 2 == 1;
    const auto within = [&](double angle) {
        const double cosine = std::cos(angle);
        double term = is_odd ? cosine : 1;
        double sum = 0;
        for (int power = freedom % 2; power <= freedom - 2; power += 2) {
            sum += term;
            term *= cosine * cosine * (power + 1) / (power + 2);
        }
        sum *= std::sin(angle);
        return is_odd ? 2 / std::numbers::pi * (angle + sum) : sum;
    };
    double low = 0;
    double high = std::numbers::pi / 2;
    for (int step = 0; step < 50; ++step) {
        const double middle = (low + high) / 2;
        (within(middle) < 1 - 2 * level ? low : high) = middle;
    }
    return std::sqrt(freedom) * std::tan(high);
}

}  // namespace

StandardError standard_error(double mean, double standard_deviation, double samples) {
    constexpr double kMaxSamples = 1e15;
    if (!(samples >= 2 && samples < kMaxSamples && standard_deviation >= 0)) return {};
    const double relative =
        standard_deviation == 0 ? 0 : standard_deviation / std::sqrt(samples) / std::abs(mean);
    if (!std::isfinite(relative)) return {};
    return {.relative = relative, .samples = static_cast<std::size_t>(samples)};
}

StandardError standard_error(const std::vector<double>& samples) {
    if (samples.size() < 2) return {};
    const auto count = static_cast<double>(samples.size());
    // Summing the differences from the first sample gives exactly 0 for equal samples.
    double shift = 0;
    for (const double sample : samples) shift += sample - samples.front();
    const double mean = samples.front() + shift / count;
    double squares = 0;
    for (const double sample : samples) squares += (sample - mean) * (sample - mean);
    return standard_error(mean, std::sqrt(squares / (count - 1)), count);
}

double welch_margin(const StandardError& first, const StandardError& second, double level) {
    WALRUS_ASSERT(first.is_known() && second.is_known());
    constexpr double kMaxFreedom = 1000;  // More degrees of freedom hardly change the quantile.
    const double combined = std::hypot(first.relative, second.relative);
    if (combined == 0) return 0;
    const auto weight = [&](const StandardError& error) {
        return std::pow(error.relative / combined, 4) / static_cast<double>(error.samples - 1);
    };
    const double freedom =
        std::clamp(1 / (weight(first) + weight(second)) + 1e-9, 1.0, kMaxFreedom);
    return combined * student_t_above(level, static_cast<int>(freedom));
}

double median(std::vector<double> values) {
    return quantile(std::move(values), 0.5);
}

double quantile(std::vector<double> values, double q) {
    if (values.empty()) return 0;
    std::ranges::sort(values);
    return quantile_of_sorted(values, q);
}

double geometric_mean(const std::vector<double>& values) {
    if (values.empty() || std::ranges::any_of(values, [](double v) { return v <= 0; })) return 0;
    double logarithms = 0;
    for (const double value : values) logarithms += std::log(value);
    return std::exp(logarithms / static_cast<double>(values.size()));
}

Ratio paired_ratio(const std::vector<double>& ours, const std::vector<double>& theirs,
                   std::uint64_t seed, double confidence) {
    WALRUS_ASSERT(ours.size() == theirs.size());
    std::vector<double> ratios;
    for (std::size_t i = 0; i < ours.size(); ++i) {
        if (ours[i] > 0 && theirs[i] > 0) ratios.push_back(ours[i] / theirs[i]);
    }
    if (ratios.empty()) return {};
    SeededRandom random(seed);
    std::vector<double> medians;
    std::vector<double> sample;
    for (std::size_t i = 0; i < kResamples; ++i) {
        resample(ratios, random, sample);
        medians.push_back(median(sample));
    }
    std::ranges::sort(medians);
    std::ranges::sort(ratios);
    const double tail = (1 - confidence) / 2;
    const std::size_t trim = order_statistic_trim(ratios.size(), confidence);
    return {
        .value = quantile_of_sorted(ratios, 0.5),
        .low = std::min(quantile_of_sorted(medians, tail), ratios[trim]),
        .high = std::max(quantile_of_sorted(medians, 1 - tail), ratios[ratios.size() - 1 - trim]),
        .confidence = std::min(confidence, 1 - std::pow(0.5, double(ratios.size()) - 1)),
        .pairs = static_cast<std::uint32_t>(ratios.size())};
}

Ratio unpaired_ratio(const std::vector<double>& ours, const std::vector<double>& theirs,
                     std::uint64_t seed, double confidence) {
    const double base = median(theirs);
    if (ours.empty() || base <= 0) return {};
    SeededRandom random(seed);
    std::vector<double> ratios;
    std::vector<double> our_sample;
    std::vector<double> their_sample;
    for (std::size_t i = 0; i < kResamples; ++i) {
        resample(ours, random, our_sample);
        resample(theirs, random, their_sample);
        const double denominator = median(their_sample);
        if (denominator > 0) ratios.push_back(median(our_sample) / denominator);
    }
    if (ratios.empty()) return {};
    std::ranges::sort(ratios);
    const double tail = (1 - confidence) / 2;
    return {.value = median(ours) / base,
            .low = quantile_of_sorted(ratios, tail),
            .high = quantile_of_sorted(ratios, 1 - tail),
            .confidence = confidence,
            .pairs = static_cast<std::uint32_t>(std::min(ours.size(), theirs.size()))};
}

std::string_view judgement_name(Judgement judgement) {
    switch (judgement) {
        case Judgement::kNone: return "no verdict";
        case Judgement::kFaster: return "faster";
        case Judgement::kSlower: return "slower";
        case Judgement::kNoDifference: return "no difference";
        case Judgement::kUnclear: return "unclear";
    }
    return "";
}

Judgement judge(const Ratio& ratio, const JudgementRules& rules) {
    if (ratio.pairs < rules.min_pairs) return Judgement::kNone;
    if (ratio.low > 1 + rules.min_effect) return Judgement::kFaster;
    if (ratio.high < 1 - rules.min_effect) return Judgement::kSlower;
    const bool same = ratio.low > 1 - rules.same_within && ratio.high < 1 + rules.same_within;
    return same ? Judgement::kNoDifference : Judgement::kUnclear;
}

std::string why_no_judgement(const Ratio& ratio, const JudgementRules& rules) {
    if (ratio.pairs >= rules.min_pairs) return "";
    return std::to_string(ratio.pairs) + " usable pairs, a verdict needs " +
           std::to_string(rules.min_pairs);
}

}  // namespace walrus::harness
