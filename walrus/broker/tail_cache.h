// TailCache: the small batches that were committed last, as they are served.
//
// A consumer that keeps up asks for each batch a moment after it came.  To find that in the log and
// to check and place it costs more than to append it, so partitions that have such a consumer put
// their batches here.  All of them share one page; when it is full, the next begins empty.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "walrus/broker/placed_batches.h"
#include "walrus/broker/types.h"

namespace walrus::broker {

// On the loop.
class TailCache {
public:
    static constexpr std::size_t kPageBytes = 256 << 10;
    static constexpr std::size_t kMostBatchBytes = 8 << 10;

    // What a partition has in the cache: batches without a gap between them.
    class Tail {
    public:
        void forget() { page_ = 0; }

    private:
        friend class TailCache;
        std::uint64_t page_ = 0;          // Its number; 0: none.
        std::uint64_t wanted_until_ = 0;  // The last page that takes its batches.
        std::uint32_t last_ = 0;          // Entry.
        Offset begin_ = {};
    };
    struct Range {
        Offset from;
        Offset end;  // A boundary between batches.
    };

    // Somebody has read up to the end, and will ask for more.
    void follow(Tail& tail) const { tail.wanted_until_ = number_ + 1; }
    // Keeps it, if it is small and somebody follows.
    void add(Tail& tail, const StoredBatch& batch, std::uint32_t records);
    // Fills `to` as place_batches() does: whole batches from the one that holds `range.from`, at
    // least one, and else at most `max_bytes`.  Says where they begin; nothing: that is not here.
    std::optional<Offset> read(const Tail& tail, Range range, std::uint64_t max_bytes,
                               FetchedBatches& to) const;

private:
    struct Entry {
        Offset offset;
        Offset end;
        std::uint32_t at = 0;  // In the page.
        std::uint32_t size = 0;
        std::uint32_t previous = 0;  // Entries of the same tail.
        std::uint32_t next = 0;
    };

    std::uint64_t number_ = 1;           // Of the page.
    std::shared_ptr<std::byte[]> page_;  // Replies keep it; null until it is needed.
    std::size_t used_ = 0;
    std::vector<Entry> entries_;
};

}  // namespace walrus::broker
