#include "walrus/broker/remote/remote_reader.h"

#include <algorithm>
#include <utility>

#include "walrus/cluster/metadata/segment_list.h"
#include "walrus/records/batch_copy.h"

namespace walrus::broker {
namespace {

constexpr std::uint64_t kRangeBytes = 8 << 20;
constexpr std::uint64_t kReadAheadBytes = 96 << 20;
constexpr std::size_t kReadAheadExtents = 16;
constexpr std::size_t kStreamsPerPartition = 32;
constexpr std::uint64_t kIdleStreamMs = 10'000;
// A fetch gets the error of a download only this long.  Then it waits for the next attempt, so
// that clients do not repeat it in a tight loop.
constexpr std::uint64_t kFreshErrorMs = 100;

bool has_block_with(const ExtentCache::Entry& entry, Offset offset) {
    return entry.index != nullptr && entry.blocks[entry.index->block_of(offset)].is_loaded();
}

Offset block_base(const ExtentIndex& index, std::size_t block) {
    return block == 0 ? index.base : index.blocks[block - 1].end;
}

// Returns the offset at which a read from `from` must return to the local segments.
Offset remote_read_end(Core& core, cluster::TopicId id, Offset from) {
    const cluster::Topic& topic = *core.topic(id);
    if (topic.is_remote(from)) return topic.first().base;
    const cluster::Segment* const segment = cluster::segment_containing(topic, from);
    const member::LockedNotes main = core.member->lock_notes();
    const cluster::RemoteLog* const log = main.remote_log(id);
    if (log == nullptr || log->find(from) == nullptr) return {};
    if (from < topic.compacted.end) return std::min(topic.compacted.end, log->stable_end());
    if (segment == nullptr) return {};
    const bool is_sealed = segment->state == cluster::SegmentState::kSealed;
    return is_sealed ? std::min(segment->end(), log->stable_end()) : Offset();
}

Error remote_log_changed() {
    return {Errc::kBusy, "cannot read records: they have just been moved or deleted"};
}

}  // namespace

Result<RemoteReader*> RemoteReader::of(Core& core) {
    if (core.options.remote == nullptr)
        return Error{Errc::kIo,
                     "cannot read records: they are in object storage, but this broker was "
                     "started without object_store"};
    if (core.remote_reader == nullptr) core.remote_reader = std::make_shared<RemoteReader>(core);
    return core.remote_reader.get();
}

bool RemoteReader::has_copy(Core& core, cluster::TopicId topic, Offset offset) {
    // Without an object store, the read must fail instead of skipping the records.
    return offset < remote_read_end(core, topic, offset);
}

RemoteReader::RemoteReader(Core& core)
    : core_(core), cache_(core, [this](cluster::TopicId topic) { wake(topic); }) {}

void RemoteReader::close() {
    cache_.close();
    prepared_.clear();
    while (!waiters_.empty()) wake(waiters_.begin()->first);
}

// --- downloading ---

RemoteReader::Stream& RemoteReader::stream_of(const Reading& reading) {
    auto [at, end] = streams_.equal_range(reading.topic);
    Stream* oldest = nullptr;
    for (std::size_t count = 1; at != end; ++at, ++count) {
        Stream& stream = at->second;
        if (stream.from <= reading.from && reading.from <= stream.next) return stream;
        if (oldest == nullptr || stream.used_ms < oldest->used_ms) oldest = &stream;
        if (count == kStreamsPerPartition) return *oldest = {reading.from, reading.from};
    }
    return streams_.emplace(reading.topic, Stream{reading.from, reading.from})->second;
}

ExtentCache::Entry* RemoteReader::load(const Reading& reading, Offset remote_end) {
    schedule_sweep();
    Stream& stream = stream_of(reading);
    stream.used_ms = core_.loop.now_ms();
    if (streams_.size() == 1) cache_.drop_read_blocks();
    const std::uint64_t share_bytes =
        std::min(core_.options.remote_cache_bytes / 2 / streams_.size(), kReadAheadBytes);
    const std::uint64_t window_bytes = std::max<std::uint64_t>(
        1, std::min(std::min(reading.max_bytes, kRangeBytes) + 2 * stream.consumed_bytes,
                    share_bytes));
    std::vector<cluster::Extent> extents;
    {
        const member::LockedNotes main = core_.member->lock_notes();
        const cluster::RemoteLog* const log = main.remote_log(reading.topic);
        const cluster::Extent* const first = log == nullptr ? nullptr : log->find(reading.from);
        if (first == nullptr) return nullptr;
        for (auto at = log->extents.find(first->base.value);
             at != log->extents.end() && at->second.base < remote_end &&
             extents.size() < kReadAheadExtents;
             ++at)
            extents.push_back(at->second);
    }
    std::uint64_t left_bytes = window_bytes;
    auto next = extents.begin();
    for (bool continues = true; continues && next != extents.end(); ++next)
        continues = load_extent(cache_.open(reading.topic, *next), reading.from, remote_end,
                                window_bytes, left_bytes);
    // Without its index, the next extent would stall the read-ahead for a round trip.
    if (next != extents.end() && stream.consumed_bytes >= std::min(kRangeBytes, share_bytes)) {
        ExtentCache::Entry& entry = cache_.open(reading.topic, *next);
        if (entry.index == nullptr && entry.downloads == 0 && !cache_.is_backing_off(entry))
            cache_.load_index(entry, ExtentCache::Need::kAhead);
    }
    return &cache_.open(reading.topic, extents.front());
}

bool RemoteReader::load_extent(ExtentCache::Entry& entry, Offset from, Offset remote_end,
                               std::uint64_t window_bytes, std::uint64_t& left_bytes) {
    using Need = ExtentCache::Need;
    const bool is_first = entry.extent.base <= from;
    if (cache_.is_backing_off(entry)) return false;
    if (entry.index == nullptr) {
        if (entry.downloads == 0 && !cache_.load_index(entry, is_first ? Need::kNow : Need::kAhead))
            return false;
        left_bytes -= std::min<std::uint64_t>(left_bytes, entry.extent.batch_bytes);
        return left_bytes > 0;
    }
    const ExtentIndex& index = *entry.index;
    const Offset limit = std::min(entry.extent.end, remote_end);
    const std::size_t last = index.block_of(Offset{limit.value - 1});
    const std::size_t needed = index.block_of(from);
    for (std::size_t first = needed; first <= last && left_bytes > 0;) {
        const bool is_missing = entry.blocks[first].is_missing();
        const auto continues = [&](std::size_t block) {
            return is_missing && block <= last && entry.blocks[block].is_missing();
        };
        std::size_t end = first + 1;
        std::uint64_t bytes = index.blocks[first].size_bytes;
        for (; continues(end) && bytes < std::min(left_bytes, kRangeBytes); ++end)
            bytes += index.blocks[end].size_bytes;
        if (is_missing && is_first && first == needed) {
            if (!cache_.load_blocks(entry, first, end, Need::kNow)) {
                cache_.load_blocks(entry, first, first + 1, Need::kNow);
                return false;
            }
        } else if (is_missing) {
            // A short range waits until the reader has advanced, which saves requests.
            const bool is_short = continues(end) && bytes < std::min(kRangeBytes, window_bytes / 4);
            if (is_short || !cache_.load_blocks(entry, first, end, Need::kAhead)) return false;
        }
        left_bytes -= std::min(left_bytes, bytes);
        first = end;
    }
    return left_bytes > 0;
}

// --- reading ---

bool RemoteReader::prepare(const Reading& reading, std::function<void()> on_progress) {
    const ExtentCache::Entry* const entry = load(reading, core_.topic(reading.topic)->first().base);
    if (entry == nullptr || has_block_with(*entry, reading.from)) return true;
    if (entry->error && core_.loop.now_ms() < entry->failed_ms + kFreshErrorMs) return true;
    prepared_[reading.topic] = std::move(on_progress);
    return false;
}

void RemoteReader::read(Reading reading, member::ReadCallback done) {
    const Offset remote_end = remote_read_end(core_, reading.topic, reading.from);
    ExtentCache::Entry* const entry =
        reading.from < remote_end ? load(reading, remote_end) : nullptr;
    if (entry == nullptr) return done(remote_log_changed());
    if (has_block_with(*entry, reading.from)) return done(take(*entry, reading, remote_end));
    if (cache_.is_backing_off(*entry)) return done(*entry->error);
    auto retry = [&core = core_, reading, done = std::move(done)] {
        core.is_closed ? done(broker_closed()) : read_batches(core, reading, done);
    };
    waiters_[reading.topic].push_back({std::move(reading.reader), std::move(retry)});
}

Result<Batches> RemoteReader::take(ExtentCache::Entry& entry, const Reading& reading,
                                   Offset remote_end) {
    const Offset limit = std::min(entry.extent.end, remote_end);
    Batches batches;
    std::uint64_t bytes = 0;
    bool has_room = true;
    for (std::size_t block = entry.index->block_of(reading.from);
         has_room && block < entry.blocks.size() && entry.blocks[block].is_loaded(); ++block) {
        const auto owner = std::make_shared<const Payload>(entry.blocks[block].bytes);
        for (std::string_view rest = owner->text(); has_room && !rest.empty();) {
            const auto batch = records::RecordBatchView::parse(as_bytes(rest));
            if (!batch) return Error{Errc::kCorruption, batch.error().message};
            rest.remove_prefix(batch->size_bytes());
            if (batch->last_offset() < client_offset(reading.from)) continue;
            const Offset base{static_cast<std::uint64_t>(batch->base_offset())};
            // A restore can end inside a gap, and assigns the remaining offsets again.
            const bool is_cut_gap =
                batch->record_count() == 0 && batch->last_offset() >= client_offset(limit);
            has_room = base < limit && !is_cut_gap &&
                       (batches.empty() || bytes + batch->size_bytes() <= reading.max_bytes);
            if (!has_room) break;
            bytes += batch->size_bytes();
            batches.push_back({.offset = base,
                               .records = static_cast<std::uint32_t>(batch->offset_count()),
                               .data = Payload(owner, as_text(batch->bytes()))});
        }
        // A block whose end is still to be read keeps its protection from eviction.
        if (has_room || entry.index->blocks[block].end >= limit) cache_.note_read(entry, block);
    }
    if (batches.empty()) {
        // An unclean seal has given up the remaining offsets of the extent.
        const auto count =
            static_cast<std::int32_t>(std::min<std::uint64_t>(limit - reading.from, INT32_MAX));
        batches.push_back({.offset = reading.from,
                           .records = static_cast<std::uint32_t>(count),
                           .data = Payload(records::gap_batch(0, count))});
    }
    const Offset end = batches.back().offset + batches.back().records;
    batches.front().aborted = std::make_shared<const std::vector<records::AbortedRange>>(
        aborted_in(entry, batches.front().offset, end));
    Stream& stream = stream_of(reading);
    stream = {reading.from, end, stream.consumed_bytes + bytes, core_.loop.now_ms()};
    return batches;
}

std::vector<records::AbortedRange> RemoteReader::aborted_in(const ExtentCache::Entry& entry,
                                                            Offset from, Offset to) const {
    std::vector<records::AbortedRange> found;
    const auto add = [&](const std::vector<records::AbortedRange>& ranges) {
        std::copy_if(std::ranges::lower_bound(ranges, from, {}, &records::AbortedRange::marker),
                     ranges.end(), std::back_inserter(found),
                     [&](const records::AbortedRange& range) { return range.first < to; });
    };
    add(entry.index->aborted);
    const member::LockedNotes main = core_.member->lock_notes();
    if (const cluster::RemoteLog* const log = main.remote_log(entry.topic)) add(log->aborted);
    normalize_aborted(found);
    return found;
}

void RemoteReader::find_time(cluster::TopicId topic, Offset from, std::int64_t timestamp_ms,
                             OffsetCallback done) {
    if (core_.is_closed) return done(broker_closed());
    const cluster::Topic* const partition = core_.topic(topic);
    if (partition == nullptr || !partition->is_remote(from)) return done(from);
    const Offset remote_end = partition->first().base;
    const auto is_late = [&](const auto& part) {
        return static_cast<std::int64_t>(part.latest_ms) >= timestamp_ms;
    };
    std::optional<cluster::Extent> extent;
    {
        const member::LockedNotes main = core_.member->lock_notes();
        const cluster::RemoteLog* const log = main.remote_log(topic);
        const cluster::Extent* const first = log == nullptr ? nullptr : log->find(from);
        if (first != nullptr) {
            const auto found =
                std::find_if(log->extents.find(first->base.value), log->extents.end(),
                             [&](const auto& each) { return is_late(each.second); });
            extent = found == log->extents.end() ? cluster::Extent{remote_end} : found->second;
        }
    }
    if (!extent) return done(remote_log_changed());
    if (extent->base >= remote_end) return done(remote_end);
    schedule_sweep();
    ExtentCache::Entry& entry = cache_.open(topic, *extent);
    if (entry.index != nullptr) {
        std::size_t block = entry.index->block_of(from);
        while (block < entry.blocks.size() && !is_late(entry.index->blocks[block])) ++block;
        const Offset found = std::min({block_base(*entry.index, block), extent->end, remote_end});
        if (found == extent->end) return find_time(topic, found, timestamp_ms, std::move(done));
        return done(std::max(from, found));
    }
    if (cache_.is_backing_off(entry)) return done(*entry.error);
    if (entry.downloads == 0) cache_.load_index(entry, ExtentCache::Need::kNow);
    waiters_[topic].push_back({core_.alive, [=, this, done = std::move(done)] {
                                   find_time(topic, from, timestamp_ms, done);
                               }});
}

// --- waiting ---

void RemoteReader::wake(cluster::TopicId topic) {
    if (auto waiting = waiters_.extract(topic))
        for (const Waiter& waiter : waiting.mapped())
            if (!waiter.reader.expired()) waiter.retry();
    if (auto prepared = prepared_.extract(topic)) prepared.mapped()();
}

void RemoteReader::schedule_sweep() {
    constexpr std::uint64_t kSweepMs = 1'000;
    if (std::exchange(is_sweep_scheduled_, true)) return;
    const auto sweep = [this] {
        is_sweep_scheduled_ = false;
        if (core_.is_closed) return;
        std::vector<cluster::TopicId> waiting;
        waiting.reserve(waiters_.size() + prepared_.size());
        for (const auto& [topic, waiters] : waiters_) waiting.push_back(topic);
        for (const auto& [topic, on_progress] : prepared_) waiting.push_back(topic);
        for (const cluster::TopicId topic : waiting) wake(topic);
        std::erase_if(streams_, [&](const auto& each) {
            return core_.loop.now_ms() >= each.second.used_ms + kIdleStreamMs;
        });
        cache_.sweep();
        if (!cache_.empty()) return schedule_sweep();
        core_.options.remote->forget("download");
    };
    core_.later(sweep, kSweepMs);
}

}  // namespace walrus::broker
