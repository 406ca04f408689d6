#include "harness/resilience/availability_charts.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "harness/resilience/availability/leader_timeline.h"
#include "harness/resilience/time_plot.h"

namespace walrus::harness {
namespace {

constexpr double kServiceLaneHeight = 42;
constexpr double kServiceLanePitch = 50;
constexpr double kLeaderLaneHeight = 16;

void draw_service_lane(const Availability& availability, std::size_t service, TimePlot& plot) {
    constexpr double kMinOutageHeight = 4;  // One partition among thousands must be visible.
    const LoadTime& time = plot.time;
    std::vector<std::set<std::uint32_t>> down(kTimeIntervals);
    for (const ServiceGap& gap : availability.outages[service]) {
        for (std::size_t i = time.interval_of(gap.time.begin_ns);
             i <= time.interval_of(gap.time.end_ns); ++i) {
            down[i].insert(gap.partition);
        }
    }
    const double top = plot.top + kServiceLanePitch * static_cast<double>(service);
    plot.svg.text({plot.left - 4, top + kServiceLaneHeight / 2 + 4}, "end", "r-tick",
                  std::string(kServiceNames[service]));
    plot.box(availability.window.begin_ns, time.end_ns, top, top + kServiceLaneHeight, "r-kept");
    for (std::size_t from = 0, to = 0; from < kTimeIntervals; from = to) {
        while (to < kTimeIntervals && down[to].size() == down[from].size()) ++to;
        if (down[from].empty()) continue;
        const double share =
            static_cast<double>(down[from].size()) / static_cast<double>(availability.partitions);
        plot.box(time.start_of(from), time.start_of(to), top,
                 top + std::max(kMinOutageHeight, share * kServiceLaneHeight), "r-lost");
    }
}

void draw_leader_lane(const LeaderTimeline& leaders, TimePlot& plot) {
    plot.svg.text({plot.left - 4, plot.bottom - 4}, "end", "r-tick", "leaders");
    plot.svg.line({plot.left, plot.bottom}, {plot.right, plot.bottom}, "r-rule");
    std::set<std::size_t> intervals;
    for (const std::uint64_t at_ns : leaders.change_times())
        intervals.insert(plot.time.interval_of(at_ns));
    for (const std::size_t i : intervals) {
        plot.box(plot.time.start_of(i), plot.time.start_of(i + 1), plot.bottom - kLeaderLaneHeight,
                 plot.bottom, "r-anomalous");
    }
}

}  // namespace

std::string service_chart(const History& history, const Availability& availability) {
    const std::size_t lanes = !history.commits.empty() ? 3 : history.header.readers() > 0 ? 2 : 1;
    const bool has_leaders = !history.leaders.empty();
    const LeaderTimeline leaders(history);
    const double height =
        kServiceLanePitch * static_cast<double>(lanes) + (has_leaders ? kLeaderLaneHeight : 0);
    const std::string chart =
        time_chart(history, "availability over time", height, [&](TimePlot& plot) {
            for (std::size_t lane = 0; lane < lanes; ++lane)
                draw_service_lane(availability, lane, plot);
            if (has_leaders) draw_leader_lane(leaders, plot);
        });
    return fmt::format(
        "{}<ul class=\"r-key\"><li class=\"r-kept\"><i></i>available partitions</li>"
        "<li class=\"r-lost\"><i></i>unavailable partitions</li>{}{}</ul>\n",
        chart, has_leaders ? "<li class=\"r-anomalous\"><i></i>leader change</li>" : "",
        history.faults.empty() ? "" : fault_legend_item(history));
}

std::string peer_traffic_chart(const History& history) {
    const LoadTime time(history);
    // Each step spans at least a second, because samples are not evenly spaced.
    const std::uint64_t step_ns = std::max<std::uint64_t>(time.interval_ns, 900'000'000);
    std::vector<std::pair<TimeSpan, double>> rates;  // In MB/s.
    double high = 0.01;
    const TrafficSample* before = history.traffic.data();
    for (const TrafficSample& sample : history.traffic) {
        const TimeSpan step{before->at_ns, sample.at_ns};
        if (step.length_ns() < step_ns || step.begin_ns >= time.end_ns) continue;
        const auto bytes = static_cast<double>(sample.total_bytes() - before->total_bytes());
        rates.emplace_back(step, 1e3 * bytes / static_cast<double>(step.length_ns()));
        high = std::max(high, 1.1 * rates.back().second);
        before = &sample;
    }
    return time_chart(history, "traffic between nodes over time", 110, [&](TimePlot& plot) {
        const Scale y{.high = high, .from = plot.bottom, .to = plot.top};
        for (const double tick : linear_ticks(0, high, 4))
            plot.y_tick(y.at(tick), fmt::format("{:g}", tick));
        std::vector<Point> points;
        for (const auto& [step, rate] : rates) {
            points.push_back({plot.x(step.begin_ns), y.at(rate)});
            points.push_back({plot.x(step.end_ns), y.at(rate)});
        }
        plot.svg.path(points, "r-line");
    });
}

}  // namespace walrus::harness
