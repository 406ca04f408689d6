#include "walrus/wal/read/chunk_demand.h"

#include <algorithm>
#include <bit>

#include "walrus/env/chunk_arena.h"

namespace walrus::wal {
namespace {

constexpr std::uint64_t kDemandChunkBytes = env::ChunkArena::kSlotBytes;
constexpr std::uint64_t kTopicWeightBytes = kDemandChunkBytes / 32;
constexpr std::uint64_t kCreditPerHotChunk = 2;
// A consumer of 500 partitions passes over about this many chunks before it returns to the first.
constexpr std::uint64_t kMaxCreditChunks = 256;
constexpr std::uint64_t kCreditLastsNs = 10'000'000'000;
constexpr std::size_t kRememberedChunks = 4096;

}  // namespace

ChunkDemand::Demand& ChunkDemand::demand_of(Lsn chunk) {
    if (order_.size() > kRememberedChunks) {
        demands_.erase(order_.front());
        order_.pop_front();
    }
    const auto [entry, is_new] = demands_.try_emplace(chunk);
    if (is_new) order_.push_back(chunk);
    return entry->second;
}

bool ChunkDemand::add(Demand& demand, std::uint32_t topic_id, std::uint64_t length,
                      std::uint64_t now_ns) {
    demand.read_bytes += length;
    demand.topics |= std::uint64_t{1} << (topic_id % 64);
    const auto topics = static_cast<std::uint64_t>(std::popcount(demand.topics));
    if (demand.is_hot || demand.read_bytes + topics * kTopicWeightBytes < kDemandChunkBytes / 2)
        return false;
    demand.is_hot = true;
    if (now_ns >= credit_expires_ns_) credit_chunks_ = 0;
    credit_chunks_ = std::min(credit_chunks_ + kCreditPerHotChunk, kMaxCreditChunks);
    credit_expires_ns_ = now_ns + kCreditLastsNs;
    return true;
}

bool ChunkDemand::note_miss(Lsn chunk, std::uint32_t topic_id, std::uint64_t length,
                            std::uint64_t now_ns) {
    Demand& demand = demand_of(chunk);
    // An evicted chunk must become hot again, or each small read of it would load it whole.  If it
    // was evicted before its readers were done, the cache is too small to try again soon.
    if (demand.was_loaded) demand = {.has_failed = demand.read_bytes < kDemandChunkBytes / 4 * 3};
    if (demand.read_bytes == 0 && predict(chunk, now_ns)) return true;
    Demand& counted = demand_of(chunk);
    add(counted, topic_id, length, now_ns);
    if (counted.has_failed) return counted.read_bytes >= 2 * kDemandChunkBytes;
    return counted.is_hot || counted.is_predicted;
}

bool ChunkDemand::note_hit(Lsn chunk, std::uint32_t topic_id, std::uint64_t length,
                           std::uint64_t now_ns) {
    // Reads of a chunk that was cached when it was written say nothing about readers of the disk.
    const auto found = demands_.find(chunk);
    if (found == demands_.end() || !found->second.was_loaded) return false;
    const bool is_first_read = found->second.read_bytes == 0;
    return add(found->second, topic_id, length, now_ns) || is_first_read;
}

bool ChunkDemand::predict(Lsn chunk, std::uint64_t now_ns) {
    if (credit_chunks_ == 0 || now_ns >= credit_expires_ns_) return false;
    Demand& demand = demand_of(chunk);
    if (demand.was_loaded) demand = {};
    if (demand.has_failed) return false;
    --credit_chunks_;
    demand.is_predicted = true;
    return true;
}

std::uint64_t ChunkDemand::note_load(Lsn chunk) {
    Demand& demand = demand_of(chunk);
    demand.was_loaded = true;
    constexpr std::uint64_t kRecordBytes = kDemandChunkBytes / 8 * 7;  // The rest may be padding.
    return kRecordBytes - std::min(demand.read_bytes, kRecordBytes - 1);
}

void ChunkDemand::note_failed_load(Lsn chunk) {
    Demand& demand = demand_of(chunk);
    if (demand.has_failed) demand.read_bytes = kDemandChunkBytes;
    demand.has_failed = true;
}

}  // namespace walrus::wal
