#include "walrus/broker/partition/time_search.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "walrus/broker/partition/partition.h"
#include "walrus/broker/partition/reader.h"
#include "walrus/records/batch_layout.h"
#include "walrus/records/record_scan.h"

namespace walrus::broker {
namespace {

// A part of a stretch at first; more and more where the index knows nothing.
constexpr std::uint64_t kFirstRead = TimeIndex::kStretchBytes / 8;
constexpr std::uint64_t kMostRead = 4 * kFirstRead;

// Reads the stored batches in place.  A fetch would copy each batch to give it its offset.
class TimeSearch : public std::enable_shared_from_this<TimeSearch> {
public:
    TimeSearch(Core& core, ClusterPartition& partition, TimeIndexes indexes, SearchRange range,
               std::int64_t timestamp_ms, TimeCallback done)
        : core_(core),
          partition_(partition.kept()),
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
        const PartitionPlace& place = partition_->place();
        const cluster::Topic* const metadata = core_.topic(place.topic);
        if (const Status status = core_.leadership(metadata, place.name); !status)
            return done_(status.error());
        at_ = std::max(at_, metadata->log_start_offset());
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
        read_for_consumer(core_, {place.topic, at_, bytes, partition_},
                          [self = shared_from_this()](const Result<Batches>& batches) {
                              self->on_read(batches);
                          });
    }

    void on_read(const Result<Batches>& batches) {
        // Retention or an operator may have deleted records meanwhile.
        if (const cluster::Topic* const metadata = core_.topic(partition_->place().topic))
            start_ = std::max(start_, metadata->log_start_offset());
        if (!batches) {
            const bool is_deleted = batches.error().code == Errc::kOutOfRange && start_ > at_;
            return is_deleted ? go_on() : done_(batches.error());
        }
        ++core_.counters.fetches;
        for (const member::ReadBatch& batch : *batches)
            core_.counters.fetched_bytes += batch.data.size();
        const Offset before = at_;
        for (const member::ReadBatch& batch : *batches) {
            const Result<std::optional<TimedOffset>> found = look_at(batch);
            if (!found) return done_(found.error());
            if (*found) return done_(**found);
        }
        // The rest cannot be read any more: the log has lost its end.
        if (at_ == before) return done_(TimedOffset{end_, {}});
        go_on();
    }

    Result<std::optional<TimedOffset>> look_at(const member::ReadBatch& stored) {
        const auto parsed = records::RecordBatchView::parse_only(as_bytes(stored.data.text()));
        if (!parsed) return parsed.error();
        const records::RecordBatchView& batch = *parsed;
        const Offset end = stored.offset + static_cast<std::uint64_t>(batch.offset_count());
        indexes_.fine.add(indexes_.partition,
                          {at_, end, batch.size_bytes(), batch.max_timestamp()});
        indexes_.coarse.add(at_, end, batch.size_bytes(), batch.max_timestamp());
        at_ = std::max(at_, end);
        if (batch.max_timestamp() < timestamp_ms_) return std::optional<TimedOffset>();
        // A stored batch still has the base offset that its producer sent, which can be any number.
        const auto deleted =
            static_cast<std::int64_t>(std::max(start_, stored.offset) - stored.offset);
        const auto found = records::find_record(
            batch, records::batch_layout::wrapping_add(batch.base_offset(), deleted),
            timestamp_ms_);
        if (!found) return found.error();
        if (!*found) return std::optional<TimedOffset>();
        const Offset offset =
            stored.offset + static_cast<std::uint64_t>(records::batch_layout::wrapping_subtract(
                                (*found)->offset, batch.base_offset()));
        if (offset >= end_) return std::optional(TimedOffset{end_, {}});
        return std::optional(TimedOffset{offset, (*found)->timestamp_ms});
    }

    Core& core_;
    const std::shared_ptr<ClusterPartition> partition_;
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

void search_time(Core& core, ClusterPartition& partition, TimeIndexes indexes, SearchRange range,
                 std::int64_t timestamp_ms, TimeCallback done) {
    indexes.coarse.trim(range.from);
    std::make_shared<TimeSearch>(core, partition, indexes, range, timestamp_ms, std::move(done))
        ->go_on();
}

}  // namespace walrus::broker
