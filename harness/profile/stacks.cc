#include "harness/profile/stacks.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "walrus/base/printable.h"

namespace walrus::harness {

std::string folded_text(const FoldedStacks& stacks) {
    std::string text;
    for (const auto& [stack, samples] : stacks) text += fmt::format("{} {}\n", stack, samples);
    return text;
}

Result<FoldedStacks> parse_folded(std::string_view text) {
    constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";
    if (text.starts_with(kByteOrderMark)) text.remove_prefix(kByteOrderMark.size());
    FoldedStacks stacks;
    for (std::size_t number = 1; !text.empty(); ++number) {
        std::string_view line = text.substr(0, text.find('\n'));
        text.remove_prefix(std::min(text.size(), line.size() + 1));
        if (line.ends_with('\r')) line.remove_suffix(1);
        if (line.empty()) continue;
        const std::size_t space = line.rfind(' ');
        const std::string_view count = line.substr(space + 1);
        std::uint32_t samples = 0;
        const auto [end, error] = std::from_chars(count.begin(), count.end(), samples);
        if (space == line.npos || error != std::errc() || end != count.end() || samples == 0) {
            return Error{Errc::kCorruption,
                         fmt::format("line {} is not a stack and a number of samples", number)};
        }
        stacks[printable(line.substr(0, space))] += samples;
    }
    return stacks;
}

std::vector<std::string_view> frames_of(std::string_view stack) {
    std::vector<std::string_view> frames;
    for (std::size_t end = stack.find(';'); end != stack.npos; end = stack.find(';')) {
        frames.push_back(stack.substr(0, end));
        stack.remove_prefix(end + 1);
    }
    frames.push_back(stack);
    return frames;
}

std::string frame_title(std::string_view frame) {
    if (frame.ends_with(kKernelSuffix))
        return fmt::format("{} [kernel]", frame.substr(0, frame.size() - kKernelSuffix.size()));
    if (frame.ends_with(kJitSuffix)) frame.remove_suffix(kJitSuffix.size());
    return std::string(frame);
}

std::uint64_t total_samples(const FoldedStacks& stacks) {
    std::uint64_t total = 0;
    for (const auto& [stack, samples] : stacks) total += samples;
    return total;
}

SamplesByFunction self_samples(const FoldedStacks& stacks) {
    SamplesByFunction functions;
    for (const auto& [stack, samples] : stacks) {
        const std::vector<std::string_view> frames = frames_of(stack);
        const auto outside = frames.rend() - 1;  // The process is not a caller.
        const auto caller = std::find_if(frames.rbegin(), outside, [&](std::string_view frame) {
            return frame != frames.back() && !frame.ends_with(kKernelSuffix);
        });
        SelfSamples& function = functions[std::string(frames.back())];
        function.samples += samples;
        function.callers[caller == outside ? "" : std::string(*caller)] += samples;
    }
    return functions;
}

}  // namespace walrus::harness
