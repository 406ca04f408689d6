// MemoryBudget: counts the memory of a broker by kind, and queues the clients that need more.
//
// A claim is granted while its kind is below the limit, whatever its size.  So a request that is
// larger than the limit is served too, and a kind exceeds its limit by at most one claim.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <mutex>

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

// Each event loop uses the budget through an object of its own.  These objects share the limits,
// the counts and the queues, and take a lock only while claims wait.  All limits are unlimited
// until they are set.  Leases share the ownership of their object and may outlive the loop, but a
// waiting claim must not.
class MemoryBudget {
public:
    explicit MemoryBudget(Loop& loop) : loop_(loop), shared_(std::make_shared<Shared>()) {}
    // Gives another loop access to the same budget.
    MemoryBudget(Loop& loop, const MemoryBudget& other) : loop_(loop), shared_(other.shared_) {}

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
    bool has_waiters(MemoryKind kind) const { return pool(kind).waiting > 0; }
    MemoryUsage usage(MemoryKind kind) const;

    // Returns the sum of all kinds.
    std::uint64_t used_bytes() const { return shared_->used_bytes; }
    // Returns the highest sum of all kinds since the previous call.
    std::uint64_t take_peak_bytes() { return shared_->peak_bytes.exchange(used_bytes()); }

private:
    friend class MemoryClaim;
    friend class MemoryLease;

    // A claim's place in a queue.  It outlives the claim while a grant is on its way.
    struct Waiter {
        std::shared_ptr<MemoryBudget> budget;  // This is the object of the claim's loop.
        MemoryKind kind = MemoryKind::kConnections;
        std::uint64_t bytes = 0;
        MemoryClaim* claim = nullptr;  // Only the claim's loop uses it.  Null after a cancellation.
        bool is_queued = true;         // The mutex guards it.
    };
    using Queue = std::list<std::shared_ptr<Waiter>>;
    struct alignas(64) Pool {
        std::atomic<std::uint64_t> limit_bytes = std::uint64_t{1} << 62;
        std::atomic<std::uint64_t> used_bytes = 0;
        std::atomic<std::uint64_t> waiting = 0;  // The size of the queue.
        // The mutex guards the rest.
        Queue queue;
        std::uint64_t waits = 0;
        std::uint64_t waited_ms = 0;  // Up to counted_ms.
        std::uint64_t counted_ms = 0;
    };
    struct Shared {
        std::array<Pool, kMemoryKinds> pools;
        std::atomic<std::uint64_t> used_bytes = 0;
        std::atomic<std::uint64_t> peak_bytes = 0;
        std::mutex mutex;
    };

    Pool& pool(MemoryKind kind) const { return shared_->pools[static_cast<std::size_t>(kind)]; }
    void add(Pool& pool, std::uint64_t bytes);
    void release(Pool& pool, std::uint64_t bytes);
    // Brings waited_ms up to date.  It is called under the mutex, before each change of the queue.
    void count_waiting_time(Pool& pool) const;
    // Grants claims in the order of their arrival until the limit is reached.
    void grant_claims(Pool& pool);
    // Hands granted memory to its claim, on the claim's loop.
    static void deliver(const Waiter& waiter);

    Loop& loop_;
    const std::shared_ptr<Shared> shared_;
};

// One client's place in a queue of the budget.  A claim can be used again and again.
class MemoryClaim {
public:
    // `on_granted` runs on the claim's loop, perhaps inside the call that released the memory.  It
    // must only schedule work.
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

    bool is_waiting() const { return waiter_ != nullptr; }
    bool is_granted() const { return granted_.bytes() > 0; }

private:
    friend class MemoryBudget;

    const std::shared_ptr<MemoryBudget> budget_;
    const std::function<void()> on_granted_;
    MemoryLease granted_;
    std::shared_ptr<MemoryBudget::Waiter> waiter_;
    MemoryBudget::Queue::iterator place_;  // It is valid while the waiter is queued.
    MemoryKind kind_ = MemoryKind::kConnections;
};

}  // namespace walrus::net
