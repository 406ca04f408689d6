// ChunkDemand: decides which chunks of a log are worth reading whole into the read cache.
//
// A chunk is hot once readers have needed half of it.  Each topic that is read adds a little,
// because a consumer of many partitions will probably come for the others too.  Until then, readers
// fetch only their own frames, and loading the chunk reads those frames a second time.
//
// To avoid that cost, each hot chunk earns credit for loading two other chunks before they are hot.
// So a backlog that is read completely is soon read ahead and only once, and a wrong prediction
// wastes a bounded amount.
#pragma once

#include <cstdint>
#include <deque>
#include <map>

#include "walrus/base/strong.h"

namespace walrus::wal {

// A chunk is named by its first LSN.  The caller provides the locking.
class ChunkDemand {
public:
    // Counts a read that the cache could not serve.  Returns true if the chunk should be loaded.
    bool note_miss(Lsn chunk, std::uint32_t topic_id, std::uint64_t length, std::uint64_t now_ns);
    // Counts a read from the cache.  Returns true if the following chunks should be read ahead.
    bool note_hit(Lsn chunk, std::uint32_t topic_id, std::uint64_t length, std::uint64_t now_ns);
    // Returns true if the chunk should be read ahead, and spends credit on it.
    bool predict(Lsn chunk, std::uint64_t now_ns);
    // Notes that the chunk is now cached.  Returns how many of its bytes readers should still need.
    std::uint64_t note_load(Lsn chunk);
    // Notes that the cache had no space.  The chunk is loaded only if it is read repeatedly.
    void note_failed_load(Lsn chunk);

private:
    struct Demand {
        std::uint64_t read_bytes = 0;
        std::uint64_t topics = 0;  // One bit for each topic id, modulo 64.
        bool is_hot = false;
        bool is_predicted = false;
        bool was_loaded = false;
        bool has_failed = false;
    };

    Demand& demand_of(Lsn chunk);
    // Adds a read to the demand.  Returns true if the read has made the chunk hot.
    bool add(Demand& demand, std::uint32_t topic_id, std::uint64_t length, std::uint64_t now_ns);

    std::map<Lsn, Demand> demands_;
    std::deque<Lsn> order_;  // The keys of demands_, oldest first.
    std::uint64_t credit_chunks_ = 0;
    std::uint64_t credit_expires_ns_ = 0;
};

}  // namespace walrus::wal
