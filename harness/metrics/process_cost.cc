#include "harness/metrics/process_cost.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <functional>
#include <sstream>
#include <string>
#include <system_error>

#include "harness/driver/file_descriptor.h"
#include "harness/metrics/busy_polling.h"
#include "harness/metrics/process_times.h"
#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

namespace fs = std::filesystem;

// Ticks of /proc/<pid>/stat are 10 ms long, which is too coarse for a server that does nothing.
std::uint64_t cpu_ns_of(pid_t pid) {
    std::uint64_t total = 0;
    std::error_code error;
    for (const fs::directory_entry& thread :
         fs::directory_iterator(fmt::format("/proc/{}/task", pid), error)) {
        const std::string path = thread.path() / "schedstat";
        std::istringstream text(read_whole_file(path).value_or("0"));
        std::uint64_t ns = 0;
        text >> ns;
        total += ns;
    }
    return total;
}

// Returns the user and system time in the text of a process's or thread's `stat` file, or 0.
std::uint64_t cpu_ns_in_stat(const std::string& stat) {
    return 1000 * parse_stat(stat).value_or(ProcessTimes{}).cpu_us;
}

// Adds a live thread from its directory in /proc, and the CPU time of HotSpot's compiler threads.
void add_thread(const fs::path& directory, ProcessTotals& totals) {
    const std::string stat = read_whole_file(directory / "stat").value_or("");
    const std::size_t open = stat.find('(');
    if (open == std::string::npos) return;
    ThreadCpu cpu{stat.substr(open + 1, stat.rfind(')') - open - 1), cpu_ns_in_stat(stat)};
    std::istringstream schedule(read_whole_file(directory / "schedstat").value_or(""));
    std::uint64_t running_ns = 0;
    schedule >> running_ns >> cpu.wait_ns;
    if (is_compiler_thread(cpu)) totals.compiler_cpu_ns += cpu.cpu_ns;
    // The kernel may have cut a character in half.
    std::ranges::replace_if(
        cpu.name, [](char c) { return c < ' ' || c > '~'; }, '?');
    const auto id = static_cast<pid_t>(leading_number(stat));
    // Other threads may do real work between two polls.
    if (cpu.name.starts_with("rdk:broker")) cpu.polling_ns = busy_polling_ns(id);
    totals.threads[id] = std::move(cpu);
}

void add_threads(pid_t pid, ProcessTotals& totals) {
    std::error_code error;
    for (fs::directory_iterator thread(fmt::format("/proc/{}/task", pid), error);
         !error && thread != fs::directory_iterator(); thread.increment(error)) {
        add_thread(thread->path(), totals);
    }
}

}  // namespace

ThreadCpu without_polling(ThreadCpu thread) {
    if (thread.polling_ns == 0 || thread.cpu_ns == 0) return thread;
    const std::uint64_t work_ns = growth(thread.polling_ns, thread.cpu_ns);
    const double share = static_cast<double>(work_ns) / static_cast<double>(thread.cpu_ns);
    return {std::move(thread.name), work_ns,
            static_cast<std::uint64_t>(share * static_cast<double>(thread.wait_ns))};
}

bool is_compiler_thread(const ThreadCpu& thread) {
    return thread.name == "C1 CompilerThre" || thread.name == "C2 CompilerThre";
}

Result<ProcessCost> observe_process_cost(std::span<const pid_t> pids) {
    ProcessCost cost;
    for (const pid_t pid : pids) {
        const auto statm = read_whole_file(fmt::format("/proc/{}/statm", pid));
        if (!statm) return Error{Errc::kNotFound, fmt::format("process {} has ended", pid)};
        std::istringstream text(*statm);
        std::uint64_t all_pages = 0;
        std::uint64_t resident_pages = 0;
        text >> all_pages >> resident_pages;
        cost.resident_bytes += resident_pages * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
        cost.cpu_ns += cpu_ns_of(pid);
    }
    return cost;
}

std::uint64_t process_cpu_ns(pid_t pid) {
    clockid_t clock = 0;
    timespec time{};
    if (::clock_getcpuclockid(pid, &clock) != 0 || ::clock_gettime(clock, &time) != 0) return 0;
    return static_cast<std::uint64_t>(time.tv_sec * 1'000'000'000 + time.tv_nsec);
}

ProcessMemory observe_process_memory(pid_t pid) {
    const std::string status = read_whole_file(fmt::format("/proc/{}/status", pid)).value_or("");
    return {1024 * number_after(status, "\nVmRSS:"), 1024 * number_after(status, "\nVmHWM:")};
}

void reset_peak_memory(pid_t pid) {
    std::ofstream(fmt::format("/proc/{}/clear_refs", pid)) << "5";
}

ProcessTotals observe_process_totals(std::span<const pid_t> pids) {
    ProcessTotals totals;
    for (const pid_t pid : pids) {
        totals.cpu_ns +=
            cpu_ns_in_stat(read_whole_file(fmt::format("/proc/{}/stat", pid)).value_or(""));
        add_threads(pid, totals);
        totals.resident_bytes += observe_process_memory(pid).resident_bytes;
        const std::string io = read_whole_file(fmt::format("/proc/{}/io", pid)).value_or("");
        totals.written_bytes += number_after(io, "\nwrite_bytes: ");
        totals.read_bytes += number_after(io, "\nread_bytes: ");
    }
    return totals;
}

void ProcessTotals::add(ProcessTotals other) {
    cpu_ns += other.cpu_ns;
    written_bytes += other.written_bytes;
    read_bytes += other.read_bytes;
    compiler_cpu_ns += other.compiler_cpu_ns;
    resident_bytes += other.resident_bytes;
    threads.merge(other.threads);
}

ProcessTotals observe_own_thread() {
    ProcessTotals totals;
    add_thread("/proc/thread-self", totals);
    return totals;
}

std::vector<ThreadCpu> threads_between(const ProcessTotals& begin, const ProcessTotals& end) {
    std::vector<ThreadCpu> threads;
    for (auto [id, thread] : end.threads) {
        if (const auto before = begin.threads.find(id); before != begin.threads.end()) {
            thread.cpu_ns -= std::min(thread.cpu_ns, before->second.cpu_ns);
            thread.wait_ns -= std::min(thread.wait_ns, before->second.wait_ns);
            thread.polling_ns -= std::min(thread.polling_ns, before->second.polling_ns);
        }
        if (thread.cpu_ns > 0) threads.push_back(std::move(thread));
    }
    std::ranges::stable_sort(threads, std::greater(), &ThreadCpu::cpu_ns);
    return threads;
}

}  // namespace walrus::harness
