#include "walrus/node/kafka/memory/fetch_memory.h"

#include <algorithm>
#include <string>
#include <utility>

namespace walrus::node::kafka {
namespace {

using net::MemoryKind;

// A response may always grow to this size, as long as its kind of memory is below the limit.
constexpr std::uint64_t kMinResponseBytes = 512 << 10;
// A response that reaches the end with at most this many bytes shows a consumer at the tail.
constexpr std::uint64_t kMaxProbeBytes = 256 << 10;
// A consumer at the tail falls behind now and then, for example during a burst.
constexpr std::uint8_t kTailResponses = 8;
// A read's buffer can be far larger than its records.  A response keeps this many such buffers
// alive, and then copies the records unless they fill a good part of their buffer.
constexpr std::size_t kMaxBuffers = 16;
constexpr std::uint64_t kFillsBufferBytes = 128 << 10;

// Estimates the memory that the owner of `batches` keeps alive.  Large pieces lie in the WAL's read
// buffers, and pieces that are close together share one.  Small pieces are copies.
std::uint64_t estimate_pinned_bytes(const broker::FetchedBatches& batches, Bytes read_cache) {
    const auto cache_begin = reinterpret_cast<std::uintptr_t>(read_cache.data());
    constexpr std::uint64_t kReadBufferBytes = 1 << 20;
    constexpr std::uint64_t kLargePieceBytes = 4 << 10;
    std::uint64_t buffer_bytes = 0;
    std::uint64_t copied_bytes = 0;
    std::uintptr_t buffer = 0;
    for (const Bytes piece : batches.pieces) {
        const auto begin = reinterpret_cast<std::uintptr_t>(piece.data());
        if (piece.size() < kLargePieceBytes || begin - cache_begin < read_cache.size()) {
            copied_bytes += piece.size();
        } else if (begin < buffer || begin + piece.size() > buffer + kReadBufferBytes) {
            buffer = begin;
            buffer_bytes += std::max<std::uint64_t>(kReadBufferBytes, piece.size());
        }
    }
    return copied_bytes + buffer_bytes;
}

}  // namespace

std::uint64_t surplus_bytes(const broker::FetchedBatches& batches, Bytes read_cache) {
    if (batches.is_copy || batches.pages.cache != nullptr) return 0;  // A cache is bounded.
    return std::max(estimate_pinned_bytes(batches, read_cache), batches.size_bytes) -
           batches.size_bytes;
}

void copy_out_of_buffers(broker::FetchedBatches& batches) {
    auto copy = std::make_shared<std::string>();
    copy->reserve(batches.size_bytes);
    for (const Bytes piece : batches.pieces) *copy += as_text(piece);
    batches.pieces = {as_bytes(*copy)};
    batches.owner = std::move(copy);
    batches.is_copy = true;
    batches.pages = {};
}

FetchMemory::FetchMemory(const std::shared_ptr<net::MemoryBudget>& budget,
                         std::function<void()> on_granted, Bytes read_cache)
    : shared_budget_(budget),
      budget_(*budget),
      read_cache_(read_cache),
      claim_(budget, std::move(on_granted)),
      reading_(budget, MemoryKind::kCatchUpFetches),
      held_(budget, MemoryKind::kCatchUpFetches) {}

void FetchMemory::begin(FetchHistory& history) {
    history_ = &history;
    record_bytes_ = 0;
    buffers_ = 0;
    cached_.clear();
    is_probing_ = has_lag_ = false;
    const bool is_at_tail = history.tail_responses_left > 0;
    held_.reset(is_at_tail ? MemoryKind::kTailFetches : MemoryKind::kCatchUpFetches, 0);
}

// Large responses share one half of the limit, and each takes a quarter of what is left of that.
std::uint64_t FetchMemory::growth_limit_bytes() const {
    const std::uint64_t half_bytes = budget_.limit_bytes(held_.kind()) / 2;
    const std::uint64_t left_bytes =
        half_bytes - std::min(half_bytes, budget_.used_bytes(held_.kind()));
    return std::max(kMinResponseBytes, left_bytes / 4);
}

bool FetchMemory::try_reserve_read(std::uint64_t bytes) {
    if (claim_.is_granted()) {
        reading_ = claim_.take();
        return true;
    }
    if (!budget_.has_space(held_.kind()) || record_bytes_ >= growth_limit_bytes()) return false;
    reading_.reset(held_.kind(), bytes);
    return true;
}

std::uint64_t FetchMemory::widen_read(std::uint64_t wanted_bytes) {
    const std::uint64_t limit_bytes = growth_limit_bytes();
    const std::uint64_t bytes =
        std::min(wanted_bytes, limit_bytes - std::min(limit_bytes, record_bytes_));
    const MemoryKind kind = held_.kind();
    if (bytes > reading_.bytes() && !is_probing_ &&
        budget_.used_bytes(kind) + bytes <= budget_.limit_bytes(kind) / 8)
        reading_.resize(bytes);
    return std::clamp<std::uint64_t>(bytes, 1, reading_.bytes());
}

bool FetchMemory::wait_for_read(std::uint64_t bytes) {
    if (held_.kind() == MemoryKind::kCatchUpFetches && !history_->has_failed_probe) {
        is_probing_ = true;
        held_.reset(MemoryKind::kTailFetches, 0);
    }
    if (!claim_.acquire(held_.kind(), bytes)) return false;
    reading_ = claim_.take();
    return true;
}

bool FetchMemory::admit(std::uint64_t size_bytes, bool reaches_end) {
    if (!is_probing_ || (reaches_end && record_bytes_ + size_bytes <= kMaxProbeBytes)) return true;
    history_->has_failed_probe = true;
    if (is_empty()) {
        is_probing_ = false;
        held_.reset(MemoryKind::kCatchUpFetches, 0);
    }
    return false;
}

void FetchMemory::hold(broker::FetchedBatches& batches) {
    const std::uint64_t size_bytes = batches.size_bytes;
    record_bytes_ += size_bytes;
    if (batches.is_copy) return held_.resize(held_.bytes() + size_bytes);
    if (batches.pages.cache != nullptr) return hold_cached(batches);
    const std::uint64_t pinned_bytes = estimate_pinned_bytes(batches, read_cache_);
    const bool has_many_buffers = buffers_ >= kMaxBuffers && size_bytes < kFillsBufferBytes;
    if (copy_if_wasteful(batches, pinned_bytes, has_many_buffers)) return;
    ++buffers_;
    held_.resize(held_.bytes() + std::max(size_bytes, pinned_bytes));
}

// The pages of one cache are counted as one range, from the oldest to the newest.
void FetchMemory::hold_cached(broker::FetchedBatches& batches) {
    const broker::CachedPages pages = batches.pages;
    const auto known = std::ranges::find(cached_, pages.cache, &broker::CachedPages::cache);
    const broker::CachedPages before =
        known == cached_.end() ? broker::CachedPages{pages.cache, pages.begin, pages.begin}
                               : *known;
    const broker::CachedPages after{pages.cache, std::min(before.begin, pages.begin),
                                    std::max(before.end, pages.end)};
    const std::uint64_t added_bytes = (after.end - after.begin) - (before.end - before.begin);
    if (copy_if_wasteful(batches, added_bytes, false)) return;
    (known == cached_.end() ? cached_.emplace_back() : *known) = after;
    held_.resize(held_.bytes() + added_bytes);
}

bool FetchMemory::copy_if_wasteful(broker::FetchedBatches& batches, std::uint64_t pinned_bytes,
                                   bool has_many_buffers) {
    const bool is_scarce =
        budget_.used_bytes(held_.kind()) + pinned_bytes > budget_.limit_bytes(held_.kind()) / 4;
    if ((!is_scarce && !has_many_buffers) ||
        pinned_bytes <= batches.size_bytes + batches.size_bytes / 4)
        return false;
    copy_out_of_buffers(batches);
    held_.resize(held_.bytes() + batches.size_bytes);
    return true;
}

void FetchMemory::end_round() {
    claim_.cancel();
    if (has_lag_ || !is_empty()) return;
    is_probing_ = false;
    held_.reset(MemoryKind::kTailFetches, 0);
    *history_ = {.tail_responses_left = kTailResponses};
}

std::shared_ptr<const void> FetchMemory::finish(std::uint64_t response_bytes) {
    FetchHistory& history = *std::exchange(history_, nullptr);
    const bool was_at_tail = history.tail_responses_left > 0;
    if (!has_lag_ && (was_at_tail || record_bytes_ <= kMaxProbeBytes))
        history = {.tail_responses_left = kTailResponses};
    else if (was_at_tail)
        --history.tail_responses_left;
    if (is_empty()) return nullptr;
    auto owner = std::make_shared<const net::MemoryLease>(shared_budget_, held_.kind(),
                                                          std::max(held_.bytes(), response_bytes));
    held_.resize(0);
    return owner;
}

void FetchMemory::cancel() {
    claim_.cancel();
    reading_.resize(0);
    held_.resize(0);
}

}  // namespace walrus::node::kafka
