// RemoteReader: reads the offsets that only object storage has (cluster::Topic::is_remote), and
// those whose replicas are unreachable or lost.
//
// Each sequential reader of a partition is a stream.  Its read-ahead grows with what it has
// consumed, so a short read downloads little, and a long one keeps many ranges in flight.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "walrus/broker/partition/reader.h"
#include "walrus/broker/remote/extent_cache.h"

namespace walrus::broker {

// Each event loop that owns partitions has one.  `core` must outlive it.
class RemoteReader {
public:
    // Returns the loop's reader, or an error if the broker has no object store.
    static Result<RemoteReader*> of(Core& core);

    // Returns true if the bucket has a stable copy of an offset that should be on the brokers.
    static bool has_copy(Core& core, cluster::TopicId topic, Offset offset);

    explicit RemoteReader(Core& core);

    // Like read_batches().  kIo: the store does not respond.  kCorruption: an object is missing or
    // corrupt.
    void read(Reading reading, member::ReadCallback done);
    // Returns true if read() would complete at once.  Otherwise it starts the download, and calls
    // the partition's most recent `on_progress` when a download ends.
    bool prepare(const Reading& reading, std::function<void()> on_progress);
    // Finds the first block from `from` on that may have a record at or after `timestamp_ms`, and
    // reports its first offset.  Reports the first local offset if there is no such block.
    void find_time(cluster::TopicId topic, Offset from, std::int64_t timestamp_ms,
                   OffsetCallback done);
    // Fails the waiting reads.  The broker must be closed already.
    void close();

private:
    struct Stream {
        Offset from = {};  // The last read started here, and ended at `next`.
        Offset next = {};
        std::uint64_t consumed_bytes = 0;
        std::uint64_t used_ms = 0;
    };
    struct Waiter {
        std::weak_ptr<const void> reader;
        std::function<void()> retry;
    };

    Stream& stream_of(const Reading& reading);
    // Starts the downloads for the read and its read-ahead.  Returns the extent with the first
    // offset, or null if the metadata has changed.
    ExtentCache::Entry* load(const Reading& reading, Offset remote_end);
    // Starts downloads in one extent, and subtracts what they cover from `left_bytes`.  Returns
    // false if the read-ahead ends here.
    bool load_extent(ExtentCache::Entry& entry, Offset from, Offset remote_end,
                     std::uint64_t window_bytes, std::uint64_t& left_bytes);
    // Returns the cached batches from the reading's offset on.
    Result<Batches> take(ExtentCache::Entry& entry, const Reading& reading, Offset remote_end);
    std::vector<records::AbortedRange> aborted_in(const ExtentCache::Entry& entry, Offset from,
                                                  Offset to) const;
    void wake(cluster::TopicId topic);
    // Retries the reads that wait for memory, and frees what is idle, once a second.
    void schedule_sweep();

    Core& core_;
    ExtentCache cache_;
    std::multimap<cluster::TopicId, Stream> streams_;
    std::map<cluster::TopicId, std::vector<Waiter>> waiters_;
    std::map<cluster::TopicId, std::function<void()>> prepared_;
    bool is_sweep_scheduled_ = false;
};

}  // namespace walrus::broker
