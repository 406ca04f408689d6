// Decides whether a series of samples is flat in the second half of a run.  Pure.
//
// The manual gives the definition and its limits: harness/docs/ageing.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

namespace walrus::harness {

struct CurvePoint {
    std::uint64_t at_ns = 0;
    std::uint64_t value = 0;
};

// The time [begin_ns, end_ns) of a run.
struct RunSpan {
    std::uint64_t begin_ns = 0;
    std::uint64_t end_ns = 0;

    // Returns the moment at which `part` of `parts` equal parts have passed.
    std::uint64_t at(std::uint64_t part, std::uint64_t parts) const {
        return begin_ns + (end_ns - begin_ns) * part / parts;
    }
};

// The growth that counts as flat, whatever the noise is.
struct GrowthTolerance {
    std::uint64_t percent = 0;     // Relative to the median of the third quarter.
    std::uint64_t resolution = 0;  // In the unit of the series.
};

inline constexpr std::size_t kMinPointsPerQuarter = 5;

// Compares the fourth quarter of a run with the third.  Values have the unit of the series.
struct Growth {
    // False if a quarter has fewer than kMinPointsPerQuarter points.  All numbers are then 0.
    bool is_measured = false;
    std::uint64_t median_before = 0;
    std::uint64_t median_after = 0;
    // The rise of the median, but no more than the larger rise of the 10th and the 90th percentile.
    // A sawtooth or a square wave can move its median, but only a leak also moves its envelope.
    std::int64_t rise = 0;
    // The largest of the tolerance, the resolution, and half of the distance between the 10th and
    // the 90th percentile of the third quarter.  A steady leak rises by 1.25 times that distance.
    std::int64_t allowed = 0;

    bool exceeds_allowance() const { return rise > allowed; }
};

Growth measure_growth(const std::vector<CurvePoint>& points, RunSpan span,
                      GrowthTolerance tolerance);

}  // namespace walrus::harness
