#include "harness/cli/progress.h"

#include <fmt/format.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <cstdio>
#include <string>

namespace walrus::harness {
namespace {

constexpr std::uint64_t kProgressLineEveryNs = 5'000'000'000;

// Returns an estimate such as ", about 3 min 20 s left", or "" before the first repetition has
// ended.
std::string time_left(const Progress& progress) {
    if (progress.done == 0 || progress.done >= progress.total) return "";
    const double share = static_cast<double>(progress.done) / progress.total;
    const double elapsed_s = static_cast<double>(progress.elapsed_ns) / 1e9;
    const auto left_s = static_cast<std::uint64_t>(elapsed_s / share - elapsed_s + 1);
    if (left_s < 60) return fmt::format(", about {} s left", left_s);
    return fmt::format(", about {} min {} s left", left_s / 60, left_s % 60);
}

// `last_figure` is the result of the previous repetition, which is shown until there is news.
std::string progress_text(const Progress& progress, const std::string& last_figure) {
    const std::string again =
        progress.attempt == 0 ? "" : fmt::format(", attempt {}", progress.attempt + 1);
    if (!progress.live.empty()) {
        return fmt::format("[{}/{}] {}{}: {}", progress.done + 1, progress.total, progress.what,
                           again, progress.live);
    }
    return fmt::format("[{}/{}{}] round {}: {}{}{}", progress.done, progress.total,
                       time_left(progress), progress.round + 1, progress.what, again, last_figure);
}

// A line that wraps cannot be overwritten.  The end of a live line has the news, so it is kept.
std::string fit_to_terminal(std::string text, bool keeps_end) {
    winsize size{};
    if (::ioctl(STDERR_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_col < 20 ||
        text.size() < size.ws_col) {
        return text;
    }
    const std::size_t room = size.ws_col - 4U;
    return keeps_end ? "..." + text.substr(text.size() - room) : text.substr(0, room) + "...";
}

}  // namespace

ProgressSink make_progress_sink(const Terminal& terminal) {
    if (terminal.progress) {
        return [figure = std::string()](const Progress& progress) mutable {
            if (!progress.figure.empty()) figure = ", last " + progress.figure;
            fmt::print(stderr, "\r\033[K{}",
                       fit_to_terminal(progress_text(progress, figure), !progress.live.empty()));
            std::fflush(stderr);
        };
    }
    if (!terminal.progress_lines) return {};
    return [next_ns = kProgressLineEveryNs / 2](const Progress& progress) mutable {
        if (progress.live.empty() || progress.elapsed_ns < next_ns) return;
        next_ns = progress.elapsed_ns + kProgressLineEveryNs;
        fmt::print(stderr, "{}\n", progress_text(progress, ""));
    };
}

}  // namespace walrus::harness
