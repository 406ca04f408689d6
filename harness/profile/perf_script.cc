#include "harness/profile/perf_script.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>
#include <map>

#include "walrus/base/printable.h"

namespace walrus::harness {
namespace {

constexpr std::string_view kUnknown = "[unknown]";
constexpr std::size_t kMaxNameBytes = 300;
constexpr std::size_t kProcessNameBytes = 15;  // The kernel cuts longer names.

// Removes the next number from `text`, with everything before it.  Returns 0 if there is none.
std::uint64_t take_number(std::string_view& text) {
    text.remove_prefix(std::min(text.size(), text.find_first_of("0123456789")));
    std::uint64_t number = 0;
    text.remove_prefix(std::from_chars(text.begin(), text.end(), number).ptr - text.begin());
    return number;
}

bool remove_prefix(std::string_view& text, std::string_view prefix) {
    if (!text.starts_with(prefix)) return false;
    text.remove_prefix(prefix.size());
    return true;
}

std::string as_frame(std::string_view name) {
    std::string frame = printable(name.substr(0, kMaxNameBytes));
    std::ranges::replace(frame, ';', ':');
    return frame;
}

// Turns "long a.B.run(int)" into "a.B.run", and "a.B$$Lambda$7/0x0800c0.run" into
// "a.B$$Lambda.run".
std::string java_method(std::string_view symbol) {
    const std::size_t space = symbol.find(' ');
    const std::size_t arguments = symbol.find('(');
    if (arguments == symbol.npos || space > arguments || symbol[arguments - 1] == ' ')
        return std::string(symbol);
    std::string name(symbol.substr(space + 1, arguments - space - 1));
    const std::size_t method = name.rfind('.');
    const std::size_t lambda = name.find("$$Lambda");
    const std::size_t numbers =
        lambda == name.npos ? name.find("/0x") : lambda + std::string_view("$$Lambda").size();
    if (method != name.npos && numbers < method) name.erase(numbers, method - numbers);
    return name;
}

// Removes a symbol's version, the suffix of a compiler's clone, and Rust's hash.
std::string_view native_function(std::string_view symbol) {
    constexpr std::size_t kRustHashBytes = 19;  // "::h" and 16 digits.
    for (const std::string_view suffix : {"@@", "@GLIBC", " [clone "})
        symbol = symbol.substr(0, symbol.find(suffix));
    for (const std::string_view clone : {".isra.", ".constprop.", ".part.", ".cold.", ".llvm."}) {
        const std::size_t at = symbol.find(clone);
        if (at != symbol.npos && symbol.substr(at + clone.size()).find_first_of("0123456789") == 0)
            symbol = symbol.substr(0, at);
    }
    if (symbol.ends_with(".cold")) symbol = symbol.substr(0, symbol.rfind('.'));
    const std::size_t hash = symbol.rfind("::h");
    const bool has_hash = hash != symbol.npos && symbol.size() - hash == kRustHashBytes &&
                          symbol.find_first_not_of("0123456789abcdef", hash + 3) == symbol.npos;
    return has_hash ? symbol.substr(0, hash) : symbol;
}

class ScriptReader {
public:
    ScriptReader(const std::vector<SampleWindow>& windows, std::size_t profiles,
                 const std::set<pid_t>& ignored)
        : windows_(windows), ignored_(ignored) {
        folded_.profiles.resize(profiles);
    }

    FoldedRecording read(std::istream& output) {
        for (std::string line; std::getline(output, line);) {
            if (line.starts_with('\t')) {
                if (window_ != nullptr) add_frame(line);
                continue;
            }
            end_sample();
            if (!line.empty()) begin_event(line);
        }
        end_sample();
        return std::move(folded_);
    }

private:
    // Reads a line such as "12/13 43681.303116030: PERF_RECORD_FORK(14:14):(12:13)".  A line that
    // names no record begins a sample.
    void begin_event(std::string_view line) {
        pid_ = static_cast<pid_t>(take_number(line));
        take_number(line);
        const std::uint64_t seconds = take_number(line);
        const std::uint64_t time_ns = seconds * 1'000'000'000 + take_number(line);
        line.remove_prefix(std::min(line.size(), line.find_first_not_of(": ")));
        if (remove_prefix(line, "PERF_RECORD_COMM exec: ")) {
            names_[pid_] = line.substr(0, line.rfind(':'));
            folded_.processes.insert(pid_);
        } else if (remove_prefix(line, "PERF_RECORD_FORK")) {
            const auto child = static_cast<pid_t>(take_number(line));
            take_number(line);
            const std::string name = names_[static_cast<pid_t>(take_number(line))];
            names_[child] = name;
        } else if (remove_prefix(line, "PERF_RECORD_LOST")) {
            folded_.lost_samples += take_number(line);
        } else if (!line.starts_with("PERF_RECORD_")) {
            const auto found =
                std::ranges::upper_bound(windows_, time_ns, {}, &SampleWindow::end_ns);
            if (found != windows_.end() && found->begin_ns <= time_ns && !names_[pid_].empty() &&
                !ignored_.contains(pid_))
                window_ = &*found;
        }
    }

