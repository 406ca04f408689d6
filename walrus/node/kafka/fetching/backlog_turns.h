// BacklogTurns: decides which partitions a consumer that is far behind reads next, and how much.
//
// Partitions are interleaved in the WAL.  A consumer that drains them one after the other passes
// over the same part of the WAL again and again.  So the partitions take short turns, and those
// with the oldest records go first.  The WAL is then read once from front to back, and consumers
// that are close to each other share these reads through the read cache.
#pragma once

#include <cstdint>
#include <deque>

#include "walrus/node/kafka/fetching/fetch_session.h"

namespace walrus::node::kafka {

// Each connection has one.
class BacklogTurns {
public:
    // Starts a response whose partitions share about `bytes`.  With 0, they take no turns.
    void begin(std::uint64_t bytes) { shared_bytes_ = bytes; }
    // Moves the partitions of the next round to the front, and returns their number.
    std::size_t choose(std::deque<FetchEntry*>& unread);
    // Returns the limit for one read of that round.
    std::uint64_t turn_bytes() const { return turn_bytes_; }
    // Notes that a partition has been read, up to a batch with this timestamp.
    void note_turn(FetchEntry& entry, std::int64_t timestamp_ms) {
        entry.last_turn = ++turns_;
        entry.timestamp_ms = timestamp_ms;
    }

private:
    std::uint64_t shared_bytes_ = 0;
    std::uint64_t turn_bytes_ = UINT64_MAX;
    std::uint64_t turns_ = 0;
};

}  // namespace walrus::node::kafka
