#include "walrus/net/memory_budget.h"

#include <algorithm>

#include "walrus/base/assert.h"

namespace walrus::net {

void MemoryLease::change(std::uint64_t bytes) {
    WALRUS_ASSERT(budget_ != nullptr);
    MemoryBudget& budget = *budget_;
    MemoryBudget::Pool& pool = budget.pool(kind_);
    const bool shrinks = bytes < bytes_;
    pool.used_bytes = pool.used_bytes - bytes_ + bytes;
    budget.used_bytes_ = budget.used_bytes_ - bytes_ + bytes;
    bytes_ = bytes;
    if (!shrinks)
        budget.peak_bytes_ = std::max(budget.peak_bytes_, budget.used_bytes_);
    else if (!pool.queue.empty())
        budget.grant_claims(pool);
}

void MemoryBudget::set_limit(MemoryKind kind, std::uint64_t bytes) {
    WALRUS_ASSERT(bytes > 0);
    pool(kind).limit_bytes = bytes;
    grant_claims(pool(kind));
}

MemoryUsage MemoryBudget::usage(MemoryKind kind) const {
    const Pool& found = pool(kind);
    return {
        .limit_bytes = found.limit_bytes,
        .used_bytes = found.used_bytes,
        .waiting = found.queue.size(),
        .waits = found.waits,
        .waited_ms = found.waited_ms + found.queue.size() * (loop_.now_ms() - found.counted_ms)};
}

void MemoryBudget::count_waiting_time(Pool& pool) {
    const std::uint64_t now_ms = loop_.now_ms();
    pool.waited_ms += pool.queue.size() * (now_ms - std::exchange(pool.counted_ms, now_ms));
}

void MemoryBudget::grant_claims(Pool& pool) {
    while (!pool.queue.empty() && pool.used_bytes < pool.limit_bytes) {
        count_waiting_time(pool);
        MemoryClaim& claim = *pool.queue.front();
        pool.queue.pop_front();
        claim.is_waiting_ = false;
        claim.granted_ = MemoryLease(claim.budget_, claim.kind_, claim.bytes_);
        claim.on_granted_();
    }
}

bool MemoryClaim::acquire(MemoryKind kind, std::uint64_t bytes) {
    if (is_waiting_ || is_granted()) {
        if (kind == kind_) return !is_waiting_;
        cancel();
    }
    kind_ = kind;
    bytes_ = std::max<std::uint64_t>(bytes, 1);
    if (budget_->has_space(kind)) {
        granted_ = MemoryLease(budget_, kind, bytes_);
        return true;
    }
    MemoryBudget::Pool& pool = budget_->pool(kind);
    budget_->count_waiting_time(pool);
    ++pool.waits;
    place_ = pool.queue.insert(pool.queue.end(), this);
    is_waiting_ = true;
    return false;
}

void MemoryClaim::cancel() {
    granted_.resize(0);
    if (!std::exchange(is_waiting_, false)) return;
    MemoryBudget::Pool& pool = budget_->pool(kind_);
    budget_->count_waiting_time(pool);
    pool.queue.erase(place_);
}

}  // namespace walrus::net
