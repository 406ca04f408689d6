// RecordMirror: copies committed records to the same offsets of the target cluster.
//
// Its only state is the end offset of each target partition, so it can be killed at any time.
#pragma once

#include "walrus/client/backup/migration/batch_fetcher.h"
#include "walrus/client/backup/record_sender.h"

namespace walrus::client::backup {

// Used by one thread at a time.  `source` and `target` must outlive it.
class RecordMirror {
public:
    // `owner` identifies the source cluster.
    RecordMirror(BatchFetcher& source, KafkaNodes& target, std::uint32_t owner)
        : source_(source), sender_(target, RecordSender::kFirstProducerId | owner) {}

    // Continues at the end offsets of the target's partitions.  Call this again after any error.
    void resume(Offsets ends) { positions_ = std::move(ends); }
    // Copies what one round of fetches returns, and waits until the target has acknowledged it.
    // Returns false if the source has nothing more.
    Result<bool> copy_some(const BatchFetcher::OnCompacted& on_compacted);

    const Offsets& positions() const { return positions_; }
    std::uint64_t copied_bytes() const { return sender_.acknowledged_bytes(); }

private:
    BatchFetcher& source_;
    RecordSender sender_;
    Offsets positions_;
};

}  // namespace walrus::client::backup
