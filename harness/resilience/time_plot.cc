#include "harness/resilience/time_plot.h"

#include "harness/resilience/history/curves.h"

namespace walrus::harness {
namespace {

constexpr double kLabelLetterWidth = 8;
constexpr double kMinutesFromS = 300;  // The axis of a longer sampled run counts in minutes.

// Returns true if the fault gets only a small mark above the chart.
bool is_minor_fault(const History& history, const FaultRecord& fault) {
    return !history.samples.empty() && !replaces_broker(fault.kind);
}

// Names the faults above their bars.  A name that would overlap the previous one is left out.
void draw_fault_names(const History& history, TimePlot& plot) {
    double free_from = 0;
    for (auto fault = history.faults.begin(); fault != history.faults.end();) {
        // Faults that began before the first of them was healed are one event, such as a power cut.
        const auto next = std::find_if(fault + 1, history.faults.end(), [&](const auto& other) {
            return other.kind != fault->kind || other.begun_ns > fault->healing_ns;
        });
        std::string name = next - fault == 1
                               ? fmt::format("{} {}", fault->kind, fault->node)
                               : fmt::format("{} of {} nodes", fault->kind, next - fault);
        if (!history.samples.empty()) name = fault->node + " replaced";
        const double width = static_cast<double>(name.size()) * kLabelLetterWidth;
        const double x = std::max(0.0, std::min(plot.x(fault->begun_ns), plot.right - width));
        if (x >= free_from && !is_minor_fault(history, *fault)) {
            plot.svg.text({x, plot.top - 12}, "start", "r-name", name);
            free_from = x + width + 4;
        }
        fault = next;
    }
}

}  // namespace

void draw_fault_bands(const History& history, TimePlot& plot) {
    for (const FaultRecord& fault : history.faults) {
        const std::uint64_t until_ns = fault.healed_ns == 0 ? plot.time.end_ns : fault.healed_ns;
        if (is_minor_fault(history, fault)) {
            plot.box(fault.begun_ns, fault.begun_ns, plot.top - 8, plot.top - 1, "r-failed");
            continue;
        }
        plot.box(fault.begun_ns, until_ns, plot.top - 2, plot.bottom, "r-fault r-shade");
        plot.box(fault.begun_ns, until_ns, plot.top - 7, plot.top - 2, "r-fault");
        const double x = plot.x(fault.begun_ns);
        plot.svg.line({x, plot.top - 7}, {x, plot.bottom}, "r-start");
    }
}

std::string fault_legend_item(const History& history) {
    return fmt::format(
        "<li class=\"r-fault\"><i></i>{}</li>",
        history.samples.empty()
            ? "fault, until it is healed"
            : "broker replaced (the small grey marks are restarts and other faults)");
}

std::string time_chart(const History& history, const std::string& label, double height,
                       const std::function<void(TimePlot&)>& draw) {
    std::string html;
    for (const bool is_narrow : {false, true}) {
        const double width = is_narrow ? 350 : 1000;
        const double top = history.faults.empty() ? 10 : 28;
        TimePlot plot{
            .svg = Svg(width, top + height + 24, label, is_narrow ? "r-narrow" : "r-broad"),
            .time = LoadTime(history),
            .left = 60,
            .right = width - 14,
            .top = top,
            .bottom = top + height};
        draw(plot);
        draw_fault_bands(history, plot);
        draw_fault_names(history, plot);
        const double seconds = plot.time.seconds(plot.time.end_ns);
        const bool in_minutes = !history.samples.empty() && seconds >= kMinutesFromS;
        const Scale x{
            .high = in_minutes ? seconds / 60 : seconds, .from = plot.left, .to = plot.right};
        for (const double tick : linear_ticks(0, x.high, is_narrow ? 5 : 12)) {
            plot.svg.line({x.at(tick), plot.bottom}, {x.at(tick), plot.bottom + 4}, "r-rule");
            plot.svg.text({x.at(tick), plot.bottom + 18}, "middle", "r-tick",
                          fmt::format("{:g} {}", tick, in_minutes ? "min" : "s"));
        }
        html += plot.svg.finish();
    }
    return html;
}

}  // namespace walrus::harness
