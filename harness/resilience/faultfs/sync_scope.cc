#include "harness/resilience/faultfs/sync_scope.h"

#include <fmt/format.h>
#include <sys/syscall.h>

#include <algorithm>
#include <fstream>
#include <sstream>
#include <string>
#include <thread>

namespace walrus::harness {
namespace {

// Returns the parts of the file that are mapped at the addresses [begin, end).
std::vector<SyncedRange> mapped_ranges(pid_t thread, ino_t inode, std::uint64_t begin,
                                       std::uint64_t end) {
    std::vector<SyncedRange> ranges;
    std::ifstream maps(fmt::format("/proc/{}/maps", thread));
    for (std::string line; std::getline(maps, line);) {
        std::istringstream fields(line);
        std::uint64_t first = 0;
        std::uint64_t last = 0;
        std::uint64_t offset = 0;
        ino_t mapped_inode = 0;
        char dash = 0;
        std::string skipped;
        fields >> std::hex >> first >> dash >> last >> skipped >> offset >> skipped >> std::dec >>
            mapped_inode;
        if (mapped_inode != inode || last <= begin || first >= end) continue;
        const std::uint64_t from = std::max(first, begin);
        ranges.push_back({offset + from - first, std::min(last, end) - from});
    }
    return ranges;
}

// Returns the number and the arguments of the thread's system call, as /proc prints them.
std::string blocked_call(pid_t thread) {
    constexpr int kMaxAttempts = 1'000;
    std::string line;
    // The request can arrive before its thread has gone to sleep.
    for (int attempt = 0; attempt < kMaxAttempts; ++attempt) {
        std::ifstream file(fmt::format("/proc/{}/syscall", thread));
        if (!std::getline(file, line) || line != "running") break;
        std::this_thread::yield();
    }
    return line;
}

}  // namespace

std::optional<std::vector<SyncedRange>> ranges_being_synced(pid_t thread, ino_t inode) {
    std::istringstream call(blocked_call(thread));
    long number = -1;
    std::uint64_t address = 0;
    std::uint64_t size = 0;
    if (!(call >> number >> std::hex >> address >> size)) return std::nullopt;
    switch (number) {
        case SYS_write:
        case SYS_writev:
        case SYS_pwrite64:
        case SYS_pwritev:
        case SYS_pwritev2: return std::vector<SyncedRange>();
        case SYS_msync: break;
        default: return std::nullopt;
    }
    std::vector<SyncedRange> ranges = mapped_ranges(thread, inode, address, address + size);
    if (ranges.empty()) return std::nullopt;
    return ranges;
}

}  // namespace walrus::harness
