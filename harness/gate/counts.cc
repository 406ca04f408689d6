#include "harness/gate/counts.h"

#include <algorithm>
#include <map>

#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

constexpr std::array<std::string_view, 5> kMeetings = {"futex", "sched_yield", "timerfd_settime",
                                                       "restart_syscall", "clock_nanosleep"};
constexpr std::array<std::string_view, 5> kFileWrites = {"pwrite64", "pwritev", "pwritev2", "write",
                                                         "writev"};
// Who writes more at once makes the next file ready, which is not what a small record costs.
constexpr std::uint64_t kMostOfARecord = 64 << 10;
constexpr std::array<std::string_view, 5> kSyncs = {"fsync", "fdatasync", "sync_file_range",
                                                    "syncfs", "msync"};
constexpr std::array<std::string_view, 6> kAllocators = {
    "malloc", "calloc", "realloc", "memalign", "posix_memalign", "aligned_alloc"};
// An allocation or a call in a thousand records is one of the program's own affairs.
constexpr double kNothing = 0.005;

template <std::size_t N>
bool is_among(const std::array<std::string_view, N>& names, std::string_view name) {
    return std::ranges::find(names, name) != names.end();
}

template <class Visit>
void for_each_line(std::string_view text, const Visit& visit) {
    while (!text.empty()) {
        const std::size_t end = std::min(text.find('\n'), text.size());
        visit(text.substr(0, end));
        text.remove_prefix(std::min(end + 1, text.size()));
    }
}

// "29054 pwritev2(10, ...) = 4096", "29054 epoll_wait(4,  <unfinished ...>" and
// "29054 <... epoll_wait resumed>...) = 1": where a call began and where it ended.
struct TraceLine {
    std::string_view name = {};
    bool begins = false;
    std::string_view result = {};  // "" when it has none yet.
};

TraceLine parse_trace_line(std::string_view line) {
    constexpr std::string_view kResumed = "<... ";
    const std::size_t after_pid = line.find(' ');
    if (after_pid == std::string_view::npos) return {};
    line.remove_prefix(std::min(line.find_first_not_of(' ', after_pid), line.size()));
    TraceLine parsed{.begins = !line.starts_with(kResumed)};
    if (!parsed.begins) line.remove_prefix(kResumed.size());
    const std::size_t end = line.find_first_of("( ");
    if (end == std::string_view::npos || (parsed.begins && line[end] != '(')) return {};
    parsed.name = line.substr(0, end);
    const std::size_t equals = line.rfind(" = ");
    if (equals != std::string_view::npos) parsed.result = line.substr(equals + 3);
    return parsed;
}

}  // namespace

std::string_view cost_name(Cost cost) {
    switch (cost) {
        case Cost::kInstructions: return "instructions";
        case Cost::kSystemCalls: return "system calls";
        case Cost::kFlushes: return "device flushes";
        case Cost::kWrittenBytes: return "bytes written";
        case Cost::kAllocations: return "allocations";
    }
    return "";
}

SystemCalls read_system_calls(std::string_view strace) {
    SystemCalls total;
    for_each_line(strace, [&](std::string_view line) {
        const TraceLine call = parse_trace_line(line);
        if (call.name.empty() || is_among(kMeetings, call.name)) return;
        if (call.begins) {
            ++total.calls;
            const bool synced = line.find("RWF_DSYNC") != std::string_view::npos ||
                                line.find("RWF_SYNC") != std::string_view::npos;
            total.flushes += synced || is_among(kSyncs, call.name) ? 1 : 0;
        }
        const std::uint64_t bytes =
            is_among(kFileWrites, call.name) ? leading_number(call.result) : 0;
        if (bytes < kMostOfARecord) {
            total.written_bytes += bytes;
        } else if (total.calls > 0) {
            --total.calls;
        }
    });
    return total;
}

// Names come once, as "fn=(7) name", and are "(7)" from then on; "calls=N" follows the callee.
Work read_callgrind(std::string_view profile) {
    Work work;
    std::map<std::string_view, std::string_view, std::less<>> names;
    std::string_view callee;
    for_each_line(profile, [&](std::string_view line) {
        const bool called = line.starts_with("cfn=");
        if (called || line.starts_with("fn=")) {
            line.remove_prefix(line.find('=') + 1);
            const std::size_t end = line.find(')');
            const std::string_view id = line.substr(0, end);
            if (end + 2 < line.size()) names[id] = line.substr(end + 2);
            if (called) callee = names[id];
        } else if (line.starts_with("calls=")) {
            // "malloc'2": the same, called by itself.
            const std::string_view name = callee.substr(0, callee.find('\''));
            if (is_among(kAllocators, name)) work.allocations += leading_number(line.substr(6));
        } else if (line.starts_with("totals: ")) {
            work.instructions += leading_number(line.substr(8));
        }
    });
    return work;
}

Costs smaller_of(const Costs& a, const Costs& b) {
    Costs smaller{};
    for (std::size_t i = 0; i < kCosts; ++i) smaller[i] = std::min(a[i], b[i]);
    return smaller;
}

CostChange change_of(Cost cost, const Costs& base, const Costs& head) {
    const auto index = static_cast<std::size_t>(cost);
    CostChange change{.cost = cost, .base = base[index], .head = head[index]};
    if (change.base > kNothing) {
        change.rise = change.head / change.base - 1;
    } else {
        change.rise = change.head > kNothing ? 1 : 0;
    }
    return change;
}

}  // namespace walrus::harness
