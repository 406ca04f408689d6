// MemoryBudget: counts the memory of one event loop by kind, and queues the clients that need more.
//
// A claim is granted while its kind is below the limit, whatever its size.  So a request that is
// larger than the limit is served too, and a kind exceeds its limit by at most one claim.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>

#include "walrus/net/loop.h"
#include "walrus/net/memory_lease.h"

namespace walrus::net {

class MemoryClaim;

struct MemoryUsage {
    std::uint64_t limit_bytes = 0;
    std::uint64_t used_bytes = 0;
    std::uint64_t waiting = 0;    // Claims in the queue now.
    std::uint64_t waits = 0;      // Claims that had to wait, since the start.
    std::uint64_t waited_ms = 0;  // The sum over all claims, including those that still wait.
};

// Used on one event loop, without locks.  All limits are unlimited until they are set.  Leases
// share the ownership of the budget and may outlive the loop, but a waiting claim must not.
class MemoryBudget {
public:
    explicit MemoryBudget(const Loop& loop) : loop_(loop) {}

    // Changes a limit, and grants the claims that a higher limit has space for.
    void set_limit(MemoryKind kind, std::uint64_t bytes);

    std::uint64_t limit_bytes(MemoryKind kind) const { return pool(kind).limit_bytes; }
    std::uint64_t used_bytes(MemoryKind kind) const { return pool(kind).used_bytes; }
    // Returns true if a claim would be granted immediately.
    bool has_space(MemoryKind kind) const { return used_bytes(kind) < limit_bytes(kind); }
    // Returns true if half of the limit stays free with `more_bytes` added.  Memory that only makes
    // a client faster is taken under this condition, so it can never block the queue.
    bool is_plentiful(MemoryKind kind, std::uint64_t more_bytes = 0) const {
        return used_bytes(kind) + more_bytes <= limit_bytes(kind) / 2;
    }
    bool has_waiters(MemoryKind kind) const { return !pool(kind).queue.empty(); }
    MemoryUsage usage(MemoryKind kind) const;

    // Returns the sum of all kinds.
    std::uint64_t used_bytes() const { return used_bytes_; }
    // Returns the highest sum of all kinds since the previous call.
    std::uint64_t take_peak_bytes() { return std::exchange(peak_bytes_, used_bytes_); }

private:
    friend class MemoryClaim;
    friend class MemoryLease;

    using Queue = std::list<MemoryClaim*>;
    struct Pool {
        std::uint64_t limit_bytes = std::uint64_t{1} << 62;
        std::uint64_t used_bytes = 0;
        Queue queue;  // Invariant: empty while used_bytes < limit_bytes.
        std::uint64_t waits = 0;
        std::uint64_t waited_ms = 0;  // Up to counted_ms.
        std::uint64_t counted_ms = 0;
    };

    const Pool& pool(MemoryKind kind) const { return pools_[static_cast<std::size_t>(kind)]; }
    Pool& pool(MemoryKind kind) { return pools_[static_cast<std::size_t>(kind)]; }
    // Brings waited_ms up to date.  It is called before each change of the queue.
    void count_waiting_time(Pool& pool);
    // Grants claims in the order of their arrival until the limit is reached.
    void grant_claims(Pool& pool);

    const Loop& loop_;
    std::array<Pool, kMemoryKinds> pools_;
    std::uint64_t used_bytes_ = 0;
    std::uint64_t peak_bytes_ = 0;
};

// One client's place in a queue of the budget.  A claim can be used again and again.
class MemoryClaim {
public:
    // `on_granted` runs inside the call that released the memory.  It must only schedule work.
    MemoryClaim(std::shared_ptr<MemoryBudget> budget, std::function<void()> on_granted)
        : budget_(std::move(budget)), on_granted_(std::move(on_granted)) {}
    ~MemoryClaim() { cancel(); }
    MemoryClaim(const MemoryClaim&) = delete;
    MemoryClaim& operator=(const MemoryClaim&) = delete;

    // Returns true if the memory is granted, and take() then yields it.  Otherwise the claim waits,
    // and the caller repeats the call after `on_granted`.  Repeating it earlier keeps the place.
    bool acquire(MemoryKind kind, std::uint64_t bytes);
    MemoryLease take() { return std::move(granted_); }
    // Leaves the queue, and releases memory that was granted but not taken.
    void cancel();

    bool is_waiting() const { return is_waiting_; }
    bool is_granted() const { return granted_.bytes() > 0; }

private:
    friend class MemoryBudget;

    const std::shared_ptr<MemoryBudget> budget_;
    const std::function<void()> on_granted_;
    MemoryLease granted_;
    MemoryBudget::Queue::iterator place_;  // Valid while is_waiting_.
    std::uint64_t bytes_ = 0;
    MemoryKind kind_ = MemoryKind::kConnections;
    bool is_waiting_ = false;
};

}  // namespace walrus::net
