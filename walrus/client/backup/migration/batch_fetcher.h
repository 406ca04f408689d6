// BatchFetcher: reads the committed records of many partitions, with one request per leader.
#pragma once

#include <functional>

#include "walrus/client/backup/fetch_pacer.h"
#include "walrus/client/backup/partitions.h"
#include "walrus/records/record_batch.h"

namespace walrus::client::backup {

// Used by one thread at a time.  `nodes` must outlive it.
class BatchFetcher {
public:
    // Receives a partition's batches in order and without gaps.  Offsets without a committed record
    // come as empty batches.  It must not use `nodes`.
    using OnBatch = std::function<Status(const Place&, const records::RecordBatchView&)>;
    // Is called before the batches of a range from which compaction has removed records.
    using OnCompacted = std::function<Status(const Place&)>;

    struct Round {
        Offsets starts = {};  // The new start offset of each position that retention has passed.
        bool is_idle = true;  // No broker returned anything, and none was enforcing a quota.
    };

    explicit BatchFetcher(KafkaNodes& nodes, std::uint64_t bytes_per_s = 0)
        : nodes_(nodes), pacer_(bytes_per_s) {}

    // Fetches once from each of `positions`, without waiting for new records.
    // kNotFound: a partition no longer exists, or it ends before its position.
    Result<Round> fetch(const Offsets& positions, const OnBatch& on_batch,
                        const OnCompacted& on_compacted = {});

    KafkaNodes& nodes() const { return nodes_; }

private:
    KafkaNodes& nodes_;
    FetchPacer pacer_;
    std::size_t rounds_ = 0;
};

}  // namespace walrus::client::backup
