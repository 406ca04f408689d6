#include "harness/resilience/outages/outage_picture.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <set>

#include "harness/driver/settings.h"
#include "harness/report/svg.h"
#include "harness/report/tables.h"
#include "harness/resilience/availability/availability_text.h"
#include "harness/resilience/history/validity.h"
#include "harness/resilience/run_headline.h"

namespace walrus::harness {
namespace {

// Returns the results that a bar cannot show, because a slow partition is not unavailable.
std::string outage_remark(const ProofJudgement& judgement) {
    if (judgement.outcome == ProofOutcome::kSafety) return "safety violation";
    std::string remark;
    for (const AvailabilityKey& key : kAvailabilityKeys) {
        const AvailabilityValue& found = judgement.availability->values.at(key.measure);
        if (!found.value) continue;
        const std::string text = measured_text(key, found);
        const bool is_unbounded = std::isinf(*found.value);
        if (key.measure == AvailabilityMeasure::kWait) {
            remark = is_unbounded ? "some records failed" : "longest wait " + text;
        } else if (key.measure == AvailabilityMeasure::kCatchUp && found.limit) {
            remark = is_unbounded ? "did not catch up" : "caught up in " + text;
        } else if (key.measure == AvailabilityMeasure::kLinkUse && found.limit) {
            remark = text + " of the link used";
        }
    }
    return remark;
}

// Returns the distinct values of a field, in the order of their first use.
std::vector<std::string> distinct_labels(const std::vector<OutageBar>& bars,
                                         std::string OutageBar::*field) {
    std::vector<std::string> labels;
    for (const OutageBar& bar : bars) {
        if (std::ranges::count(labels, bar.*field) == 0) labels.push_back(bar.*field);
    }
    return labels;
}

class OutageDrawing {
public:
    explicit OutageDrawing(const std::vector<OutageBar>& bars)
        : bars_(bars),
          systems_(distinct_labels(bars, &OutageBar::system)),
          classes_(distinct_labels(bars, &OutageBar::durability)) {
        for (const OutageBar& bar : bars) {
            scale_.high = std::max(scale_.high, seconds_of(bar));
            scale_.from =
                std::max(scale_.from,
                         2 * kMargin + kLetterWidth * static_cast<double>(label_of(bar).size()));
        }
        scale_.to = scale_.from + kLongestBar;
    }

    std::string draw() && {
        add_paragraph("Seconds unavailable, by fault (shorter is better)", 70,
                      R"(font-size="17" font-weight="bold")");
        for (const std::string& fault : distinct_labels(bars_, &OutageBar::fault)) {
            y_ += 12;
            add_paragraph(fault, 96, R"(font-weight="bold")");
            for (const OutageBar& bar : bars_) {
                if (bar.fault == fault) add_bar(bar);
            }
        }
        y_ += 14;
        add_paragraph(caption(), 120, R"(font-size="12" fill="#57606a")");
        return svg_file(scale_.to + kRemarkWidth, y_ + kMargin,
                        "Seconds unavailable, by fault and system", svg_);
    }

private:
    static constexpr double kMargin = 16;
    static constexpr double kLetterWidth = 8;
    static constexpr double kLongestBar = 480;
    static constexpr double kRemarkWidth = 260;
    static constexpr std::array kColours = {"#0072b2", "#e69f00", "#8c959f", "#009e73",
                                            "#cc79a7", "#56b4e9", "#d55e00", "#6f42c1"};

    static double seconds_of(const OutageBar& bar) {
        return static_cast<double>(bar.unavailable_ns.value_or(0)) / 1e9;
    }

    std::string label_of(const OutageBar& bar) const {
        return classes_.size() == 1 ? bar.system
                                    : fmt::format("{} ({})", bar.system, bar.durability);
    }

    std::string caption() const {
        std::set<std::string> thresholds;
        for (const OutageBar& bar : bars_) thresholds.insert(format_duration(bar.late_after_ns));
        return fmt::format(
            "A system is unavailable while any measured partition has records waiting and "
            "acknowledges none for more than {}. "
            "Each bar is one run. Durability class: {}.{}",
            fmt::join(thresholds, " or "), fmt::join(classes_, ", "),
            std::ranges::any_of(bars_, &OutageBar::is_disturbed)
                ? " * The host was busy during this run."
                : "");
    }

    void add_text(double x, std::string_view attributes, std::string_view xml) {
        svg_ += fmt::format("<text x=\"{:.1f}\" y=\"{}\" {}>{}</text>\n", x, y_, attributes, xml);
    }

    void add_paragraph(const std::string& text, std::size_t columns, std::string_view attributes) {
        for (const std::string& line : wrap_words(text, columns)) {
            y_ += 17;
            add_text(kMargin, attributes, escape_xml(line));
        }
    }

    void add_bar(const OutageBar& bar) {
        y_ += 20;
        add_text(scale_.from - 8, R"(text-anchor="end")", escape_xml(label_of(bar)));
        if (!bar.unavailable_ns)
            return add_text(scale_.from, R"(fill="#57606a")", escape_xml(bar.remark));
        const auto system =
            static_cast<std::size_t>(std::ranges::find(systems_, bar.system) - systems_.begin());
        const double right = std::max(scale_.at(seconds_of(bar)), scale_.from + 2);
        svg_ += fmt::format(R"(<rect x="{}" y="{}" width="{:.1f}" height="15" fill="{}"/>)",
                            scale_.from, y_ - 12, right - scale_.from,
                            kColours[system % kColours.size()]);
        add_text(
            right + 6, "",
            fmt::format(R"({:.1f} s{}<tspan dx="10" font-size="12" fill="#57606a">{}</tspan>)",
                        seconds_of(bar), bar.is_disturbed ? " *" : "", escape_xml(bar.remark)));
    }

    const std::vector<OutageBar>& bars_;
    const std::vector<std::string> systems_;
    const std::vector<std::string> classes_;
    Scale scale_{.high = 10, .from = 100};
    double y_ = 12;
    std::string svg_;
};

}  // namespace

std::vector<OutageBar> outage_bars(const ResilienceScenario& scenario, const ProofResult& result) {
    std::vector<OutageBar> bars;
    if (!scenario.check.availability) return bars;
    const char* scope = scenario.check.availability->only_healthy_leaders
                            ? " (partitions with a healthy leader)"
                            : "";
    for (const SystemSpec& system : scenario.systems) {
        OutageBar& bar = bars.emplace_back(
            OutageBar{.fault = scenario.title + scope,
                      .system = scenario.system_details.at(system.name).title,
                      .durability = std::string(durability_name(durability_of(scenario, system))),
                      .late_after_ns = scenario.check.availability->late_after_ns,
                      .remark = "not run"});
        const auto run = std::ranges::find(result.runs, system.name, &ProofRun::system);
        if (run == result.runs.end() || !is_judged(*run)) continue;
        const Availability& availability = *run->judgement.availability;
        bar.remark = "invalid run";
        // A fault that did not take effect must not appear as a fault without an outage.
        if (availability.partitions == 0 ||
            !reasons_for_invalidity(run->history, scenario.check.may_refuse).empty())
            continue;
        bar.unavailable_ns = covered_ns(availability.outages.front());
        bar.remark = outage_remark(run->judgement);
        bar.is_disturbed = !availability.disturbances.empty();
    }
    return bars;
}

std::string outage_picture(const std::vector<OutageBar>& bars) {
    return OutageDrawing(bars).draw();
}

}  // namespace walrus::harness
