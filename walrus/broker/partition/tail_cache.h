// TailCache: the small batches that were committed last, as they are served.
//
// A consumer that keeps up asks for each batch a moment after it came.  To find that in the log and
// to check and place it costs more than to append it, so partitions that have such a consumer put
// their batches here.  All of them share a queue of pages.  The queue grows towards its limit while
// consumers miss batches that it has dropped, and shrinks again when they read only newer ones.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "walrus/base/ring_queue.h"
#include "walrus/broker/partition/placed_batches.h"
#include "walrus/broker/types.h"

namespace walrus::broker {

// On the loop.
class TailCache {
public:
    static constexpr std::size_t kPageBytes = 256 << 10;
    static constexpr std::size_t kMinPages = 8;  // A lower limit has no effect.
    static constexpr std::size_t kMostBatchBytes = 128 << 10;

    // What a partition has in the cache: batches without a gap between them.
    class Tail {
    public:
        void forget() { last_ = 0; }

    private:
        friend class TailCache;
        std::uint64_t wanted_until_ = 0;  // Pages from this one on do not take its batches.
        std::uint64_t last_ = 0;          // Entry; 0: none.
        Offset begin_ = {};
    };
    struct Range {
        Offset from;
        Offset end;  // A boundary between batches.
    };

    explicit TailCache(std::uint64_t max_bytes = 0)
        : max_pages_(std::max<std::uint64_t>(kMinPages, max_bytes / kPageBytes)) {}

    // Somebody has read up to the end, and will ask for more.
    void follow(Tail& tail) const { tail.wanted_until_ = last_page_ + wanted_pages_ + 1; }
    // Keeps it, if it is small and somebody follows.
    void add(Tail& tail, const StoredBatch& batch, std::uint32_t records);
    // Fills `to` as place_batches() does: whole batches from the one that holds `range.from`, at
    // least one, and else at most `max_bytes`.  Says where they begin; nothing: that is
    // not here.
    std::optional<Offset> read(const Tail& tail, Range range, std::uint64_t max_bytes,
                               FetchedBatches& to);
    std::uint64_t size_bytes() const { return pages_.size() * kPageBytes; }

private:
    // Entries and pages have numbers that count up from 1.
    struct Entry {
        Offset offset;
        Offset end;
        std::uint64_t page = 0;
        Bytes bytes = {};
        std::uint64_t previous = 0;  // Of the same tail; 0: none.
        std::uint64_t next = 0;
    };

    using Page = std::shared_ptr<std::byte[]>;

    void turn_page();
    // Lets the queue grow to `pages`, as far as the limit allows.
    void want_pages(std::uint64_t pages);
    const Page& page(std::uint64_t number) const {
        return pages_[pages_.size() - 1 - (last_page_ - number)];
    }
    bool has(std::uint64_t entry) const { return entry >= first_entry_; }
    const Entry& at(std::uint64_t entry) const { return entries_[entry - first_entry_]; }

    const std::uint64_t max_pages_;
    std::uint64_t wanted_pages_ = kMinPages;
    RingQueue<Page> pages_;
    std::uint64_t last_page_ = 0;
    std::size_t used_ = kPageBytes;  // Of that.
    RingQueue<Entry> entries_;
    std::uint64_t first_entry_ = 1;
};

}  // namespace walrus::broker
