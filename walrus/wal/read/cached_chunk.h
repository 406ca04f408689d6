// CachedChunk: one chunk of the read cache, with the frames in it that were verified recently.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>

#include "walrus/base/bytes.h"
#include "walrus/base/crc32c.h"
#include "walrus/env/chunk_arena.h"

namespace walrus::wal {

// Thread-safe.  Consumers that read the same records at about the same time share one verification.
// A verification expires, because a bit can flip in memory that is cached for days.
class CachedChunk : public MutableBytes {
public:
    static constexpr std::uint64_t kVerifiedForNs = 10'000'000'000;

    explicit CachedChunk(std::byte* slot) : MutableBytes(slot, env::ChunkArena::kSlotBytes) {}

    // Returns the chunk that is the owner of cached FetchedBytes.
    static const CachedChunk& of(const void* owner) {
        return static_cast<const CachedChunk&>(*static_cast<const MutableBytes*>(owner));
    }

    // Returns true if the body of a frame in this chunk has the checksum `crc`.
    bool verify(Bytes body, std::uint32_t crc) const {
        if (body.size() < kCellBytes) return crc32c(body) == crc;
        const auto cell = static_cast<std::uint64_t>(body.data() - data()) / kCellBytes;
        std::atomic<std::uint64_t>& word = verified_[cell / 64];
        const std::uint64_t bit = std::uint64_t{1} << cell % 64;
        if ((word & bit) != 0) return true;
        if (crc32c(body) != crc) return false;
        word |= bit;
        return true;
    }

    // Forgets all verifications if the oldest may have expired.  The cache calls it under its lock.
    void expire(std::uint64_t now_ns) {
        if (now_ns < expires_ns_) return;
        expires_ns_ = now_ns + kVerifiedForNs;
        for (std::atomic<std::uint64_t>& word : verified_) word = 0;
    }

private:
    // A body is known by the cell in which it begins.  No two bodies of at least this size begin in
    // the same cell.
    static constexpr std::uint64_t kCellBytes = 1024;

    mutable std::array<std::atomic<std::uint64_t>, env::ChunkArena::kSlotBytes / kCellBytes / 64>
        verified_ = {};
    std::uint64_t expires_ns_ = 0;
};

}  // namespace walrus::wal
