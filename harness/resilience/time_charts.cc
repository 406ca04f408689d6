#include "harness/resilience/time_charts.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <numeric>

#include "harness/driver/settings.h"
#include "harness/resilience/time_plot.h"

namespace walrus::harness {
namespace {

constexpr std::size_t kMaxLanes = 48;
// One lost record among millions must still be visible.
constexpr double kMinFateHeight = 8;

struct FateStyle {
    std::string_view css;
    std::string_view name;
};
// In the order of RecordFate, which is also the order from the bottom to the top of the chart.
constexpr std::array<FateStyle, kRecordFates> kFateStyles = {{
    {"r-kept", "kept"},
    {"r-failed", "rejected or aborted"},
    {"r-unknown", "unknown"},
    {"r-anomalous", "skipped, duplicated or otherwise wrong"},
    {"r-lost", "lost"},
}};
using FateCounts = std::array<std::uint64_t, kRecordFates>;

// Returns the time of the append's outcome, or the time of its call if it had none.  An append can
// wait in a slow client for long, so only the outcome shows on which side of a fault it belongs.
std::uint64_t chart_time_ns(const AppendOp& append) {
    return append.done_ns != 0 ? append.done_ns : append.sent_ns;
}

// Returns the number of records of each fate in each interval.
std::vector<FateCounts> count_fates(const ProofRun& run) {
    const LoadTime time(run.history);
    std::vector<FateCounts> counts(kTimeIntervals, FateCounts{});
    for (std::size_t i = 0; i < run.history.appends.size(); ++i) {
        const AppendOp& append = run.history.appends[i];
        const auto fate = static_cast<std::size_t>(run.judgement.verdict.fates[i]);
        counts[time.interval_of(chart_time_ns(append))][fate] += append.records;
    }
    return counts;
}

std::uint64_t total_of(const FateCounts& counts) {
    return std::accumulate(counts.begin(), counts.end(), std::uint64_t{0});
}

// Returns the count at the top of the chart.  The burst of acknowledgements after an outage would
// flatten everything else, so the scale ends at twice the median of the intervals with records.
std::uint64_t full_scale(const std::vector<FateCounts>& counts) {
    std::vector<std::uint64_t> totals(counts.size());
    std::ranges::transform(counts, totals.begin(), total_of);
    std::erase(totals, 0U);
    std::ranges::sort(totals);
    return totals.empty() ? 1 : std::min(totals.back(), 2 * totals[totals.size() / 2]);
}

// Draws one stacked column for each interval, as one outline for each fate.
void draw_fates(const std::vector<FateCounts>& counts, TimePlot& plot) {
    const std::uint64_t scale = full_scale(counts);
    std::array<std::vector<Point>, kRecordFates> outlines;
    for (std::size_t i = 0; i < counts.size(); ++i) {
        const double per_record =
            (plot.bottom - plot.top) / static_cast<double>(std::max(scale, total_of(counts[i])));
        double y = plot.bottom - static_cast<double>(total_of(counts[i])) * per_record;
        // From the top down, so that enlarging a rare fate takes the space from the kept records.
        for (std::size_t fate = kRecordFates; fate-- > 0;) {
            std::vector<Point>& outline = outlines[fate];
            const double edge = counts[i][fate] > 0 ? y : plot.bottom;
            if (outline.empty()) outline.push_back({plot.left, plot.bottom});
            if (edge != outline.back().y) {
                const double x = plot.x(plot.time.start_of(i));
                outline.insert(outline.end(), {{x, outline.back().y}, {x, edge}});
            }
            if (counts[i][fate] == 0) continue;
            const double height = static_cast<double>(counts[i][fate]) * per_record;
            y = std::min(plot.bottom, y + std::max(height, kMinFateHeight));
        }
    }
    // Each outline reaches down to the axis, and the next one is painted over its lower part.
    for (std::size_t fate = kRecordFates; fate-- > 0;) {
        std::vector<Point>& outline = outlines[fate];
        if (outline.size() == 1) continue;
        outline.insert(outline.end(), {{plot.right, outline.back().y}, {plot.right, plot.bottom}});
        plot.svg.path(outline, fmt::format("r-area {}", kFateStyles[fate].css));
    }
}

std::string legend_item(std::string_view css, std::string_view text) {
    return fmt::format("<li class=\"{}\"><i></i>{}</li>", css, text);
}

// Draws `values`, one for each interval, as a line.  Zeros are left out on a logarithmic scale.
void draw_series(const std::vector<std::uint64_t>& values, const Scale& y, TimePlot& plot) {
    std::vector<Point> points;
    for (std::size_t i = 0; i < values.size(); ++i) {
        if (y.logarithmic && values[i] == 0) continue;
        points.push_back({plot.x(plot.time.start_of(i)), y.at(static_cast<double>(values[i]))});
    }
    plot.svg.path(points, "r-line");
}

// Returns the label of a partition's lane: "2/5" for partition 5 of topic 2.
std::string lane_label(const HistoryHeader& header, std::size_t partition) {
    if (header.partitions == 1) return fmt::format("{}", partition);
    return fmt::format("{}/{}", partition / header.partitions, partition % header.partitions);
}

}  // namespace

std::string records_chart(const ProofRun& run) {
    const std::vector<FateCounts> counts = count_fates(run);
    std::string html = time_chart(run.history, "records over time", 190, [&](TimePlot& plot) {
        const double per_s =
            static_cast<double>(full_scale(counts)) / plot.time.seconds(plot.time.start_of(1));
        const Scale y{.high = per_s, .from = plot.bottom, .to = plot.top};
        for (const double tick : linear_ticks(0, per_s, 4)) {
            plot.y_tick(y.at(tick), tick >= 10'000 ? fmt::format("{:g}k/s", tick / 1000)
                                                   : fmt::format("{:g}/s", tick));
        }
        draw_fates(counts, plot);
    });
    html += "<ul class=\"r-key\">";
    for (std::size_t fate = 0; fate < kRecordFates; ++fate) {
        std::uint64_t total = 0;
        for (const FateCounts& interval : counts) total += interval[fate];
        const auto kind = static_cast<RecordFate>(fate);
        if (total == 0 && (kind == RecordFate::kFailed || kind == RecordFate::kAnomalous)) continue;
        html += legend_item(kFateStyles[fate].css, fmt::format("<b>{}</b> {}", format_count(total),
                                                               kFateStyles[fate].name));
    }
    if (!run.history.faults.empty()) html += fault_legend_item(run.history);
    return html + "</ul>\n";
}

std::string records_strip(const ProofRun& run) {
    TimePlot plot{.svg = Svg(340, 44, "records over time"),
                  .time = LoadTime(run.history),
                  .left = 0,
                  .right = 340,
                  .top = 8,
                  .bottom = 44};
    draw_fates(count_fates(run), plot);
    draw_fault_bands(run.history, plot);
    return plot.svg.finish();
}

std::string records_strip_legend() {
    std::string html = "<ul class=\"r-key\">";
    for (const FateStyle& style : kFateStyles) html += legend_item(style.css, style.name);
    return html + legend_item("r-fault", "fault, until it is healed") + "</ul>\n";
}

std::string append_latency_chart(const ProofRun& run) {
    const LoadTime time(run.history);
    std::vector<std::uint64_t> worst(kTimeIntervals, 0);
    for (const AppendOp& append : run.history.appends) {
        const std::uint64_t done_ns = append.done_ns == 0 ? run.history.end_ns : append.done_ns;
        std::uint64_t& slot = worst[time.interval_of(append.due_ns)];
        slot = std::max(slot, done_ns - std::min(done_ns, append.due_ns));
    }
    const double high = std::max(1e7, 1.2 * static_cast<double>(std::ranges::max(worst)));
    return time_chart(run.history, "latency over time", 130, [&](TimePlot& plot) {
        const Scale y{
            .low = 1e5, .high = high, .from = plot.bottom, .to = plot.top, .logarithmic = true};
        for (const double tick : logarithmic_ticks(y.low, y.high)) {
            plot.y_tick(y.at(tick), tick >= 1e9 ? fmt::format("{:g} s", tick / 1e9)
                                                : fmt::format("{:g} ms", tick / 1e6));
        }
        draw_series(worst, y, plot);
    });
}

std::string availability_chart(const ProofRun& run) {
    const HistoryHeader& header = run.history.header;
    const LoadTime time(run.history);
    const std::size_t per_lane = (std::max(header.topics, 1U) + kMaxLanes - 1) / kMaxLanes;
    const std::size_t lanes = (std::max(header.topics, 1U) + per_lane - 1) / per_lane;
    std::vector<std::array<bool, kTimeIntervals>> is_down(lanes);
    for (const auto& [partition, gaps] :
         acknowledgement_gaps(run.history, time.begin_ns, time.end_ns)) {
        for (const AckGap& gap : gaps) {
            if (gap.end_ns - gap.begin_ns <= kUnavailableNs) continue;
            for (std::size_t i = time.interval_of(gap.begin_ns); i <= time.interval_of(gap.end_ns);
                 ++i) {
                is_down[partition / per_lane][i] = true;
            }
        }
    }
    const double pitch = std::clamp(144.0 / static_cast<double>(lanes), 4.0, 18.0);
    const std::size_t lanes_per_label = pitch >= 16 ? 1 : pitch >= 8 ? 4 : 8;
    const double height = pitch * static_cast<double>(lanes);
    return time_chart(run.history, "write availability over time", height, [&](TimePlot& plot) {
        for (std::size_t lane = 0; lane < lanes; ++lane) {
            const double y = plot.top + pitch * static_cast<double>(lane);
            if (lane % lanes_per_label == 0) {
                plot.svg.text({plot.left - 6, y + pitch / 2 + 4}, "end", "r-tick",
                              lane_label(header, lane * per_lane));
            }
            for (std::size_t from = 0, to = 0; from < kTimeIntervals; from = to) {
                while (to < kTimeIntervals && is_down[lane][to] == is_down[lane][from]) ++to;
                if (is_down[lane][from]) continue;
                plot.box(time.start_of(from), time.start_of(to), y, y + pitch * 0.75, "r-kept");
            }
        }
    });
}

std::string consumer_lag_chart(const ProofRun& run) {
    const LoadTime time(run.history);
    const std::vector<std::uint64_t> unread =
        unread_over_time(run.history, time.begin_ns, time.end_ns, time.interval_ns);
    const double high = std::max(10.0, 1.1 * static_cast<double>(std::ranges::max(unread)));
    return time_chart(run.history, "unread over time", 110, [&](TimePlot& plot) {
        const Scale y{.high = high, .from = plot.bottom, .to = plot.top};
        for (const double tick : linear_ticks(0, high, 4)) {
            plot.y_tick(y.at(tick), tick >= 10'000 ? fmt::format("{:g}k", tick / 1000)
                                                   : fmt::format("{:g}", tick));
        }
        draw_series(unread, y, plot);
    });
}

}  // namespace walrus::harness
