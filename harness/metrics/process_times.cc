#include "harness/metrics/process_times.h"

#include <fmt/format.h>
#include <unistd.h>

#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <system_error>

#include "harness/driver/file_descriptor.h"
#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kKernelThreadFlag = 0x00200000;  // PF_KTHREAD of the kernel's sched.h.

// Positions in /proc/<pid>/stat, counted from the state, which follows the name.
constexpr std::size_t kParent = 1;
constexpr std::size_t kFlags = 6;
constexpr std::size_t kUserTicks = 11;  // Then system, user of reaped children, system of them.
constexpr std::size_t kStartTicks = 19;

// The processes of one moment, by pid.
class ProcessTree {
public:
    explicit ProcessTree(const std::vector<ProcessTimes>& processes) {
        for (const ProcessTimes& process : processes) by_pid_[process.pid] = &process;
    }

    // Null: this very process was not there.
    const ProcessTimes* find(const ProcessTimes& process) const {
        const ProcessTimes* found = find(process.pid);
        return found != nullptr && found->started_ticks == process.started_ticks ? found : nullptr;
    }
    const ProcessTimes* find(pid_t pid) const {
        const auto found = by_pid_.find(pid);
        return found == by_pid_.end() ? nullptr : found->second;
    }
    // Calls `visit` for `pid` and all above it, until that says true; false: it never did.
    template <class Visit>
    bool climb(pid_t pid, Visit visit) const {
        // Bounded, because the list is not one moment: a reused pid could close a ring.
        for (std::size_t steps = 0; steps <= by_pid_.size() && pid > 0; ++steps) {
            if (visit(pid)) return true;
            const ProcessTimes* process = find(pid);
            if (process == nullptr) return false;
            pid = process->parent;
        }
        return false;
    }

private:
    std::map<pid_t, const ProcessTimes*> by_pid_;
};

// What every process of `end` did since `begin`, by pid.
std::map<pid_t, ProcessTimes> growths(const std::vector<ProcessTimes>& begin,
                                      const std::vector<ProcessTimes>& end) {
    const ProcessTree before(begin);
    const ProcessTree after(end);
    std::map<pid_t, ProcessTimes> grown;
    for (ProcessTimes process : end) {
        if (const ProcessTimes* old = before.find(process)) {
            process.cpu_us = growth(old->cpu_us, process.cpu_us);
            process.reaped_us = growth(old->reaped_us, process.reaped_us);
            process.io_bytes = growth(old->io_bytes, process.io_bytes);
        }
        grown[process.pid] = process;
    }
    // Who ended in between left its old work to whoever waited for it: its parent, or one above it.
    for (const ProcessTimes& gone : begin) {
        if (after.find(gone) != nullptr) continue;
        const std::uint64_t old_us = gone.cpu_us + gone.reaped_us;
        before.climb(gone.parent, [&](pid_t above) {
            const auto heir = grown.find(above);
            if (heir == grown.end() || heir->second.reaped_us < old_us) return false;
            heir->second.reaped_us -= old_us;
            heir->second.io_bytes = growth(gone.io_bytes, heir->second.io_bytes);
            return true;
        });
    }
    return grown;
}

}  // namespace

std::uint64_t ticks_to_us(std::uint64_t ticks) {
    static const auto per_second = static_cast<std::uint64_t>(::sysconf(_SC_CLK_TCK));
    return ticks * (1'000'000 / per_second);
}

std::uint64_t number_after(std::string_view text, std::string_view key) {
    const std::size_t at = text.find(key);
    if (at == std::string_view::npos) return 0;
    return leading_number(
        text.substr(std::min(text.find_first_not_of(" \t", at + key.size()), text.size())));
}

std::optional<ProcessTimes> parse_stat(const std::string& text) {
    std::vector<std::uint64_t> fields;
    // The name may contain spaces and parentheses.
    for (const std::string& word : split_words(text.substr(text.rfind(')') + 1)))
        fields.push_back(leading_number(word));
    if (fields.size() <= kStartTicks) return std::nullopt;
    ProcessTimes process;
    process.pid = static_cast<pid_t>(leading_number(text));
    process.parent = static_cast<pid_t>(fields[kParent]);
    process.kernel_thread = (fields[kFlags] & kKernelThreadFlag) != 0;
    process.started_ticks = fields[kStartTicks];
    process.cpu_us = ticks_to_us(fields[kUserTicks] + fields[kUserTicks + 1]);
    process.reaped_us = ticks_to_us(fields[kUserTicks + 2] + fields[kUserTicks + 3]);
    return process;
}

std::vector<ProcessTimes> list_processes() {
    std::vector<ProcessTimes> processes;
    std::error_code error;
    for (const auto& entry : std::filesystem::directory_iterator("/proc", error)) {
        const std::string name = entry.path().filename();
        if (name.find_first_not_of("0123456789") != std::string::npos) continue;
        auto process = parse_stat(read_whole_file(entry.path() / "stat").value_or(""));
        if (!process) continue;
        if (!process->kernel_thread) {
            // These two count what went to and came from devices.
            const std::string io = read_whole_file(entry.path() / "io").value_or("");
            process->io_bytes =
                number_after(io, "\nread_bytes:") + number_after(io, "\nwrite_bytes:");
        }
        processes.push_back(*process);
    }
    return processes;
}

WorkTotals work_between(const std::vector<ProcessTimes>& begin,
                        const std::vector<ProcessTimes>& end, pid_t root) {
    const ProcessTree before(begin);
    const ProcessTree after(end);
    const auto is_root = [&](pid_t pid) { return pid == root; };
    WorkTotals totals;
    for (const auto& [pid, process] : growths(begin, end)) {
        const std::uint64_t cpu_us = process.cpu_us + process.reaped_us;
        if (process.kernel_thread) {
            totals.kernel_threads_us += cpu_us;
        } else if (after.climb(pid, is_root) ||
                   (before.find(process) != nullptr && before.climb(pid, is_root))) {
            totals.ours_us += cpu_us;
        } else {
            totals.others_us += cpu_us;
            totals.others_io_bytes += process.io_bytes;
        }
    }
    return totals;
}

}  // namespace walrus::harness
