#include "harness/profile/flame_graph.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <map>
#include <vector>

#include "harness/report/svg.h"

namespace walrus::harness {
namespace {

constexpr double kWidth = 1100;
constexpr double kRowHeight = 15;
constexpr double kCharacterWidth = 6.1;
constexpr double kMinFrameWidth = 3;
constexpr std::size_t kMaxDepth = 100;

struct Frame {
    std::string_view name;
    std::size_t depth = 0;
    std::uint64_t offset = 0;  // The samples to its left.
    std::uint64_t samples = 0;
};

// Merges the stacks that start alike.  Returns each caller before its callees.
std::vector<Frame> lay_out(const FoldedStacks& stacks) {
    // The order of the strings is not that of the frames: "a.b" comes between "a" and "a;b".
    std::map<std::vector<std::string_view>, std::uint64_t> sorted;
    for (const auto& [stack, samples] : stacks) {
        std::vector<std::string_view> names = frames_of(stack);
        names.resize(std::min(names.size(), kMaxDepth));
        sorted[std::move(names)] += samples;
    }
    std::vector<Frame> frames;
    std::vector<std::size_t> open;  // The frames of the previous stack.
    std::uint64_t offset = 0;
    for (const auto& [names, samples] : sorted) {
        for (std::size_t depth = 0; depth < names.size(); ++depth) {
            if (depth >= open.size() || frames[open[depth]].name != names[depth]) {
                open.resize(depth);
                open.push_back(frames.size());
                frames.push_back({.name = names[depth], .depth = depth, .offset = offset});
            }
            frames[open[depth]].samples += samples;
        }
        open.resize(names.size());
        offset += samples;
    }
    return frames;
}

// Returns the end of `title` that fits into `width`.  The end has the function's own name.
std::string label_for(const Frame& frame, double width) {
    constexpr std::size_t kMinCharacters = 5;
    std::string title = frame_title(frame.name);
    if (frame.name.ends_with(kKernelSuffix)) title.resize(frame.name.size() - kKernelSuffix.size());
    const auto fitting = static_cast<std::size_t>(std::max(0.0, width - 4) / kCharacterWidth);
    if (title.size() <= fitting) return title;
    if (fitting < kMinCharacters) return "";
    std::size_t start = title.size() - (fitting - 1);
    while (start < title.size() && (static_cast<unsigned char>(title[start]) & 0xC0) == 0x80)
        ++start;  // The cut must not divide a UTF-8 character.
    return "…" + title.substr(start);
}

const char* class_of(const Frame& frame, const std::set<std::string>& highlighted) {
    if (frame.depth == 0) return "process";
    if (highlighted.contains(std::string(frame.name))) return "grown";
    if (frame.name.ends_with(kKernelSuffix)) return "kernel";
    return frame.name.ends_with(kJitSuffix) ? "jit" : "native";
}

}  // namespace

std::size_t frames_per_graph(std::size_t graphs) {
    constexpr std::size_t kFramesPerPage = 16'000;
    constexpr std::size_t kMaxFramesPerGraph = 2'000;
    return std::min(kMaxFramesPerGraph, kFramesPerPage / std::max<std::size_t>(1, graphs));
}

std::string flame_graph(const FoldedStacks& stacks, std::string_view title, std::size_t max_frames,
                        const std::set<std::string>& highlighted) {
    const auto total = static_cast<double>(total_samples(stacks));
    std::vector<Frame> frames = lay_out(stacks);
    // A caller is at least as wide as its callee and comes first, so it is never dropped alone.
    std::ranges::stable_sort(frames, std::greater(), &Frame::samples);
    frames.resize(std::min(frames.size(), max_frames));
    std::string content;
    std::size_t rows = 1;
    for (const Frame& frame : frames) {
        const double share = static_cast<double>(frame.samples) / total;
        const double width = share * kWidth;
        if (width < kMinFrameWidth) break;
        const double x = static_cast<double>(frame.offset) / total * kWidth;
        const double y = static_cast<double>(frame.depth) * kRowHeight;
        const std::string label = label_for(frame, width);
        content += fmt::format(
            "<g class=\"{}\"><title>{}: {:.1f} %, {} samples</title><rect x=\"{:.1f}\" y=\"{}\" "
            "width=\"{:.1f}\" height=\"{}\"/>",
            class_of(frame, highlighted), escape_xml(frame_title(frame.name)), share * 100,
            frame.samples, x, y, width, kRowHeight);
        if (!label.empty())
            content += fmt::format("<text x=\"{:.1f}\" y=\"{}\">{}</text>", x + 2, y + 11,
                                   escape_xml(label));
        content += "</g>\n";
        rows = std::max(rows, frame.depth + 1);
    }
    return fmt::format(
        "<figure class=\"flame\">{}</figure>\n",
        svg_root(kWidth, static_cast<double>(rows) * kRowHeight, title, "", content));
}

std::string flame_graph_legend() {
    return R"html(<style>
.flame { margin: 10px 0 14px; overflow-x: auto; }
.flame svg { min-width: 900px; }
.flame rect { fill: var(--frame); stroke: var(--card); stroke-width: 0.5; }
.flame g:hover rect { stroke: var(--ink); stroke-width: 1; }
.flame svg text { font: 10px ui-monospace, Menlo, "DejaVu Sans Mono", monospace; fill: #16202a; }
.flame .process { --frame: #c9d1d8; }
.flame .native, .frames .native { --frame: #f6cf7d; }
.flame .jit, .frames .jit { --frame: #9fdcae; }
.flame .kernel, .frames .kernel { --frame: #a9cdf0; }
.flame .grown, .frames .grown { --frame: #ff8a75; }
.frames span { background: var(--frame); color: #16202a; padding: 0 6px; border-radius: 4px; }
.functions td.name { text-align: left;
  font: 12px ui-monospace, Menlo, "DejaVu Sans Mono", monospace; }
.functions td:not(.name) { white-space: nowrap; }
</style>
<p class="muted frames">The width of a frame is its share of the CPU time, and callees are below
their callers. Hover over a frame to see its full name. Colours:
<span class="native">native code</span>
<span class="jit">Java</span> <span class="kernel">kernel</span></p>
)html";
}

}  // namespace walrus::harness
