#include "harness/resilience/history/flatness.h"

#include <algorithm>

namespace walrus::harness {
namespace {

// Returns the values of a quarter of the run in ascending order.  Quarters count from 0.
std::vector<std::int64_t> quarter_values(const std::vector<CurvePoint>& points, RunSpan span,
                                         std::uint64_t quarter) {
    std::vector<std::int64_t> values;
    for (const CurvePoint& point : points) {
        if (point.at_ns < span.at(quarter, 4) || point.at_ns >= span.at(quarter + 1, 4)) continue;
        values.push_back(static_cast<std::int64_t>(point.value));
    }
    std::ranges::sort(values);
    return values;
}

// Returns the element of `sorted` whose rank is nearest to the percentile.
std::int64_t nearest_rank(const std::vector<std::int64_t>& sorted, std::size_t percent) {
    return sorted[((sorted.size() - 1) * percent + 50) / 100];
}

}  // namespace

Growth measure_growth(const std::vector<CurvePoint>& points, RunSpan span,
                      GrowthTolerance tolerance) {
    const std::vector<std::int64_t> before = quarter_values(points, span, 2);
    const std::vector<std::int64_t> after = quarter_values(points, span, 3);
    if (std::min(before.size(), after.size()) < kMinPointsPerQuarter) return {};
    const auto rise_of = [&](std::size_t percent) {
        return nearest_rank(after, percent) - nearest_rank(before, percent);
    };
    const std::int64_t level = nearest_rank(before, 50);
    const std::int64_t spread = nearest_rank(before, 90) - nearest_rank(before, 10);
    return {.is_measured = true,
            .median_before = static_cast<std::uint64_t>(level),
            .median_after = static_cast<std::uint64_t>(nearest_rank(after, 50)),
            .rise = std::min(rise_of(50), std::max(rise_of(10), rise_of(90))),
            .allowed = std::max({level * static_cast<std::int64_t>(tolerance.percent) / 100,
                                 static_cast<std::int64_t>(tolerance.resolution), spread / 2})};
}

}  // namespace walrus::harness
