// FetchMemory: the share of the memory budget that one Fetch response holds.
//
// Memory is reserved before each read, and adjusted to what the read keeps alive.  A response that
// has records never waits for more memory, but is sent smaller.  Responses also shrink as the
// budget fills, so only the first few slow consumers hold a large one.
//
// Consumers at the end of their partitions have memory of their own.  A connection proves to be one
// by reaching the end with few records.  If there is no memory for catching up, an unproven
// connection may probe: it reads with the tail's memory, and keeps only such a small result.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "walrus/broker/types.h"
#include "walrus/net/memory_budget.h"

namespace walrus::node::kafka {

// What the earlier responses of a connection say about its consumer.
struct FetchHistory {
    // The consumer counts as being at the tail for this many more responses that do not reach it.
    std::uint8_t tail_responses_left = 0;
    bool has_failed_probe = false;
};

// Returns how much more memory than their size the batches of one read keep alive.
std::uint64_t surplus_bytes(const broker::FetchedBatches& batches, Bytes read_cache);
// Moves the batches into memory of exactly their size.
void copy_out_of_buffers(broker::FetchedBatches& batches);

// Used on the event loop, for one response after the other.
class FetchMemory {
public:
    // What a fetch can read without plentiful memory.  A read still returns a larger batch whole.
    static constexpr std::uint64_t kReadBytes = 1 << 20;

    // `on_granted` is called as by a MemoryClaim when wait_for_read() is worth another try.
    // Records within the addresses `read_cache` keep alive only memory that is already counted.
    FetchMemory(const std::shared_ptr<net::MemoryBudget>& budget, std::function<void()> on_granted,
                Bytes read_cache = {});

    // Starts a response.  `history` must stay valid until finish() or cancel().
    void begin(FetchHistory& history);

    // Reserves `bytes` for a read, unless the response is large enough or would have to wait.
    bool try_reserve_read(std::uint64_t bytes);
    // Reserves `bytes` for a read of an empty response.  Returns false if the fetch has to wait.
    bool wait_for_read(std::uint64_t bytes);
    // Enlarges the reservation towards `wanted_bytes` if memory is plentiful.  Returns how many
    // bytes may be read, which is at least 1.
    std::uint64_t widen_read(std::uint64_t wanted_bytes);
    // Returns the size to which the response may grow, given what other responses hold.
    std::uint64_t growth_limit_bytes() const;
    bool is_empty() const { return record_bytes_ == 0; }
    // Returns false if the result of a read is too large for a probe and must be discarded.
    bool admit(std::uint64_t size_bytes, bool reaches_end);
    // Counts batches that join the response, and counts a cached page only once.  Batches that
    // keep much more than their size alive are copied if memory is scarce or there are many.
    void hold(broker::FetchedBatches& batches);
    // Releases the reservation of a read.
    void end_read() { reading_.resize(0); }

    // Notes that a partition has records that the response will not contain.
    void note_lag() { has_lag_ = true; }
    bool has_lag() const { return has_lag_; }
    // Notes that all partitions have been read, and leaves the queue.
    void end_round();
    // Returns true if the response holds memory for which other consumers are waiting.
    bool blocks_others() const { return !is_empty() && budget_.has_waiters(held_.kind()); }

    // Ends the response, and returns the owner that keeps its memory counted until it is sent.  The
    // owner is null if the response has no records.
    std::shared_ptr<const void> finish(std::uint64_t response_bytes);
    // Releases all memory and leaves the queue.
    void cancel();

private:
    void hold_cached(broker::FetchedBatches& batches);
    // Copies and counts the batches if keeping `pinned_bytes` alive for them is too costly.
    bool copy_if_wasteful(broker::FetchedBatches& batches, std::uint64_t pinned_bytes,
                          bool has_many_buffers);

    const std::shared_ptr<net::MemoryBudget> shared_budget_;
    const net::MemoryBudget& budget_;
    const Bytes read_cache_;
    net::MemoryClaim claim_;
    net::MemoryLease reading_;
    net::MemoryLease held_;    // Its kind is that of the response.
    std::size_t buffers_ = 0;  // The number of read buffers that the response keeps alive.
    std::vector<broker::CachedPages> cached_;  // The counted pages of each shard's cache.
    FetchHistory* history_ = nullptr;
    std::uint64_t record_bytes_ = 0;
    bool is_probing_ = false;
    bool has_lag_ = false;
};

}  // namespace walrus::node::kafka
