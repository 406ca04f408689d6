// SharedCursor: the one cursor of a topic that all readers of single records move, group "" of the
// offset store.
//
// A record is handed to one reader and never again: that it was read is durable before it is
// answered.  Those that come while a commit is under way share the next one.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/broker/broker.h"
#include "walrus/broker/partition/batch_cursor.h"
#include "walrus/broker/text/record_service.h"
#include "walrus/net/loop.h"
#include "walrus/records/record_reader.h"

namespace walrus::broker {

// Reads the committed records of a partition one after the other.  What was fetched is kept until
// it is read, so that going through a large batch unpacks it once.
class RecordWalker {
public:
    struct Walked {
        Bytes value = {};  // Until the next call.  Null values are empty.
        // Why there is none.  It says which records cannot be read, ever, and are passed over.
        Status status = {};
    };

    // Where read() goes on without another fetch, if it can.
    bool is_at(const PartitionView* partition, Offset offset) const {
        return partition_ == partition && next_ == offset && reader_.has_value();
    }
    Offset next() const { return next_; }  // One past what was read last.
    // The bytes to walk, beginning with the batch that holds `from`.
    Status start(const PartitionView* partition, Offset from, FetchedBatches fetched);
    // Unpacks about `bytes` at most.  False: read() has more to unpack.
    bool prepare(std::size_t bytes) { return !reader_ || reader_->prepare(bytes); }
    // The next record; nothing: all were read.  An error is one of what was fetched: nothing is
    // passed over, and the walker has to be started anew.
    Result<std::optional<Walked>> read();
    void forget();

private:
    Status open_next_batch();
    Result<std::optional<Walked>> pass_batch(const Error& error);

    const PartitionView* partition_ = nullptr;
    Offset next_;
    BatchCursor batches_;
    std::vector<records::AbortedRange> aborted_;
    std::optional<records::RecordBatchView> batch_;  // Of reader_.
    std::optional<records::RecordReader> reader_;
};

// Used on the loop.  The store and everything else outlive it; it outlives its callbacks.
class SharedCursor {
public:
    SharedCursor(std::string topic, PartitionView& partition, OffsetStore& offsets, net::Loop& loop)
        : topic_(std::move(topic)),
          partition_(partition.kept()),
          index_(partition.info().index),
          offsets_(offsets),
          loop_(loop) {}

    // The next record, or nothing when there is none at present.
    void get(RecordCallback done);

    const std::string& topic() const { return topic_; }
    const PartitionView& partition() const { return *partition_; }
    bool is_busy() const { return is_busy_; }

private:
    // A reader that waits for the commit of what he has.
    struct Served {
        RecordCallback done;
        std::string value;
        Status status;  // Why there is no value.
    };

    void serve();
    // The cursor is this process's; goes on from where it stands.
    void go_on();
    void fetch(Offset from);
    void on_fetched(Offset from, FetchedBatches fetched);
    // Unpacks the record at `from` and gives it, and those that follow, to those who wait.
    // `otherwise` runs when there is none at hand.
    void hand_out(Offset from, void (SharedCursor::*otherwise)(Offset));
    void commit(Offset next);
    void on_committed(const Status& status);
    void miss(Offset from);
    void confirm_end(Offset from);
    void fail(const Error& error);
    void answer_first(std::size_t count, const Result<std::optional<std::string>>& answer);

    const std::string topic_;
    const std::shared_ptr<PartitionView> partition_;
    const std::int32_t index_;  // Of the partition.
    OffsetStore& offsets_;
    net::Loop& loop_;
    RecordWalker walker_;
    // No record that counts lies in [first, second).
    std::pair<Offset, Offset> passed_;
    Offset fetched_end_;  // Of the last fetch.
    std::deque<RecordCallback> waiting_;
    std::vector<Served> served_;
    bool is_busy_ = false;     // A fetch or a commit is under way.
    bool is_serving_ = false;  // serve() is on the stack.
};

// The cursors of all topics.  Store and loop outlive it.
class SharedCursors {
public:
    SharedCursors(OffsetStore& offsets, net::Loop& loop) : offsets_(offsets), loop_(loop) {}

    // The cursor of a topic; of this turn of the loop.
    SharedCursor& of(std::string_view topic, PartitionView& partition);

private:
    // So many topics keep what they have unpacked between two reads, besides those in use.
    static constexpr std::size_t kWarmCursors = 16;
    using Cursors = std::map<std::string, std::unique_ptr<SharedCursor>, std::less<>>;

    void drop(Cursors::iterator cursor);

    OffsetStore& offsets_;
    net::Loop& loop_;
    Cursors cursors_;
    std::vector<SharedCursor*> by_use_;  // All of them; the one used last is the last.
};

}  // namespace walrus::broker
