// One bar for each resource of a line, which shows how busy the resource was.
#include <fmt/format.h>

#include <algorithm>

#include "harness/report/chart_common.h"

namespace walrus::harness {
namespace {

constexpr double kUtilizationStep = 44;

std::string utilization_bars(const Line& line, double width, std::string_view layout) {
    const std::vector<Utilization>& all = line.limit.utilization;
    Svg svg(width, kUtilizationStep * static_cast<double>(all.size()), "Busy time", layout);
    const Scale x = {.low = 0, .high = 1, .from = 1, .to = width - 1};
    double top = 0;
    for (const Utilization& each : all) {
        std::string value = fmt::format("{:.0f} %", 100 * each.busy_share);
        if (each.waiting_share >= 0.01)
            value += fmt::format(" + {:.0f} % waiting", 100 * each.waiting_share);
        const double middle = top + 27;
        svg.text({0, top + 13}, "start", "row-name", each.resource);
        svg.text({width, top + 13}, "end", "value", value,
                 {.title = each.resource, .source = repetition_source(line, "")});
        svg.line({x.from, middle}, {x.to, middle}, "meter track");
        svg.line({x.from, middle}, {x.at(each.busy_share + each.waiting_share), middle},
                 "meter waiting");
        svg.line({x.from, middle}, {std::max(x.from + 1, x.at(each.busy_share)), middle},
                 "meter bar");
        top += kUtilizationStep;
    }
    return svg.finish();
}

}  // namespace

std::string utilization_chart(const Line& line) {
    if (!has_results(line) || line.limit.utilization.size() < 2) return "";
    return chart_figure(
        line_title("How busy each resource was", line),
        "share of the time in one repetition, for the busiest resource of each kind; a pale bar "
        "is a thread's wait for a CPU",
        utilization_bars(line, 980, "broad") + utilization_bars(line, 350, "narrow"));
}

}  // namespace walrus::harness
