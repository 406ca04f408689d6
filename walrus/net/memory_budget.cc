#include "walrus/net/memory_budget.h"

#include <algorithm>

#include "walrus/base/assert.h"

namespace walrus::net {

void MemoryLease::change(std::uint64_t bytes) {
    WALRUS_ASSERT(budget_ != nullptr);
    const std::uint64_t before = std::exchange(bytes_, bytes);
    if (bytes > before)
        budget_->add(budget_->pool(kind_), bytes - before);
    else
        budget_->release(budget_->pool(kind_), before - bytes);
}

void MemoryBudget::add(Pool& pool, std::uint64_t bytes) {
    pool.used_bytes += bytes;
    const std::uint64_t total = shared_->used_bytes += bytes;
    if (total > shared_->peak_bytes) shared_->peak_bytes = total;
}

// A claim joins the queue before it checks for space again, and this checks the queue after it has
// made space.  So one of the two grants the claim.
void MemoryBudget::release(Pool& pool, std::uint64_t bytes) {
    pool.used_bytes -= bytes;
    shared_->used_bytes -= bytes;
    if (pool.waiting > 0) grant_claims(pool);
}

void MemoryBudget::set_limit(MemoryKind kind, std::uint64_t bytes) {
    WALRUS_ASSERT(bytes > 0);
    pool(kind).limit_bytes = bytes;
    grant_claims(pool(kind));
}

MemoryUsage MemoryBudget::usage(MemoryKind kind) const {
    Pool& found = pool(kind);
    const std::scoped_lock lock(shared_->mutex);
    count_waiting_time(found);
    return {.limit_bytes = found.limit_bytes,
            .used_bytes = found.used_bytes,
            .waiting = found.waiting,
            .waits = found.waits,
            .waited_ms = found.waited_ms};
}

void MemoryBudget::count_waiting_time(Pool& pool) const {
    const std::uint64_t now_ms = std::max(loop_.now_ms(), pool.counted_ms);
    pool.waited_ms += pool.queue.size() * (now_ms - std::exchange(pool.counted_ms, now_ms));
}

void MemoryBudget::grant_claims(Pool& pool) {
    std::unique_lock lock(shared_->mutex);
    while (!pool.queue.empty() && pool.used_bytes < pool.limit_bytes) {
        count_waiting_time(pool);
        const std::shared_ptr<Waiter> waiter = std::move(pool.queue.front());
        pool.queue.pop_front();
        waiter->is_queued = false;
        add(pool, waiter->bytes);
        --pool.waiting;
        if (&waiter->budget->loop_ != &loop_) {
            // The lock keeps the claim, and therefore its loop, from ending during this call.
            waiter->budget->loop_.post([waiter] { deliver(*waiter); });
            continue;
        }
        lock.unlock();
        deliver(*waiter);
        lock.lock();
    }
}

void MemoryBudget::deliver(const Waiter& waiter) {
    MemoryLease lease(waiter.budget, waiter.kind);
    lease.bytes_ = waiter.bytes;  // The grant has already counted them.
    MemoryClaim* const claim = waiter.claim;
    if (claim == nullptr) return;
    claim->waiter_ = nullptr;
    claim->granted_ = std::move(lease);
    claim->on_granted_();
}

bool MemoryClaim::acquire(MemoryKind kind, std::uint64_t bytes) {
    if (is_waiting() || is_granted()) {
        if (kind == kind_) return is_granted();
        cancel();
    }
    kind_ = kind;
    bytes = std::max<std::uint64_t>(bytes, 1);
    if (budget_->has_space(kind) && !budget_->has_waiters(kind)) {
        granted_ = MemoryLease(budget_, kind, bytes);
        return true;
    }
    MemoryBudget::Pool& pool = budget_->pool(kind);
    waiter_ =
        std::make_shared<MemoryBudget::Waiter>(MemoryBudget::Waiter{budget_, kind, bytes, this});
    {
        const std::scoped_lock lock(budget_->shared_->mutex);
        budget_->count_waiting_time(pool);
        ++pool.waits;
        ++pool.waiting;
        place_ = pool.queue.insert(pool.queue.end(), waiter_);
    }
    budget_->grant_claims(pool);
    return is_granted();
}

void MemoryClaim::cancel() {
    granted_.resize(0);
    const std::shared_ptr<MemoryBudget::Waiter> waiter = std::exchange(waiter_, nullptr);
    if (waiter == nullptr) return;
    waiter->claim = nullptr;
    const std::scoped_lock lock(budget_->shared_->mutex);
    if (!waiter->is_queued) return;
    MemoryBudget::Pool& pool = budget_->pool(kind_);
    budget_->count_waiting_time(pool);
    pool.queue.erase(place_);
    --pool.waiting;
}

}  // namespace walrus::net
