// Batch: what is appended atomically to a segment, and the hash that chains batches.
#pragma once

#include <cstdint>

#include "walrus/base/payload.h"
#include "walrus/base/strong.h"

namespace walrus::records {

using ProducerId = std::uint64_t;  // 0: the batch has no producer.
// Hash over batches up to a position, in order (chain_hash.h).
using ChainHash = Strong<struct ChainHashTag>;

// Names a batch for ever: the producer, its incarnation, and the number of the first record.
//
// Kafka's epochs and sequences are signed, so their top bits are free to say what a batch means to
// a transaction: copies learn that without a look into it.
struct ProducerStamp {
    static constexpr std::uint16_t kTransactional = 0x8000;     // Beside the epoch.
    static constexpr std::uint32_t kAbortMarker = 0xFFFF'FFFE;  // In the place of a sequence.
    static constexpr std::uint32_t kCommitMarker = 0xFFFF'FFFF;

    ProducerId id = 0;  // 0: not idempotent, and the other two mean nothing.
    std::uint16_t epoch = 0;
    std::uint32_t first_sequence = 0;  // Below 2^31, where it wraps around.

    std::uint16_t bare_epoch() const { return epoch % kTransactional; }
    bool is_transactional() const { return epoch >= kTransactional; }
    // It ends a transaction.
    bool is_marker() const { return is_transactional() && first_sequence >= kAbortMarker; }

    bool operator==(const ProducerStamp&) const = default;
};

struct Batch {
    std::uint32_t records = 0;  // The offsets that it takes, at least 1.
    ProducerStamp producer = {};
    // Only in the first batch of a segment: the producers' state before it (producer_table.h), so
    // that a segment explains itself when its predecessors are gone.
    Payload preamble = {};
    Payload data = {};
    // The chain takes the size and the CRC-32C of the data, which are known where it comes from;
    // or, in segments of earlier versions, each of its bytes.
    bool is_summed = true;
    // The producer starts each transaction at sequence 0 (KIP-890).  Only the leader's admission
    // reads this; it is neither stored nor sent.
    bool restarts_sequence = false;

    bool operator==(const Batch&) const = default;
};

// What a batch costs in windows and limits: its bytes and a flat charge for the rest.
inline std::uint64_t cost_bytes(const Batch& batch) {
    return batch.data.size() + batch.preamble.size() + 64;
}

// The hash before the first batch of a segment of a topic.
ChainHash chain_start(std::uint64_t topic, std::uint64_t segment);
// Of every boundary of a segment that was stored without hashes, by a server that ran alone: nobody
// else ever wrote it, so there is no other version of it that a hash could tell from this one.
inline constexpr ChainHash kUnchained{};
// The hash after one more batch.  It covers everything in the batch and everything before it.
ChainHash chain_after(ChainHash before, const Batch& batch);

// A boundary between batches.
struct Mark {
    std::uint64_t length = 0;  // Records before it.
    std::uint64_t bytes = 0;   // Of their data.
    ChainHash chain = {};

    bool operator==(const Mark&) const = default;
};
Mark mark_after(const Mark& before, const Batch& batch);

// A segment that was sealed at `end` was stored without hashes.
bool is_unchained(const Mark& end);
// Who ends at `mark` has all of the segment that was sealed at `end`.  How many bytes an unchained
// one has is known about.
bool is_whole(const Mark& mark, const Mark& end);

}  // namespace walrus::records
