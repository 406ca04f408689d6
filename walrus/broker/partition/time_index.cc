#include "walrus/broker/partition/time_index.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "walrus/base/tight_growth.h"

namespace walrus::broker {
namespace {

constexpr std::size_t kEncodedStretch = 4 * sizeof(std::uint64_t);

std::uint64_t index_memory_bytes(const TimeIndex& index) {
    constexpr std::size_t kMapNodeBytes = 64;
    return kMapNodeBytes + sizeof index + index.stretches().capacity() * sizeof(TimeIndex::Stretch);
}

}  // namespace

bool TimeIndex::may_join(const Stretch& first, const Stretch& second) const {
    return first.to == second.from && first.size_bytes + second.size_bytes <= stretch_bytes_ &&
           (first.latest_ms > resolution_.future_ms) == (second.latest_ms > resolution_.future_ms);
}

bool TimeIndex::is_within_span(const Stretch& stretch, std::int64_t latest_ms) {
    if (std::exchange(growing_from_, stretch.from) != stretch.from)
        growing_since_ms_ = stretch.latest_ms;
    return latest_ms <= stretch.latest_ms ||
           static_cast<std::uint64_t>(latest_ms) - static_cast<std::uint64_t>(growing_since_ms_) <=
               resolution_.span_ms;
}

void TimeIndex::join(Stretch& first, const Stretch& second) {
    first.to = second.to;
    first.size_bytes += second.size_bytes;
    first.latest_ms = std::max(first.latest_ms, second.latest_ms);
}

void TimeIndex::add(Offset from, Offset to, std::uint64_t size_bytes, std::int64_t latest_ms) {
    Place next = stretches_.end();
    if (!stretches_.empty() && from < stretches_.back().to)
        next = std::ranges::upper_bound(stretches_, from, {}, &Stretch::from);
    if (next != stretches_.begin()) from = std::max(from, std::prev(next)->to);
    if (next != stretches_.end()) to = std::min(to, next->from);
    if (from >= to) return;
    const Stretch added{from, to, size_bytes, latest_ms};
    if (next != stretches_.begin() && may_join(*std::prev(next), added) &&
        is_within_span(*std::prev(next), latest_ms)) {
        join(*std::prev(next), added);
        return;
    }
    const auto position = next - stretches_.begin();
    reserve_tightly(stretches_, 1);
    stretches_.insert(stretches_.begin() + position, added);
    if (stretches_.size() > kMaxStretches) coarsen();
}

void TimeIndex::coarsen() {
    const std::size_t enough = stretches_.size() / 4 * 3;
    for (int doubled = 0; doubled < 8 && stretches_.size() > enough; ++doubled) {
        stretch_bytes_ *= 2;
        auto last = stretches_.begin();
        for (auto each = std::next(last); each != stretches_.end(); ++each) {
            if (may_join(*last, *each))
                join(*last, *each);
            else
                *++last = *each;
        }
        stretches_.erase(std::next(last), stretches_.end());
    }
    // Torn into pieces by what is not known between them: the older half can be read again.
    if (stretches_.size() > enough)
        stretches_.erase(stretches_.begin(), stretches_.end() - std::ssize(stretches_) / 2);
    stretches_.shrink_to_fit();
}

void TimeIndex::trim(Offset start) {
    const auto kept = std::ranges::upper_bound(stretches_, start, {}, &Stretch::to);
    stretches_.erase(stretches_.begin(), kept);
}

Offset TimeIndex::skip_older(Offset from, std::int64_t timestamp_ms) const {
    auto at = std::ranges::upper_bound(stretches_, from, {}, &Stretch::to);
    for (; at != stretches_.end() && at->from <= from && at->latest_ms < timestamp_ms; ++at)
        from = at->to;
    return from;
}

const TimeIndex::Stretch* TimeIndex::find(Offset offset) const {
    const auto at = std::ranges::upper_bound(stretches_, offset, {}, &Stretch::to);
    return at != stretches_.end() && at->from <= offset ? &*at : nullptr;
}

std::string TimeIndex::encode() const {
    std::string bytes(sizeof(std::uint64_t) + stretches_.size() * kEncodedStretch, '\0');
    auto* at = reinterpret_cast<std::byte*>(bytes.data());
    const auto put = [&](std::uint64_t value) {
        store_le(at, value);
        at += sizeof value;
    };
    put(stretch_bytes_);
    for (const Stretch& each : stretches_) {
        put(each.from.value);
        put(each.to.value);
        put(each.size_bytes);
        put(static_cast<std::uint64_t>(each.latest_ms));
    }
    return bytes;
}

Result<TimeIndex> TimeIndex::decode(Bytes bytes) {
    const Error fault{Errc::kCorruption, "time index: impossible entry"};
    const auto take = [&] {
        const auto value = load_le<std::uint64_t>(bytes.data());
        bytes = bytes.subspan(sizeof value);
        return value;
    };
    if (bytes.size() % kEncodedStretch != sizeof(std::uint64_t) ||
        bytes.size() / kEncodedStretch > kMaxStretches)
        return fault;
    TimeIndex index;
    index.stretch_bytes_ = std::max(take(), kStretchBytes);
    Offset end;
    while (!bytes.empty()) {
        Stretch each;
        each.from = Offset{take()};
        each.to = Offset{take()};
        each.size_bytes = take();
        each.latest_ms = static_cast<std::int64_t>(take());
        if (each.from < end || each.to <= each.from) return fault;
        end = each.to;
        index.stretches_.push_back(each);
    }
    return index;
}

void FineTimeIndexes::add(std::uint64_t partition, const TimeIndex::Stretch& stretch) {
    const auto [entry, is_new] = indexes_.try_emplace(partition, kStretchBytes);
    TimeIndex& index = entry->second;
    if (!is_new) memory_bytes_ -= index_memory_bytes(index);
    index.add(stretch.from, stretch.to, stretch.size_bytes, stretch.latest_ms);
    memory_bytes_ += index_memory_bytes(index);
    if (index.stretch_bytes() >= TimeIndex::kStretchBytes) erase(partition);
    while (memory_bytes_ > limit_bytes_) shrink_next();
}

void FineTimeIndexes::shrink_next() {
    auto entry = indexes_.upper_bound(last_shrunk_);
    if (entry == indexes_.end()) entry = indexes_.begin();
    last_shrunk_ = entry->first;
    TimeIndex& index = entry->second;
    memory_bytes_ -= index_memory_bytes(index);
    index.coarsen();
    memory_bytes_ += index_memory_bytes(index);
    if (index.size() == 0 || index.stretch_bytes() >= TimeIndex::kStretchBytes) erase(last_shrunk_);
}

void FineTimeIndexes::trim(std::uint64_t partition, Offset start) {
    if (const auto entry = indexes_.find(partition); entry != indexes_.end())
        entry->second.trim(start);
}

void FineTimeIndexes::erase(std::uint64_t partition) {
    if (const auto entry = indexes_.extract(partition))
        memory_bytes_ -= index_memory_bytes(entry.mapped());
}

const TimeIndex* FineTimeIndexes::find(std::uint64_t partition) const {
    const auto entry = indexes_.find(partition);
    return entry == indexes_.end() ? nullptr : &entry->second;
}

}  // namespace walrus::broker
