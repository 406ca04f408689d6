#include "walrus/broker/partition/tail_cache.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "walrus/records/record_batch.h"

namespace walrus::broker {

void TailCache::turn_page() {
    Pages pages = pages_ == nullptr ? Pages{} : *std::exchange(pages_, nullptr);
    std::shared_ptr<std::byte[]>& page = pages[++last_page_ % kPages];
    page.reset();  // The allocator can now return the same memory.
    page = std::make_shared_for_overwrite<std::byte[]>(kPageBytes);
    pages_ = std::make_shared<const Pages>(std::move(pages));
    used_ = 0;
    for (; !entries_.empty() && entries_.front().page + kPages <= last_page_; ++first_entry_)
        entries_.pop_front();
}

void TailCache::add(Tail& tail, const StoredBatch& batch, std::uint32_t records) {
    const std::size_t size = batch.data.size();
    if (tail.wanted_until_ <= last_page_ || size > kMostBatchBytes) return;
    if (used_ + size > kPageBytes) turn_page();
    const MutableBytes copy((*pages_)[last_page_ % kPages].get() + used_, size);
    used_ += size;
    std::memcpy(copy.data(), batch.data.data(), size);
    records::place_batch(copy, static_cast<std::int64_t>(batch.offset.value), batch.leader_epoch);

    const std::uint64_t number = first_entry_ + entries_.size();
    if (has(tail.last_) && at(tail.last_).end == batch.offset) {
        entries_[tail.last_ - first_entry_].next = number;
    } else {
        tail.last_ = 0;
        tail.begin_ = batch.offset;
    }
    entries_.push_back({batch.offset, batch.offset + records, last_page_, copy, tail.last_});
    tail.last_ = number;
}

std::optional<Offset> TailCache::read(const Tail& tail, Range range, std::uint64_t max_bytes,
                                      FetchedBatches& to) const {
    if (range.from < tail.begin_) return {};
    std::uint64_t number = tail.last_;
    std::size_t count = 1;
    for (; has(number) && at(number).offset > range.from; ++count) number = at(number).previous;
    if (!has(number)) return {};
    const Entry& first = at(number);
    if (first.end <= range.from || first.end > range.end) return {};

    to.pieces.reserve(std::min(count, kPages));
    for (const Entry* entry = &first;;) {
        const Bytes bytes = entry->bytes;
        if (!to.pieces.empty() && std::to_address(to.pieces.back().end()) == bytes.data())
            to.pieces.back() = {to.pieces.back().data(), to.pieces.back().size() + bytes.size()};
        else
            to.pieces.push_back(bytes);
        to.size_bytes += bytes.size();
        to.end = entry->end;
        if (entry->next == 0) break;
        entry = &at(entry->next);
        const bool fits = to.size_bytes + entry->bytes.size() <= max_bytes;
        if (!fits || entry->end > range.end) break;
    }
    to.owner = pages_;
    to.owner_bytes = std::min<std::uint64_t>(last_page_, kPages) * kPageBytes;
    return first.offset;
}

}  // namespace walrus::broker
