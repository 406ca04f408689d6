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

bool follows(const Resends::Stamp& stamp, const Resends::Stamp& other) {
    if (stamp.producer != other.producer || stamp.epoch != other.epoch) return false;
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

std::vector<Resends::Awaited>::iterator Resends::find(const Place& place) {
    return std::ranges::find_if(awaited_, [&](const Awaited& awaited) {
        return awaited.partition == place.partition && awaited.topic == place.topic;
    });
}

void Resends::refused(const Place& place, const Stamp& stamp, ErrorCode error,
                      std::uint64_t now_ms) {
    if (!is_sent_again(error)) return;
    const std::scoped_lock lock(mutex_);
    is_empty_ = false;
    auto found = find(place);
    if (found == awaited_.end()) {
        awaited_.push_back({std::string(place.topic), place.partition, stamp});
        found = awaited_.end() - 1;
    }
    found->stamp = stamp;
    found->error = error;
    found->refused_ms = found->last_ms = now_ms;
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
        return follows(stamp, awaited.stamp) &&
               since_ms < (went_elsewhere ? kMostMs : kMostNumberedMs);
    }
    return elapsed_ms(awaited.last_ms, now_ms) < kPauseMs && since_ms < kMostMs;
}

ErrorCode Resends::gap_error(const Place& place, const Stamp& stamp) {
    const std::scoped_lock lock(mutex_);
    const auto overdue = overdue_.extract({std::string(place.topic), place.partition});
    if (overdue && follows(stamp, overdue.mapped().stamp)) return overdue.mapped().error;
    const auto found = find(place);
    if (found != awaited_.end() && follows(stamp, found->stamp)) return found->error;
    return ErrorCode::kOutOfOrderSequenceNumber;
}

ErrorCode Resends::check(const Place& place, const Stamp& stamp, std::uint64_t arrival_ms) {
    const std::scoped_lock lock(mutex_);
    const auto found = find(place);
    if (found == awaited_.end()) return ErrorCode::kNone;
    if (is_early(*found, stamp, arrival_ms)) {
        found->stamp = stamp;
        found->last_ms = std::max(found->last_ms, arrival_ms);
        return found->error;
    }
    if (stamp.producer >= 0 && follows(stamp, found->stamp))
        overdue_[{found->topic, found->partition}] = *found;
    awaited_.erase(found);
    is_empty_ = awaited_.empty();
    return ErrorCode::kNone;
}

}  // namespace walrus::node::kafka
