#include "walrus/node/kafka/producing/resends.h"

#include <algorithm>
#include <utility>

#include "walrus/records/record_batch.h"

namespace walrus::node::kafka {
namespace {

// Who does not number his batches is told apart by his pause: clients wait 100 ms and more before
// they send again, and until then send nothing else to the partition.  What comes sooner was on
// its way already.
constexpr std::uint64_t kPauseMs = 50;
// A client that makes no pause is believed after this.
constexpr std::uint64_t kMostMs = 1'000;
// Who numbers them and never sends the missing one is left to the partition's own check.
constexpr std::uint64_t kMostNumberedMs = 30'000;

constexpr std::uint32_t kSequenceMask = 0x7fff'ffff;  // Sequences wrap around to 0.

// The loops read their clocks at different moments, so `now_ms` can be the earlier time.
std::uint64_t elapsed_ms(std::uint64_t from_ms, std::uint64_t now_ms) {
    return now_ms - std::min(from_ms, now_ms);
}

bool have_same_producer(const Resends::Stamp& stamp, const Resends::Stamp& other) {
    return stamp.producer == other.producer && stamp.epoch == other.epoch;
}

bool follows(const Resends::Stamp& stamp, const Resends::Stamp& other) {
    if (stamp.producer < 0 || !have_same_producer(stamp, other)) return false;
    const std::uint32_t ahead =
        (static_cast<std::uint32_t>(stamp.sequence) - static_cast<std::uint32_t>(other.sequence)) &
        kSequenceMask;
    return ahead > 0 && ahead <= kSequenceMask / 2;
}

}  // namespace

Resends::Stamp Resends::stamp_of(Bytes batch) {
    const auto view = records::RecordBatchView::parse(batch);
    if (!view) return {};
    return {view->producer_id(), view->producer_epoch(), view->base_sequence(),
            view->is_transactional()};
}

Resends::AwaitedMap::iterator Resends::find(const Place& place) {
    return awaited_.find(std::tuple(place.partition, place.topic));
}

void Resends::erase(AwaitedMap::iterator entry) {
    awaited_.erase(entry);
    is_empty_ = awaited_.empty();
}

void Resends::refused(const Place& place, const Stamp& stamp, ErrorCode error,
                      std::uint64_t now_ms) {
    if (!is_sent_again(error)) return;
    const std::scoped_lock lock(mutex_);
    is_empty_ = false;
    Awaited& awaited = awaited_[{place.partition, std::string(place.topic)}];
    if (!have_same_producer(stamp, awaited.first)) awaited.first = awaited.last = stamp;
    if (follows(awaited.first, stamp)) awaited.first = stamp;
    if (follows(stamp, awaited.last)) awaited.last = stamp;
    awaited.error = error;
    awaited.refused_ms = awaited.last_ms = now_ms;
}

void Resends::stored(const Place& place, const Stamp& stamp) {
    const std::scoped_lock lock(mutex_);
    const auto found = find(place);
    if (found != awaited_.end() && follows(stamp, found->second.last)) erase(found);
}

bool Resends::has_retried_for_long(std::uint64_t now_ms) {
    constexpr std::uint64_t kSeriesMs = 5'000;
    const std::scoped_lock lock(mutex_);
    const std::uint64_t previous_ms = std::exchange(last_rejected_ms_, now_ms);
    if (previous_ms == 0 || elapsed_ms(previous_ms, now_ms) >= kSeriesMs)
        first_rejected_ms_ = now_ms;
    if (elapsed_ms(first_rejected_ms_, now_ms) < kSeriesMs) return false;
    first_rejected_ms_ = now_ms;
    return true;
}

bool Resends::is_early(const Awaited& awaited, const Stamp& stamp, std::uint64_t now_ms) {
    const std::uint64_t since_ms = elapsed_ms(awaited.refused_ms, now_ms);
    if (stamp.producer >= 0) {
        // Who was sent to another leader has given it the missing one, and may come back.
        const bool went_elsewhere = awaited.error == ErrorCode::kNotLeaderOrFollower;
        return follows(stamp, awaited.last) &&
               since_ms < (went_elsewhere ? kMostMs : kMostNumberedMs);
    }
    return elapsed_ms(awaited.last_ms, now_ms) < kPauseMs && since_ms < kMostMs;
}

ErrorCode Resends::gap_error(const Place& place, const Stamp& stamp) {
    const std::scoped_lock lock(mutex_);
    const auto found = find(place);
    if (found != awaited_.end() && follows(stamp, found->second.first)) return found->second.error;
    return ErrorCode::kOutOfOrderSequenceNumber;
}

ErrorCode Resends::check(const Place& place, const Stamp& stamp, std::uint64_t arrival_ms) {
    const std::scoped_lock lock(mutex_);
    const auto found = find(place);
    if (found == awaited_.end()) return ErrorCode::kNone;
    Awaited& awaited = found->second;
    if (is_early(awaited, stamp, arrival_ms)) {
        awaited.last = stamp;
        awaited.last_ms = std::max(awaited.last_ms, arrival_ms);
        return awaited.error;
    }
    // A late successor goes to its partition, whose result decides between stored() and
    // gap_error().
    if (!follows(stamp, awaited.last)) erase(found);
    return ErrorCode::kNone;
}

}  // namespace walrus::node::kafka
