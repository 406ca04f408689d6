#include "walrus/broker/tail_cache.h"

#include <cstring>

#include "walrus/records/record_batch.h"

namespace walrus::broker {

void TailCache::add(Tail& tail, const StoredBatch& batch, std::uint32_t records) {
    const std::size_t size = batch.data.size();
    if (tail.wanted_until_ < number_ || size > kMostBatchBytes) return;
    if (used_ + size > kPageBytes) {
        ++number_;
        page_.reset();
        used_ = 0;
        entries_.clear();
    }
    if (page_ == nullptr) page_ = std::make_shared_for_overwrite<std::byte[]>(kPageBytes);
    std::byte* const at = page_.get() + used_;
    std::memcpy(at, batch.data.data(), size);
    records::place_batch({at, size}, static_cast<std::int64_t>(batch.offset.value),
                         batch.leader_epoch);

    const auto index = static_cast<std::uint32_t>(entries_.size());
    if (tail.page_ == number_ && entries_[tail.last_].end == batch.offset) {
        entries_[tail.last_].next = index;
    } else {
        tail.page_ = number_;
        tail.begin_ = batch.offset;
    }
    entries_.push_back({.offset = batch.offset,
                        .end = batch.offset + records,
                        .at = static_cast<std::uint32_t>(used_),
                        .size = static_cast<std::uint32_t>(size),
                        .previous = tail.last_});
    tail.last_ = index;
    used_ += size;
}

std::optional<Offset> TailCache::read(const Tail& tail, Range range, std::uint64_t max_bytes,
                                      FetchedBatches& to) const {
    if (tail.page_ != number_ || range.from < tail.begin_) return {};
    const Entry* const last = &entries_[tail.last_];
    const Entry* entry = last;
    while (entry->offset > range.from) entry = &entries_[entry->previous];
    if (entry->end <= range.from || entry->end > range.end) return {};

    const Offset first = entry->offset;
    for (;;) {
        const std::byte* const at = page_.get() + entry->at;
        if (!to.pieces.empty() && to.pieces.back().data() + to.pieces.back().size() == at)
            to.pieces.back() = {to.pieces.back().data(), at + entry->size};
        else
            to.pieces.emplace_back(at, entry->size);
        to.size_bytes += entry->size;
        to.end = entry->end;
        if (entry == last) break;
        entry = &entries_[entry->next];
        if (entry->end > range.end || to.size_bytes + entry->size > max_bytes) break;
    }
    to.owner = page_;
    return first;
}

}  // namespace walrus::broker
