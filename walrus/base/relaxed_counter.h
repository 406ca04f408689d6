// RelaxedCounter: a statistic that one thread updates and any thread may read.
#pragma once

#include <atomic>
#include <cstdint>

namespace walrus {

// An update costs as much as that of a plain integer, because it needs no atomic read-modify-write.
class RelaxedCounter {
public:
    RelaxedCounter(std::uint64_t value = 0) : value_(value) {}
    RelaxedCounter(const RelaxedCounter& other) : value_(other) {}
    RelaxedCounter& operator=(const RelaxedCounter& other) {
        if (this != &other) set(other);
        return *this;
    }

    operator std::uint64_t() const { return value_.load(std::memory_order_relaxed); }
    void operator+=(std::uint64_t amount) { set(*this + amount); }
    void operator-=(std::uint64_t amount) { set(*this - amount); }
    void operator++() { *this += 1; }
    void operator--() { *this -= 1; }

private:
    void set(std::uint64_t value) { value_.store(value, std::memory_order_relaxed); }

    std::atomic<std::uint64_t> value_;
};

}  // namespace walrus
