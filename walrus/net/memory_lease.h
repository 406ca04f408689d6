// MemoryLease: bytes that are counted in a MemoryBudget (memory_budget.h) until they are released.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

namespace walrus::net {

class MemoryBudget;

// What memory is used for.  Each kind has its own limit and queue, so no kind can starve another.
// A holder may wait only for a kind that comes later in this list, which rules out deadlocks.
enum class MemoryKind : std::uint8_t {
    kConnections,     // The state of open connections.  Nothing waits for this kind.
    kSmallRequests,   // Receive buffers of up to 64 KiB.
    kRequests,        // Receive buffers of up to 2 MiB.
    kLargeRequests,   // Larger receive buffers.
    kAppends,         // Produced batches that have not been acknowledged yet.
    kFetchRequests,   // The state of Fetch requests that name many partitions.
    kFetchSessions,   // Incremental fetch sessions.
    kTailFetches,     // Records for consumers that are at the end of their partitions.
    kCatchUpFetches,  // Records for all other consumers.
    kResponses,       // All other unsent responses.
};
inline constexpr std::size_t kMemoryKinds = static_cast<std::size_t>(MemoryKind::kResponses) + 1;

// Used on the budget's event loop.  A lease only counts bytes, and never waits or fails.
class MemoryLease {
public:
    MemoryLease() = default;
    MemoryLease(std::shared_ptr<MemoryBudget> budget, MemoryKind kind, std::uint64_t bytes = 0)
        : budget_(std::move(budget)), kind_(kind) {
        resize(bytes);
    }
    MemoryLease(MemoryLease&& other) noexcept
        : budget_(std::move(other.budget_)),
          bytes_(std::exchange(other.bytes_, 0)),
          kind_(other.kind_) {}
    MemoryLease& operator=(MemoryLease&& other) noexcept {
        if (this == &other) return *this;
        resize(0);
        budget_ = std::move(other.budget_);
        bytes_ = std::exchange(other.bytes_, 0);
        kind_ = other.kind_;
        return *this;
    }
    ~MemoryLease() { resize(0); }

    MemoryKind kind() const { return kind_; }
    std::uint64_t bytes() const { return bytes_; }

    // Counts `bytes` from now on.  A lease without a budget can only have 0 bytes.
    void resize(std::uint64_t bytes) {
        if (bytes != bytes_) change(bytes);
    }
    // Releases the current bytes and counts `bytes` of `kind` instead.
    void reset(MemoryKind kind, std::uint64_t bytes) {
        resize(0);
        kind_ = kind;
        resize(bytes);
    }

private:
    friend class MemoryBudget;

    void change(std::uint64_t bytes);

    std::shared_ptr<MemoryBudget> budget_;
    std::uint64_t bytes_ = 0;
    MemoryKind kind_ = MemoryKind::kConnections;
};

}  // namespace walrus::net
