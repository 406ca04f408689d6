// Fetching, watching and searching of a ClusterPartition.
#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "walrus/base/defect.h"
#include "walrus/broker/partition/partition.h"
#include "walrus/broker/partition/placed_batches.h"
#include "walrus/broker/partition/reader.h"
#include "walrus/broker/partition/time_search.h"

namespace walrus::broker {
namespace {

// How often, and for how long, a confirmation of the end offset is retried during a rollover.
constexpr std::uint64_t kConfirmRetryMs = 5;
constexpr std::uint64_t kConfirmTimeoutMs = 2'000;

}  // namespace

// --- fetching ---

Status ClusterPartition::fetchable(Offset from, Offset end) const {
    const Offset start = topic()->log_start_offset();
    if (from >= start && from <= end) return {};
    return Error{Errc::kOutOfRange,
                 fmt::format("offset {} is out of range for partition {}-{}: the log start offset "
                             "is {} and the high watermark is {}",
                             from.value, place_.name, place_.index, start.value, end.value)};
}

void ClusterPartition::answer_fetch(Result<Batches> batches, const FetchCallback& done,
                                    AbortSearch::Aborted aborted) {
    FetchedBatches fetched;
    fetched.aborted = std::move(aborted);
    Offset first;
    if (!batches) {
        fetched.status = std::move(batches).error();
    } else if (!batches->empty()) {
        first = batches->front().offset;
        fetched.is_compacted = is_compacted(batches->front());
        const auto owner = std::make_shared<const Batches>(*std::move(batches));
        std::vector<StoredBatch> stored;
        stored.reserve(owner->size());
        const cluster::Topic* read = topic();
        for (const member::ReadBatch& batch : *owner) {
            if (defect_on(Defect::kStaleRead) && batch.offset >= high_watermark(*read)) break;
            const cluster::Segment* segment =
                read == nullptr ? nullptr : read->segment(batch.segment);
            const auto epoch = segment == nullptr
                                   ? kNoClientEpoch
                                   : static_cast<std::int32_t>(segment->leader_epoch);
            stored.push_back({batch.offset, epoch, as_bytes(batch.data.text())});
        }
        fetched.status = place_batches(stored, owner, fetched);
    }
    finish_fetch(std::move(fetched), first, done);
}

bool ClusterPartition::answer_from_tail(Offset from, Offset end, std::uint64_t max_bytes,
                                        const FetchCallback& done) {
    if (defect_on(Defect::kSilentFlip)) return false;
    FetchedBatches fetched;
    const std::optional<Offset> first = core_.tails.read(tail_, {from, end}, max_bytes, fetched);
    if (first) finish_fetch(std::move(fetched), *first, done);
    return first.has_value();
}

void ClusterPartition::finish_fetch(FetchedBatches&& fetched, Offset first,
                                    const FetchCallback& done) {
    if (const cluster::Topic* found = topic()) {
        fetched.log_start_offset = found->log_start_offset();
        fetched.high_watermark = high_watermark(*found);
        const auto* known =
            core_.leads(*found) ? ledger() : core_.member->replica_transactions(found->id);
        if (known != nullptr)
            fetched.last_stable_offset =
                std::max(fetched.log_start_offset, known->stable_end(fetched.high_watermark));
    }
    const bool is_at_end = fetched.size_bytes == 0 || fetched.end == fetched.high_watermark;
    if (fetched.status && is_at_end) core_.tails.follow(tail_);
    if (core_.traces() && fetched.size_bytes > 0)
        core_.member->trace().read(place_.topic, first, fetched.end);
    ++core_.counters.fetches;
    core_.counters.fetched_bytes += fetched.size_bytes;
    done(std::move(fetched));
}

void ClusterPartition::fetch_for(std::weak_ptr<const void> reader, Offset from,
                                 std::uint64_t max_bytes, FetchCallback done) {
    if (const Status status = usable(); !status) return answer_fetch(status.error(), done);
    const Offset end = high_watermark(*topic());
    if (from > end) return fetch_past_end(std::move(reader), from, std::move(done));
    if (const Status status = fetchable(from, end); !status)
        return answer_fetch(status.error(), done);
    if (from == end) return answer_fetch(Batches{}, done);
    if (answer_from_tail(from, end, max_bytes, done)) return;
    read_for_consumer(core_, {place_.topic, from, max_bytes, reader},
                      [self = kept(), reader, done = std::move(done)](Result<Batches> batches) {
                          if (!reader.expired()) self->answer_fetch(std::move(batches), done);
                      });
}

// Who was replaced and does not know it yet knows an old end, and a client that is told that its
// offset does not exist goes somewhere else and leaves records out.  So it is told by an end that
// the ack quorum has confirmed, or not at all.
void ClusterPartition::fetch_past_end(std::weak_ptr<const void> reader, Offset from,
                                      FetchCallback done) {
    confirm_end(core_.loop.now_ms() + kConfirmTimeoutMs,
                [this, reader = std::move(reader), from,
                 done = std::move(done)](const Result<Offset>& confirmed) {
                    if (reader.expired()) return;
                    if (!confirmed) return answer_fetch(confirmed.error(), done);
                    const Offset end = std::max(*confirmed, high_watermark(*topic()));
                    if (const Status status = fetchable(from, end); !status)
                        return answer_fetch(status.error(), done);
                    answer_fetch(Batches{}, done);
                });
}

// A leader confirms nothing between two segments, although it usually leads the next one too.
void ClusterPartition::confirm_end(std::uint64_t deadline_ms, OffsetCallback done) {
    if (const Status status = usable(); !status) return done(status.error());
    core_.member->confirm_read(
        place_.topic,
        [this, self = kept(), deadline_ms, done = std::move(done)](const cluster::ReadDone& read) {
            if (const Status status = usable(); !status) return done(status.error());
            if (read.confirmed && ledger() != nullptr) return done(read.end);
            if (core_.loop.now_ms() >= deadline_ms) return done(not_leader(place_.name));
            core_.later([self, deadline_ms, done] { self->confirm_end(deadline_ms, done); },
                        kConfirmRetryMs);
        });
}

// Records may be durable on the others before they are on this node's own disk; who is told an end
// wants to read up to it, so that is waited for.
void ClusterPartition::end_offset(OffsetCallback done) {
    confirm_end(core_.loop.now_ms() + kConfirmTimeoutMs,
                [this, done = std::move(done)](const Result<Offset>& confirmed) {
                    if (!confirmed) return done(confirmed);
                    if (defect_on(Defect::kStaleRead)) return done(high_watermark(*topic()));
                    if (high_watermark(*topic()) >= *confirmed) return done(confirmed);
                    watch(Offset{confirmed->value - 1}, [this, end = *confirmed, done] {
                        const Status now = usable();
                        now ? done(end) : done(now.error());
                    });
                });
}

void ClusterPartition::offset_at(std::int64_t timestamp_ms, TimeCallback done) {
    if (const Status status = usable(); !status) return done(status.error());
    // What others appended while they led: what is in no copy here is read by the search.
    if (!std::exchange(knows_copies_, true)) {
        for (const member::TimedStretch& each : core_.member->times(place_.topic))
            times_.add(each.from, each.to, each.size_bytes, each.latest_ms);
    }
    search_time(*this, times_, {topic()->log_start_offset(), high_watermark(*topic())},
                timestamp_ms, std::move(done));
}

// --- watching ---

WatchId ClusterPartition::watch(Offset offset, std::function<void()> readable) {
    if (!usable() || high_watermark(*topic()) > offset) {
        readable();
        return 0;
    }
    watches_.push_back({++last_watch_, offset, std::move(readable)});
    return last_watch_;
}

WatchId ClusterPartition::watch_changes(Offset offset, std::function<void()> changed) {
    const cluster::Topic* const found = topic();
    if (found == nullptr || high_watermark(*found) > offset) {
        changed();
        return 0;
    }
    watches_.push_back({++last_watch_, offset, std::move(changed), true});
    return last_watch_;
}

void ClusterPartition::unwatch(WatchId watch) {
    if (watch == 0) return;
    const auto same = [&](const Watch& each) { return each.id == watch; };
    if (std::erase_if(watches_, same) == 0) std::erase_if(due_, same);
}

// Once for all that comes in this turn, and behind the answers to it.
void ClusterPartition::notify_later() {
    if (std::exchange(notify_is_due_, true)) return;
    core_.loop.post([weak = weak_from_this()] {
        const auto self = std::static_pointer_cast<ClusterPartition>(weak.lock());
        if (self == nullptr) return;
        self->notify_is_due_ = false;
        self->notify();
    });
}

// A callback may watch, unwatch and append.
void ClusterPartition::notify(bool has_changed) {
    if (watches_.empty() && due_.empty()) return;
    const cluster::Topic* const found = topic();
    const bool leads = found != nullptr && core_.leads(*found);
    const Offset end = found != nullptr ? high_watermark(*found) : Offset{};
    const auto still_waits = [&](const Watch& each) {
        return each.offset >= end &&
               (each.ends_at_change ? found != nullptr && !has_changed : leads);
    };
    const auto first = std::partition(watches_.begin(), watches_.end(), still_waits);
    due_.insert(due_.end(), std::make_move_iterator(first),
                std::make_move_iterator(watches_.end()));
    watches_.erase(first, watches_.end());
    if (notifying_) return;  // The caller below goes on with them.
    notifying_ = true;
    while (!due_.empty()) {
        const std::function<void()> readable = std::move(due_.front().readable);
        due_.pop_front();
        readable();
    }
    notifying_ = false;
}

}  // namespace walrus::broker
