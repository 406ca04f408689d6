// The frame of the charts of a resilience run: the time axis and the marks of the faults.
#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>

#include "harness/report/svg.h"
#include "harness/resilience/history/history.h"

namespace walrus::harness {

inline constexpr std::size_t kTimeIntervals = 140;

// The time from the start of the run to the end of the load, in kTimeIntervals intervals.
struct LoadTime {
    explicit LoadTime(const History& history)
        : begin_ns(history.header.begin_ns), end_ns(history.end_ns) {
        for (const PhaseMark& phase : history.phases) {
            if (phase.name == "final") end_ns = phase.begin_ns;
        }
        interval_ns = (std::max(end_ns, begin_ns) - begin_ns) / kTimeIntervals + 1;
        end_ns = start_of(kTimeIntervals);
    }
    std::uint64_t start_of(std::size_t interval) const { return begin_ns + interval * interval_ns; }
    std::size_t interval_of(std::uint64_t at_ns) const {
        return std::min((at_ns - std::min(at_ns, begin_ns)) / interval_ns, kTimeIntervals - 1);
    }
    double seconds(std::uint64_t at_ns) const {
        return static_cast<double>(at_ns - std::min(at_ns, begin_ns)) / 1e9;
    }

    std::uint64_t begin_ns;
    std::uint64_t end_ns;
    std::uint64_t interval_ns = 1;
};

// One drawing, and the rectangle inside it in which the data goes.
struct TimePlot {
    double x(std::uint64_t at_ns) const {
        return Scale{.high = time.seconds(time.end_ns), .from = left, .to = right}.at(
            time.seconds(at_ns));
    }
    // Fills the rectangle between two moments and two heights.
    void box(std::uint64_t from_ns, std::uint64_t to_ns, double y1, double y2,
             std::string_view classes) {
        const double x1 = x(from_ns);
        const double x2 = std::max(x1 + 1, x(to_ns));
        svg.path({{x1, y1}, {x2, y1}, {x2, y2}, {x1, y2}}, fmt::format("r-area {}", classes));
    }
    void y_tick(double y, const std::string& label) {
        svg.line({left - 3, y}, {right, y}, "r-rule");
        svg.text({left - 6, y + 4}, "end", "r-tick", label);
    }

    Svg svg;
    LoadTime time;
    double left;
    double right;
    double top;
    double bottom;
};

// Shades the time of each fault and puts a bar above it.  In a sampled run, which can have
// hundreds of restarts, only the replacement of a broker is shaded.
void draw_fault_bands(const History& history, TimePlot& plot);
// Returns the legend item that explains draw_fault_bands().
std::string fault_legend_item(const History& history);

// Draws the chart for wide and for narrow screens, so that its labels are readable on both.
std::string time_chart(const History& history, const std::string& label, double height,
                       const std::function<void(TimePlot&)>& draw);

}  // namespace walrus::harness
