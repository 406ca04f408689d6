#include "walrus/broker/partition/time_search.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "walrus/broker/partition/batch_cursor.h"
#include "walrus/records/record_scan.h"

namespace walrus::broker {
namespace {

// A part of a stretch at first; more and more where the index knows nothing.
constexpr std::uint64_t kFirstRead = TimeIndex::kStretchBytes / 8;
constexpr std::uint64_t kMostRead = 4 * kFirstRead;

class TimeSearch : public std::enable_shared_from_this<TimeSearch> {
public:
    TimeSearch(Partition& partition, TimeIndexes indexes, SearchRange range,
               std::int64_t timestamp_ms, TimeCallback done)
        : partition_(partition),
          indexes_(indexes),
          start_(range.from),
          end_(range.end),
          at_(range.from),
          timestamp_ms_(timestamp_ms),
          done_(std::move(done)) {}

    // What lies in memory is read at once: a loop, so that a long log makes no deep stack.
    void go_on() {
        goes_on_ = true;
        if (std::exchange(is_running_, true)) return;
        while (std::exchange(goes_on_, false)) read();
        is_running_ = false;
    }

private:
    void read() {
        const TimeIndex* const fine = indexes_.fine.find(indexes_.partition);
        for (Offset before{UINT64_MAX}; std::exchange(before, at_) != at_;) {
            at_ = indexes_.coarse.skip_older(at_, timestamp_ms_);
            if (fine != nullptr) at_ = fine->skip_older(at_, timestamp_ms_);
        }
        if (at_ >= end_) return done_(TimedOffset{end_, {}});
        const TimeIndex::Stretch* const known = fine == nullptr ? nullptr : fine->find(at_);
        const std::uint64_t bytes =
            known != nullptr ? std::min(known->size_bytes, kFirstRead)
                             : std::exchange(read_bytes_, std::min(2 * read_bytes_, kMostRead));
        partition_.fetch(at_, bytes, [self = shared_from_this()](FetchedBatches batches) {
            self->on_read(std::move(batches));
        });
    }

    void on_read(FetchedBatches batches) {
        const bool was_faster = !batches.status &&
                                batches.status.error().code == Errc::kOutOfRange &&
                                batches.log_start_offset > at_;  // Retention, or an operator.
        if (was_faster) {
            at_ = start_ = batches.log_start_offset;
            return go_on();
        }
        if (!batches.status) return done_(batches.status.error());
        start_ = std::max(start_, batches.log_start_offset);
        const Offset before = at_;
        BatchCursor cursor(std::move(batches));
        for (;;) {
            const auto batch = cursor.next();
            if (!batch) return done_(batch.error());
            if (!*batch) break;
            const Result<std::optional<TimedOffset>> found = look_at(**batch);
            if (!found) return done_(found.error());
            if (*found) return done_(**found);
        }
        // The rest cannot be read any more: the log has lost its end.
        if (at_ == before) return done_(TimedOffset{end_, {}});
        go_on();
    }

    Result<std::optional<TimedOffset>> look_at(const records::RecordBatchView& batch) {
        const Offset end{static_cast<std::uint64_t>(batch.last_offset()) + 1};
        indexes_.fine.add(indexes_.partition,
                          {at_, end, batch.size_bytes(), batch.max_timestamp()});
        indexes_.coarse.add(at_, end, batch.size_bytes(), batch.max_timestamp());
        at_ = std::max(at_, end);
        if (batch.max_timestamp() < timestamp_ms_) return std::optional<TimedOffset>();
        const auto found =
            records::find_record(batch, static_cast<std::int64_t>(start_.value), timestamp_ms_);
        if (!found) return found.error();
        if (!*found) return std::optional<TimedOffset>();
        const Offset offset{static_cast<std::uint64_t>((*found)->offset)};
        if (offset >= end_) return std::optional(TimedOffset{end_, {}});
        return std::optional(TimedOffset{offset, (*found)->timestamp_ms});
    }

    Partition& partition_;
    const TimeIndexes indexes_;
    Offset start_;  // Of the log, as far as is known.
    const Offset end_;
    Offset at_;
    const std::int64_t timestamp_ms_;
    const TimeCallback done_;
    std::uint64_t read_bytes_ = kFirstRead;
    bool goes_on_ = false;
    bool is_running_ = false;
};

}  // namespace

void search_time(Partition& partition, TimeIndexes indexes, SearchRange range,
                 std::int64_t timestamp_ms, TimeCallback done) {
    indexes.coarse.trim(range.from);
    std::make_shared<TimeSearch>(partition, indexes, range, timestamp_ms, std::move(done))->go_on();
}

}  // namespace walrus::broker
