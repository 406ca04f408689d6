#include "walrus/broker/partition/expiry_search.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "walrus/broker/partition/batch_cursor.h"

namespace walrus::broker {
namespace {

constexpr std::uint64_t kExpiryReadBytes = 1 << 20;
// A search passes this many bytes of batches from the future.  A longer run of such batches is
// deleted with its segment, retention.ms after the rollover.
constexpr std::uint64_t kMaxFutureBytes = 16 << 20;

// Some clients leave the maximum out.
std::int64_t latest_of(const records::RecordBatchView& batch) {
    if (batch.has_append_time()) return batch.max_timestamp();
    return std::max(batch.base_timestamp(), batch.max_timestamp());
}

class ExpirySearch : public std::enable_shared_from_this<ExpirySearch> {
public:
    ExpirySearch(Partition& partition, TimeIndex& index, SearchRange range, ExpiryTimes times,
                 OffsetCallback done)
        : partition_(partition),
          index_(index),
          range_(range),
          times_(times),
          done_(std::move(done)) {}

    // Continues the search.  It is a loop, because reads from memory complete within the call.
    void resume() {
        should_resume_ = true;
        if (std::exchange(is_running_, true)) return;
        while (std::exchange(should_resume_, false)) search();
        is_running_ = false;
    }

private:
    void search() {
        while (next_ < range_.end) {
            const TimeIndex::Stretch* const known = index_.find(next_);
            if (known == nullptr) return read();
            if (!pass(*known)) break;
        }
        finish();
    }

    void read() {
        partition_.fetch(next_, std::exchange(read_bytes_, kExpiryReadBytes),
                         [self = shared_from_this()](FetchedBatches batches) {
                             self->on_read(std::move(batches)) ? self->resume() : self->finish();
                         });
    }

    // Returns true if the search continues after these batches.
    bool on_read(FetchedBatches batches) {
        if (!batches.status || batches.pieces.empty()) return false;
        BatchCursor cursor(std::move(batches));
        for (;;) {
            const auto batch = cursor.next();
            if (!batch || !*batch) return batch.has_value();
            const Offset end{static_cast<std::uint64_t>((*batch)->last_offset()) + 1};
            const TimeIndex::Stretch read{next_, end, (*batch)->size_bytes(), latest_of(**batch)};
            index_.add(read.from, read.to, read.size_bytes, read.latest_ms);
            if (!pass(read)) return false;
        }
    }

    // Moves past a stretch.  Returns false if the stretch holds back all later records.
    bool pass(const TimeIndex::Stretch& stretch) {
        next_ = std::min(stretch.to, range_.end);
        const bool follows_future = stretch.latest_ms < 0 && future_bytes_ > 0;
        if (stretch.latest_ms > times_.now_ms + kMaxPlausibleLeadMs || follows_future) {
            future_bytes_ += stretch.size_bytes;
            return future_bytes_ <= kMaxFutureBytes;
        }
        if (stretch.latest_ms >= times_.expired_before_ms) return false;
        is_dated_ = is_dated_ || stretch.latest_ms >= 0;
        future_bytes_ = 0;
        expired_end_ = next_;
        return true;
    }

    void finish() { done_(is_dated_ ? expired_end_ : range_.from); }

    Partition& partition_;
    TimeIndex& index_;
    const SearchRange range_;
    const ExpiryTimes times_;
    const OffsetCallback done_;
    Offset expired_end_ = range_.from;
    Offset next_ = range_.from;       // It passes expired_end_ only across batches from the future.
    std::uint64_t future_bytes_ = 0;  // The size of the batches between these two offsets.
    std::uint64_t read_bytes_ = 1;    // The first batch is usually young, and ends the search.
    bool is_dated_ = false;           // Some expired batch has a timestamp.
    bool should_resume_ = false;
    bool is_running_ = false;
};

}  // namespace

void search_expired(Partition& partition, TimeIndex& index, SearchRange range, ExpiryTimes times,
                    OffsetCallback done) {
    index.trim(range.from);
    std::make_shared<ExpirySearch>(partition, index, range, times, std::move(done))->resume();
}

}  // namespace walrus::broker
