// One dot per line of a table: ratios with their intervals, and flushes.
#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <limits>

#include "harness/driver/in_short.h"
#include "harness/driver/settings.h"
#include "harness/report/chart_common.h"

namespace walrus::harness {
namespace {

struct Dot {
    const Line* line = nullptr;
    double value = 0;
    double low = 0;  // low == high: no interval.
    double high = 0;
    std::string text;
    Mark mark;
};

struct DotChart {
    std::string title;
    std::string detail;
    std::string axis;
    double reference = 0;  // A line through this value; 0: none.
    std::vector<Dot> dots;
};

constexpr double kDotHeading = 22;
constexpr double kDotTop = 8;
constexpr double kDotBottom = 40;

// Where the parts of a line are.
struct DotLayout {
    std::string_view classes;
    double width;
    double left;  // Of the dots.
    double right;
    double step;  // From one line to the next.
    double dot;   // From the top of a line to the dot's middle; its words stand at `words`.
    double words;
    double value;  // Where the value is written.
    std::string_view value_anchor;
    std::size_t name_bytes;  // Of a row's name; the pointer shows the rest.
};
// Name, dot and value beside each other; and, for a telephone, the dot below the words.  The style
// sheet shows the one that fits.
constexpr DotLayout kBroad = {"broad", 980, 294, 780, 19, 9.5, 13.5, 800, "start", 140};
constexpr DotLayout kNarrow = {"narrow", 380, 32, 348, 38, 26, 14, 380, "end", 50};

Scale dot_scale(const DotChart& chart, const DotLayout& layout) {
    double low = std::numeric_limits<double>::max();
    double high = 0;
    const auto include = [&](double value) {
        if (value <= 0) return;
        low = std::min(low, value);
        high = std::max(high, value);
    };
    include(chart.reference);
    for (const Dot& dot : chart.dots) {
        include(dot.value);
        include(dot.low);
        include(dot.high);
    }
    if (high == 0) low = high = 1;
    // Room at both ends, and enough in all for more than one label.
    constexpr double kLeastSpan = 8;
    const double room = std::max(1.25, std::sqrt(kLeastSpan / (high / low)));
    return {.low = low / room,
            .high = high * room,
            .from = layout.left,
            .to = layout.right,
            .logarithmic = true};
}

std::string tick_text(double value) {
    return fmt::format("{:g}", value);
}

void draw_dot_axis(const DotChart& chart, const Scale& x, double bottom, Svg& svg) {
    for (const double tick : logarithmic_ticks(x.low, x.high)) {
        svg.line({x.at(tick), kDotTop}, {x.at(tick), bottom}, "grid");
        svg.text({x.at(tick), bottom + 15}, "middle", "tick", tick_text(tick));
    }
    if (chart.reference > 0) {
        svg.line({x.at(chart.reference), kDotTop}, {x.at(chart.reference), bottom}, "reference");
    }
    svg.text({(x.from + x.to) / 2, bottom + 32}, "middle", "axis", chart.axis);
}

void draw_row_name(const std::string& name, double y, const DotLayout& layout, Svg& svg) {
    if (name.size() <= layout.name_bytes) return svg.text({0, y}, "start", "row-name", name);
    std::size_t end = layout.name_bytes;
    while (end > 0 && (name[end] & 0xC0) == 0x80) --end;  // Not within a character.
    svg.text({0, y}, "start", "row-name", name.substr(0, end) + "\u2026", {.title = name});
}

bool begins_row(const DotChart& chart, std::size_t dot) {
    return dot == 0 || chart.dots[dot].line->row != chart.dots[dot - 1].line->row;
}

std::string draw(const DotChart& chart, const RunResult& result, const DotLayout& layout) {
    double height = kDotTop + kDotBottom;
    for (std::size_t i = 0; i < chart.dots.size(); ++i) {
        height += layout.step + (begins_row(chart, i) ? kDotHeading : 0);
    }
    Svg svg(layout.width, height, chart.title, layout.classes);
    const Scale x = dot_scale(chart, layout);
    draw_dot_axis(chart, x, height - kDotBottom, svg);
    double y = kDotTop;
    for (std::size_t i = 0; i < chart.dots.size(); ++i) {
        const Dot& dot = chart.dots[i];
        if (begins_row(chart, i)) {
            y += kDotHeading;
            draw_row_name(dot.line->row, y - 4, layout, svg);
        }
        const double middle = y + layout.dot;
        const std::size_t style = style_of(result, dot.line->system);
        svg.text({12, y + layout.words}, "start", "label", dot.line->system);
        if (dot.high > dot.low) {
            svg.line({x.at(dot.low), middle}, {x.at(dot.high), middle},
                     "interval " + system_class(style));
        }
        if (dot.value > 0) {
            svg.symbol({x.at(dot.value), middle}, style, dot.mark);
        } else {
            svg.text({layout.left, middle + 4}, "middle", "tick", "none", dot.mark);
        }
        svg.text({layout.value, y + layout.words}, layout.value_anchor, "value", dot.text,
                 dot.mark);
        y += layout.step;
    }
    return svg.finish();
}

std::string draw(const DotChart& chart, const RunResult& result) {
    if (chart.dots.empty()) return "";
    return chart_figure(chart.title, chart.detail,
                        draw(chart, result, kBroad) + draw(chart, result, kNarrow));
}

}  // namespace

std::string ratio_chart(const RunResult& result, const Table& table) {
    DotChart chart;
    chart.title = class_title("Times better than the baseline", table.durability);
    chart.detail = fmt::format(
        "{}quotient of the results, with the rounds' interval; right of the line "
        "is better",
        table.by_latency() ? "p99: " : "");
    chart.axis = "ratio to the baseline (logarithmic)";
    chart.reference = 1;
    for (const TableLine& entry : table.lines) {
        const Line& line = *entry.line;
        if (!line.ratio.valid() || line.class_mismatch) continue;
        const std::string text = with_signs(ratio_text(line.ratio));
        chart.dots.push_back(
            {&line, line.ratio.value, line.ratio.low, line.ratio.high, text,
             mark_of(result, line, "quotient",
                     fmt::format("{} against {}: {}, {} pairs, {}", line.system, line.baseline,
                                 text, line.ratio.pairs, judgement_name(line.judgement)))});
    }
    return draw(chart, result);
}

std::string volume_chart(const RunResult& result, const std::vector<Line>& lines) {
    DotChart chart;
    chart.title = "Throughput";
    chart.detail = "median of the repetitions, with the lowest and the highest";
    chart.axis = "MB/s (logarithmic)";
    for (const Line& line : lines) {
        if (!has_results(line) || line.bytes_per_s == 0 || line.figure == 0) continue;
        const double mb_per_s = line.bytes_per_s / 1e6;
        const std::string text = short_number(mb_per_s) + " MB/s";
        chart.dots.push_back({&line, mb_per_s, mb_per_s * line.lowest / line.figure,
                              mb_per_s * line.highest / line.figure, text,
                              mark_of(result, line, "bytes_per_s", line_title(text, line))});
    }
    return draw(chart, result);
}

std::string flush_chart(const RunResult& result, const Table& table) {
    if (!has_append_latency(table.measure) || table.is_stream) return "";
    DotChart chart;
    chart.title = class_title("Disk flushes per record", table.durability);
    chart.detail =
        "counted by the kernel during the measurement; a flush makes acknowledged records durable";
    chart.axis = "flushes per acknowledged record (logarithmic)";
    for (const TableLine& entry : table.lines) {
        const Line& line = *entry.line;
        if (line.repetitions == 0 || line.derived_class == kClassNotVerifiable) continue;
        const std::string text = flush_text(line.flushes_per_record) + " flushes per record";
        chart.dots.push_back(
            {&line, line.flushes_per_record, 0, 0, text,
             mark_of(result, line, "flushes_per_record", line.system + ": " + text)});
    }
    return draw(chart, result);
}

}  // namespace walrus::harness
