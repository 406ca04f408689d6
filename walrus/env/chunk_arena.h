// ChunkArena: the memory of a cache, as equal slots in one range of addresses.
#pragma once

#include <cstdint>
#include <deque>
#include <mutex>
#include <vector>

#include "walrus/base/bytes.h"
#include "walrus/base/clock.h"

namespace walrus::env {

// Thread-safe.  A slot is resident from its first use until trim() returns it to the kernel.
class ChunkArena {
public:
    // The size of a huge page, so that a slot costs one page fault.
    static constexpr std::uint64_t kSlotBytes = 2 << 20;

    // Reserves addresses for `max_bytes`.  If the kernel refuses them, the arena has no slots.
    ChunkArena(std::uint64_t max_bytes, Clock& clock);
    ~ChunkArena();
    ChunkArena(const ChunkArena&) = delete;
    ChunkArena& operator=(const ChunkArena&) = delete;

    // Returns a free resident slot, or null.
    std::byte* reuse();
    // Makes one more slot resident and returns it.  Returns null at the limit.  Unless the slot
    // `is_urgent`, it also returns null when growing has recently used its share of the time.
    std::byte* grow(bool is_urgent);
    void release(std::byte* slot);

    void set_limit_bytes(std::uint64_t bytes);
    // Returns free slots to the kernel if they exceed the limit or have been free for a minute.
    void trim();

    Bytes addresses() const { return slots_; }
    std::uint64_t limit_bytes() const;
    std::uint64_t resident_bytes() const;

private:
    struct FreeSlot {
        std::byte* data = nullptr;
        std::uint64_t since_ns = 0;
    };

    Clock& clock_;
    MutableBytes mapping_;
    MutableBytes slots_;  // The aligned part of mapping_.

    mutable std::mutex mutex_;
    std::deque<FreeSlot> free_;        // The most recently released slot is last.
    std::vector<std::byte*> trimmed_;  // Slots below next_unused_ that are not resident.
    std::byte* next_unused_ = nullptr;
    std::uint64_t limit_bytes_ = 0;
    std::uint64_t resident_bytes_ = 0;
    std::uint64_t next_growth_ns_ = 0;
};

}  // namespace walrus::env