    // Reads a line such as "\t  1222 n::hot<double> (/bin/a)".
    void add_frame(std::string_view line) {
        const std::size_t symbol = line.find(' ', line.find_first_not_of("\t "));
        const std::size_t file = std::min(line.find(" (/"), line.rfind(" (["));
        if (file == line.npos || symbol >= file) return;
        std::string frame = frame_name(line.substr(symbol + 1, file - symbol - 1),
                                       line.substr(file + 2, line.size() - file - 3), names_[pid_]);
        // An unwinder that has lost its way reports addresses that belong to nothing.
        const bool adds_nothing = !frames_.empty() && frame.starts_with('[') &&
                                  (frame == kUnknown || frame == frames_.back());
        if (!adds_nothing) frames_.push_back(std::move(frame));
    }

    void end_sample() {
        if (window_ == nullptr) return;
        if (frames_.empty()) frames_.emplace_back(kUnknown);
        const bool is_broker = std::ranges::count(window_->brokers, pid_) > 0;
        frames_.push_back(as_frame(names_[pid_]).append(is_broker ? kBrokerSuffix : ""));
        std::ranges::reverse(frames_);
        ++folded_.profiles.at(window_->profile)[fmt::format("{}", fmt::join(frames_, ";"))];
        frames_.clear();
        window_ = nullptr;
    }

    const std::vector<SampleWindow>& windows_;
    const std::set<pid_t>& ignored_;
    FoldedRecording folded_;
    std::map<pid_t, std::string> names_;    // The program of each process, or "".
    const SampleWindow* window_ = nullptr;  // It is null unless a sample that counts is being read.
    pid_t pid_ = 0;
    std::vector<std::string> frames_;  // The innermost comes first.
};

std::string process_of(const std::string& stack) {
    return stack.substr(0, stack.find(';'));
}

// Returns the mean number of named user-space frames in the samples of each process.
std::map<std::string, double> mean_depths(const FoldedStacks& stacks) {
    std::map<std::string, double> depths;
    std::map<std::string, double> totals;
    for (const auto& [stack, samples] : stacks) {
        const auto named = std::ranges::count_if(frames_of(stack), [](std::string_view frame) {
            return !frame.starts_with('[') && !frame.ends_with(kKernelSuffix);
        });
        depths[process_of(stack)] += static_cast<double>(named) * static_cast<double>(samples);
        totals[process_of(stack)] += static_cast<double>(samples);
    }
    for (auto& [process, depth] : depths) depth /= totals[process];
    return depths;
}

}  // namespace

FoldedRecording fold_perf_script(std::istream& output, const std::vector<SampleWindow>& windows,
                                 std::size_t profiles, const std::set<pid_t>& ignored) {
    return ScriptReader(windows, profiles, ignored).read(output);
}

std::string frame_name(std::string_view symbol, std::string_view file, std::string_view process) {
    const std::string_view file_name = file.substr(file.rfind('/') + 1);
    if (file.starts_with("[kernel") || file.find("/lib/modules/") != file.npos)
        return as_frame(native_function(symbol)).append(kKernelSuffix);
    if (file_name.starts_with("perf-") && file_name.ends_with(".map"))
        return as_frame(symbol == kUnknown ? "[JIT code]" : java_method(symbol)).append(kJitSuffix);
    if (symbol != kUnknown) return as_frame(native_function(symbol));
    if (file.starts_with('[')) return as_frame(file);
    // The programs of a gate's two sides may have different file names.
    if (file_name.substr(0, kProcessNameBytes) == process) return "[program without symbols]";
    return fmt::format("[{}]", as_frame(file_name));
}

FoldedStacks deeper_stacks(const FoldedStacks& by_dwarf, const FoldedStacks& by_frame_pointers) {
    // Frame pointers miss the caller of a function that has none, so they must be clearly better.
    constexpr double kRequiredGain = 1.1;
    auto dwarf_depths = mean_depths(by_dwarf);
    auto pointer_depths = mean_depths(by_frame_pointers);
    const auto prefers_pointers = [&](const std::string& stack) {
        const std::string process = process_of(stack);
        return pointer_depths[process] > kRequiredGain * dwarf_depths[process];
    };
    FoldedStacks merged;
    for (const auto& entry : by_dwarf)
        if (!prefers_pointers(entry.first)) merged.insert(entry);
    for (const auto& entry : by_frame_pointers)
        if (prefers_pointers(entry.first)) merged.insert(entry);
    return merged;
}

}  // namespace walrus::harness
