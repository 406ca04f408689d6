#include "harness/metrics/process_cost.h"

#include <fmt/format.h>
#include <unistd.h>

#include <filesystem>
#include <sstream>
#include <string>
#include <system_error>

#include "harness/driver/file_descriptor.h"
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

}  // namespace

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

ProcessTotals observe_process_totals(std::span<const pid_t> pids) {
    constexpr std::size_t kUserTimeField = 11;  // Counted from the field after the command name.
    constexpr std::string_view kWritten = "\nwrite_bytes: ";
    const auto tick_ns = static_cast<std::uint64_t>(1'000'000'000 / ::sysconf(_SC_CLK_TCK));
    ProcessTotals totals;
    for (const pid_t pid : pids) {
        const std::string stat = read_whole_file(fmt::format("/proc/{}/stat", pid)).value_or("");
        const std::vector<std::string> fields = split_words(stat.substr(stat.rfind(')') + 1));
        if (fields.size() <= kUserTimeField + 1) continue;
        totals.cpu_ns += tick_ns * (leading_number(fields[kUserTimeField]) +
                                    leading_number(fields[kUserTimeField + 1]));
        const std::string io = read_whole_file(fmt::format("/proc/{}/io", pid)).value_or("");
        if (const std::size_t at = io.find(kWritten); at != std::string::npos) {
            totals.written_bytes += leading_number(io.substr(at + kWritten.size()));
        }
    }
    return totals;
}

}  // namespace walrus::harness
