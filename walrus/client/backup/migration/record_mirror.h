// RecordMirror: copies committed records to the same offsets of the target cluster.
//
// Its only state is the end offset of each target partition, so it can be killed at any time.
#pragma once

#include <set>

#include "walrus/client/backup/migration/batch_fetcher.h"
#include "walrus/client/backup/record_sender.h"

namespace walrus::client::backup {

// Used by one thread at a time.  `source` and `target` must outlive it.
class RecordMirror {
public:
    // `mark` identifies the source cluster.
    RecordMirror(KafkaNodes& source, KafkaNodes& target, std::uint32_t mark);

    // Continues each of `places` at its end in the target.  Call this again after any error.
    Status resume(const std::vector<Place>& places);
    // Copies what one round of fetches returns, and waits until the target has acknowledged it.
    // Returns true if there was anything.
    Result<bool> copy_some();

    const Offsets& positions() const { return positions_; }
    std::uint64_t copied_bytes() const { return sender_.acknowledged_bytes(); }

private:
    // Sends the batch, unless it has to wait for the next round.  Returns true if it was sent.
    bool send(const Place& place, std::int64_t end, std::string batch);

    KafkaNodes& target_;
    BatchFetcher fetcher_;
    RecordSender sender_;
    Offsets positions_;
    // A partition accepts any sequence number from a producer that it does not know or has
    // forgotten. So a batch travels alone unless the partition acknowledged one in the previous
    // round.
    std::set<Place> acknowledged_;
    std::set<Place> sent_;
};

}  // namespace walrus::client::backup
