// WriteTurns: the order in which the parts of a store may write while a WAL is full.
//
// Without it, small writes would take each freed byte, and a large write would wait for ever.
#pragma once

#include <algorithm>
#include <atomic>
#include <deque>
#include <functional>
#include <mutex>

namespace walrus::replica_store {

// Thread-safe.  A part is identified by the function that wakes it, which must not block.
class WriteTurns {
public:
    using Part = const std::function<void()>*;

    // Returns true if no part is waiting, or if `part` has waited the longest.
    bool may_write(Part part) const {
        const Part first = first_.load();
        return first == nullptr || first == part;
    }
    // Adds the part to the end of the queue, unless it is in the queue.
    void join(Part part) {
        const std::lock_guard lock(mutex_);
        if (std::ranges::count(queue_, part) == 0) queue_.push_back(part);
        first_ = queue_.front();
    }
    // Removes the part from the queue, and wakes the next one if it was the first.
    void leave(Part part) {
        if (first_.load() == nullptr) return;
        const std::lock_guard lock(mutex_);
        std::erase(queue_, part);
        const Part next = queue_.empty() ? nullptr : queue_.front();
        if (first_.exchange(next) != next && next != nullptr && *next) (*next)();
    }

private:
    std::mutex mutex_;
    std::deque<Part> queue_;
    std::atomic<Part> first_ = nullptr;
};

}  // namespace walrus::replica_store
