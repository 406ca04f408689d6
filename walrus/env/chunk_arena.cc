#include "walrus/env/chunk_arena.h"

#include <sys/mman.h>

#include <algorithm>

#include "walrus/env/memory_pages.h"

namespace walrus::env {
namespace {

// New memory costs about 0.1 s of CPU per GB, but 1.5 s in a virtual machine whose host has to
// supply it first.  So page faults get only one part in this many of a thread's time.
constexpr std::uint64_t kGrowthTimeDivisor = 10;
// The arena reaches this size whatever the page faults cost.
constexpr std::uint64_t kUnthrottledBytes = 128 << 20;
constexpr std::uint64_t kKeepFreeSlotNs = 60'000'000'000;

}  // namespace

ChunkArena::ChunkArena(std::uint64_t max_bytes, Clock& clock) : clock_(clock) {
    const std::uint64_t size_bytes = align_down(max_bytes, kSlotBytes);
    void* const mapped = ::mmap(nullptr, size_bytes + kSlotBytes, PROT_READ | PROT_WRITE,
                                MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (mapped == MAP_FAILED) return;
    mapping_ = {static_cast<std::byte*>(mapped), size_bytes + kSlotBytes};
    ::madvise(mapped, mapping_.size(), MADV_HUGEPAGE);
    ::madvise(mapped, mapping_.size(), MADV_DONTDUMP);
    const auto address = reinterpret_cast<std::uintptr_t>(mapped);
    slots_ = mapping_.subspan(align_up(address, kSlotBytes) - address, size_bytes);
    next_unused_ = slots_.data();
    limit_bytes_ = size_bytes;
}

ChunkArena::~ChunkArena() {
    if (!mapping_.empty()) ::munmap(mapping_.data(), mapping_.size());
}

std::byte* ChunkArena::reuse() {
    const std::lock_guard lock(mutex_);
    if (free_.empty()) return nullptr;
    std::byte* const slot = free_.back().data;
    free_.pop_back();
    return slot;
}

std::byte* ChunkArena::grow(bool is_urgent) {
    std::unique_lock lock(mutex_);
    const std::uint64_t began_ns = clock_.monotonic_ns();
    const bool is_throttled =
        !is_urgent && resident_bytes_ >= kUnthrottledBytes && began_ns < next_growth_ns_;
    if (is_throttled || resident_bytes_ >= limit_bytes_) return nullptr;
    std::byte* slot = next_unused_;
    if (trimmed_.empty()) {
        next_unused_ += kSlotBytes;
    } else {
        slot = trimmed_.back();
        trimmed_.pop_back();
    }
    resident_bytes_ += kSlotBytes;
    lock.unlock();
    // The page faults happen here, and not while the caller holds a part of the write buffer.
    for (std::uint64_t at = 0; at < kSlotBytes; at += page_size()) slot[at] = std::byte{0};
    lock.lock();
    next_growth_ns_ = began_ns + (clock_.monotonic_ns() - began_ns) * kGrowthTimeDivisor;
    return slot;
}

void ChunkArena::release(std::byte* slot) {
    const std::lock_guard lock(mutex_);
    free_.push_back({slot, clock_.monotonic_ns()});
}

void ChunkArena::set_limit_bytes(std::uint64_t bytes) {
    const std::lock_guard lock(mutex_);
    limit_bytes_ = std::min<std::uint64_t>(align_down(bytes, kSlotBytes), slots_.size());
}

void ChunkArena::trim() {
    std::unique_lock lock(mutex_);
    while (!free_.empty() && (resident_bytes_ > limit_bytes_ ||
                              clock_.monotonic_ns() - free_.front().since_ns >= kKeepFreeSlotNs)) {
        std::byte* const slot = free_.front().data;
        free_.pop_front();
        lock.unlock();
        ::madvise(slot, kSlotBytes, MADV_DONTNEED);
        lock.lock();
        trimmed_.push_back(slot);
        resident_bytes_ -= kSlotBytes;
    }
}

std::uint64_t ChunkArena::limit_bytes() const {
    const std::lock_guard lock(mutex_);
    return limit_bytes_;
}

std::uint64_t ChunkArena::resident_bytes() const {
    const std::lock_guard lock(mutex_);
    return resident_bytes_;
}

}  // namespace walrus::env
