// Reads the records of one partition into a backup.
#pragma once

#include <cstdint>
#include <functional>

#include "walrus/base/result.h"
#include "walrus/client/backup/fetch_pacer.h"
#include "walrus/client/backup/observer.h"
#include "walrus/client/backup/partitions.h"
#include "walrus/client/backup/records_file.h"
#include "walrus/client/kafka_nodes.h"
#include "walrus/protocol/kafka/fetch_messages.h"

namespace walrus::client::backup {

struct Copied {
    std::uint64_t records = 0;
    std::uint64_t bytes = 0;
    std::uint64_t compacted_ranges = 0;  // Responses from which compaction had removed records.
};

// Whether `known`, which has records, is of the partition that is at `place` today.
//
// Every batch carries times and a CRC: the last one is at its place and the same, or the topic was
// deleted and made anew.  What is deleted from the partition's head cannot be asked for; then the
// answer is yes, and nothing of `known` is used.
Result<bool> is_same(KafkaNodes& nodes, const Place& place, const Partition& known,
                     const Partition& now);

enum class BatchOrigin : std::uint8_t {
    kCopy,     // A restore or a migration stored the batch at the offset that it had in the source.
    kUnknown,  // The batch has no producer id, as after compaction.
    kClient,
};
// Returns the origin of the batch that contains `offset`.  kOutOfRange: there is no such batch.
Result<BatchOrigin> origin_of_batch(KafkaNodes& nodes, const Place& place, std::int64_t offset);

// One thread at a time.
class RecordCopier {
public:
    RecordCopier(KafkaNodes& nodes, RecordsWriter& writer, std::uint64_t bytes_per_s,
                 const Observer& observer)
        : nodes_(nodes), writer_(writer), observer_(observer), pacer_(bytes_per_s) {}

    // Adds to `partition` what it lacks up to its end_offset, which becomes the end of the last
    // batch.  When its head is deleted meanwhile its start_offset moves, and what was read is left
    // out.  kNotFound: the topic was deleted.  kFenced: ... and made anew.
    // kCorruption: the server gives records that make no sense.
    Status copy(const Place& place, Partition& partition);

    const Copied& copied() const { return copied_; }
    // Returns to earlier counts, after the caller has discarded what was copied since.
    void reset_counts(const Copied& earlier) { copied_ = earlier; }

private:
    enum class Isolation : std::uint8_t { kUncommitted, kCommitted };
    // Moves `next` behind what it has used.
    using Use = std::function<Status(std::int64_t& next, protocol::kafka::FetchPartitionResponse&)>;

    Status copy_open(const Place& place, Partition& partition, std::int64_t end);
    // From behind its pieces to its end.
    Status read(const Place& place, Partition& partition, Isolation isolation, const Use& use);
    Status take(const Place& place, Partition& partition, std::int64_t& next,
                const protocol::kafka::FetchPartitionResponse& fetched);
    Status skip_deleted(const Place& place, Partition& partition, std::int64_t& next);

    KafkaNodes& nodes_;
    RecordsWriter& writer_;
    const Observer& observer_;
    FetchPacer pacer_;
    Copied copied_;
};

}  // namespace walrus::client::backup
