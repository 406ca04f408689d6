// MemoryManager: applies the memory plan to the event loop's budget, and returns freed memory to
// the operating system.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "walrus/net/memory_budget.h"
#include "walrus/node/memory/memory_limit.h"
#include "walrus/node/memory/memory_plan.h"
#include "walrus/node/platform/platform.h"
#include "walrus/wal/read_cache.h"

namespace walrus::node {

// Decides when the heap is worth trimming: after the use has fallen and has stayed low.  Under a
// steady load, trimmed pages would only be faulted in again.
class TrimSchedule {
public:
    // Takes the highest use since the previous call, once a second.  Returns true to trim now.
    bool is_due(std::uint64_t peak_bytes);

private:
    std::uint64_t high_bytes_ = 0;  // The highest use since the last completed trim.
    std::uint32_t low_seconds_ = 0;
};

// Used on the event loop.
class MemoryManager {
public:
    // A `configured_bytes` of 0 selects the default budget for `limits`.
    MemoryManager(net::Loop& loop, std::uint64_t configured_bytes, std::uint64_t ring_size_bytes,
                  const MemoryLimits& limits, std::uint64_t read_cache_bytes = UINT64_MAX,
                  bool has_object_store = false);

    // Logs the budget, and prepares the allocator.  Call this before the broker starts its threads.
    void start(Platform& platform);
    // Plans again for the current number of WALs and connections, and trims the heap if that is
    // due.  Call this once a second.
    void tick(std::uint64_t wals);

    const BudgetSize& size() const { return size_; }
    const MemoryPlan& plan() const { return plan_; }
    FixedMemory fixed() const;
    const std::shared_ptr<net::MemoryBudget>& budget() const { return budget_; }
    // Returns null if the broker has no read cache.
    wal::ReadCache* read_cache() const { return read_cache_.get(); }
    Bytes read_cache_addresses() const { return read_cache_ ? read_cache_->addresses() : Bytes(); }
    // Returns why the budget does not protect the process, or "" if it does.
    std::string warning() const;

private:
    void apply_plan();
    // Returns the most that the read cache may have, including what it borrows.
    std::uint64_t max_cache_bytes(std::uint64_t planned_bytes) const;
    // Limits the read cache to `planned_bytes` and what it can borrow, or to less if the host is
    // short of memory.  It runs on the trimmer's thread.
    void limit_read_cache(std::uint64_t planned_bytes) const;

    const MemoryLimits limits_;
    const BudgetSize size_;
    const std::uint64_t max_loan_bytes_;  // The read cache may exceed its plan by this much.
    const std::shared_ptr<net::MemoryBudget> budget_;
    MemoryDemand demand_;
    MemoryPlan plan_;
    TrimSchedule trims_;
    std::unique_ptr<wal::ReadCache> read_cache_;
    std::unique_ptr<Workers> trimmer_;  // Null until start().
};

}  // namespace walrus::node
