// BatchFetcher: reads the committed records of many partitions, with one request per leader.
#pragma once

#include <functional>
#include <map>

#include "walrus/client/backup/partitions.h"
#include "walrus/protocol/kafka/fetch_messages.h"
#include "walrus/records/record_batch.h"

namespace walrus::client::backup {

using Offsets = std::map<Place, std::int64_t>;

// Used by one thread at a time.  `nodes` must outlive it.
class BatchFetcher {
public:
    // Receives a partition's batches in order and without gaps.  Offsets without a committed record
    // come as empty batches.  It must not use `nodes`.
    using OnBatch = std::function<Status(const Place&, const records::RecordBatchView&)>;

    explicit BatchFetcher(KafkaNodes& nodes) : nodes_(nodes) {}

    // Fetches once from each of `positions`, without waiting for new records.  For a position that
    // retention has passed, it returns the partition's new start offset instead of batches.
    // kFenced: a position is after the end of its partition.
    Result<Offsets> fetch(const Offsets& positions, const OnBatch& on_batch);

private:
    // Sends one request, and adds the partitions whose position is out of range to `out_of_range`.
    static Status fetch_from(KafkaLink& link, const std::vector<Place>& places,
                             const Offsets& positions, const OnBatch& on_batch,
                             std::vector<Place>& out_of_range);

    KafkaNodes& nodes_;
    std::size_t round_ = 0;
};

}  // namespace walrus::client::backup
