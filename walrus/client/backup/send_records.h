// Gives partitions that were made for it the records of a backup, each at its offset.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "walrus/base/result.h"
#include "walrus/client/backup/manifest.h"
#include "walrus/client/backup/observer.h"
#include "walrus/client/backup/record_sender.h"
#include "walrus/client/backup/store.h"
#include "walrus/client/kafka_nodes.h"

namespace walrus::client::backup {

// Used by one thread at a time.
class RecordRestorer {
public:
    // `mark`: of the backup.  Whoever restores it again is the same producer: what an interrupted
    // one had sent may still be on its way, and is taken once.
    RecordRestorer(KafkaNodes& nodes, const Store& store, std::uint32_t mark,
                   const Observer& observer)
        : nodes_(nodes), store_(store), observer_(observer), producer_id_(kOwnIds | mark) {}

    // All partitions of `manifest`, from where each ends at present.
    Status run(const Manifest& manifest);

private:
    // Above all that clusters give out.
    static constexpr std::int64_t kOwnIds = std::int64_t{1} << 62;

    Status send_all(const Manifest& manifest, RecordSender& sender);
    // Fails if the partition's records, which end at `end`, do not all come from a restore.
    Status check_no_other_producer(const Place& place, const Partition& partition,
                                   std::int64_t end);
    Status send_one(const Place& place, const Partition& partition, std::int64_t next,
                    RecordSender& sender);
    // False: the partition has failed.
    Result<bool> send_piece(const Place& place, const Piece& piece, std::int64_t& next,
                            RecordSender& sender);

    KafkaNodes& nodes_;
    const Store& store_;
    const Observer& observer_;
    const std::int64_t producer_id_;
    std::set<Place> done_;
    std::uint64_t records_ = 0;  // Sent, some perhaps more than once.
    std::uint64_t bytes_ = 0;
};

}  // namespace walrus::client::backup
