// Runs numbered jobs on several threads.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>
#include <mutex>
#include <thread>
#include <vector>

#include "walrus/base/result.h"

namespace walrus::harness {

// Runs the jobs [0, count) on `threads` threads, and returns the first error.  No job starts after
// an error.
inline Status run_in_parallel(std::uint64_t count, std::uint32_t threads,
                              const std::function<Status(std::uint64_t job)>& run) {
    std::atomic<std::uint64_t> next{0};
    std::mutex mutex;
    Status first;
    const auto work = [&] {
        for (std::uint64_t job = next++; job < count; job = next++) {
            const Status status = run(job);
            if (status) continue;
            next = count;
            const std::lock_guard lock(mutex);
            if (first) first = status;
        }
    };
    std::vector<std::jthread> running;
    while (running.size() < std::min<std::uint64_t>(count, threads)) running.emplace_back(work);
    running.clear();
    return first;
}

}  // namespace walrus::harness
