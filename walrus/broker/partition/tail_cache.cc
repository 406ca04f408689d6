#include "walrus/broker/partition/tail_cache.h"

#include <algorithm>
#include <cstring>
#include <utility>
#include <vector>

#include "walrus/records/record_batch.h"

namespace walrus::broker {

void TailCache::want_pages(std::uint64_t pages) {
    wanted_pages_ = std::clamp(pages, wanted_pages_, max_pages_);
}

void TailCache::turn_page() {
    constexpr std::uint64_t kTurnsPerShrink = 4;
    if (++last_page_ % kTurnsPerShrink == 0 && wanted_pages_ > kMinPages) --wanted_pages_;
    // The old page goes first, so that the allocator can return the same memory.
    while (pages_.size() >= wanted_pages_) pages_.pop_front();
    pages_.push_back(std::make_shared_for_overwrite<std::byte[]>(kPageBytes));
    used_ = 0;
    for (; !entries_.empty() && entries_.front().page + pages_.size() <= last_page_; ++first_entry_)
        entries_.pop_front();
}

void TailCache::add(Tail& tail, const StoredBatch& batch, std::uint32_t records) {
    const std::size_t size = batch.data.size();
    if (tail.wanted_until_ <= last_page_ || size > kMostBatchBytes) return;
    if (used_ + size > kPageBytes) turn_page();
    const MutableBytes copy(page(last_page_).get() + used_, size);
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
                                      FetchedBatches& to) {
    if (range.from < tail.begin_) return {};
    std::uint64_t number = tail.last_;
    std::size_t count = 1;
    for (; has(number) && at(number).offset > range.from; ++count) number = at(number).previous;
    if (!has(number)) {
        if (number != 0) want_pages(2 * pages_.size());
        return {};
    }
    const Entry& first = at(number);
    if (first.end <= range.from || first.end > range.end) return {};

    want_pages(2 * (last_page_ - first.page));

    // A read within one page, which is the usual one, allocates no owner.
    std::vector<Page> later_pages;
    const Entry* last = &first;
    to.pieces.reserve(std::min(count, kMinPages));
    for (const Entry* entry = &first;;) {
        if (last->page != entry->page) later_pages.push_back(page(entry->page));
        const Bytes bytes = entry->bytes;
        if (!to.pieces.empty() && std::to_address(to.pieces.back().end()) == bytes.data())
            to.pieces.back() = {to.pieces.back().data(), to.pieces.back().size() + bytes.size()};
        else
            to.pieces.push_back(bytes);
        to.size_bytes += bytes.size();
        to.end = entry->end;
        last = entry;
        if (entry->next == 0) break;
        entry = &at(entry->next);
        const bool fits = to.size_bytes + entry->bytes.size() <= max_bytes;
        if (!fits || entry->end > range.end) break;
    }
    to.owner = page(first.page);
    if (!later_pages.empty()) {
        later_pages.push_back(page(first.page));
        to.owner = std::make_shared<const std::vector<Page>>(std::move(later_pages));
    }
    to.pages = {this, first.page * kPageBytes, (last->page + 1) * kPageBytes};
    to.last_timestamp_ms = records::RecordBatchView::parse(last->bytes)->max_timestamp();
    return first.offset;
}

}  // namespace walrus::broker
