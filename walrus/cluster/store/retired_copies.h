// RetiredCopies: the retired replicas of a store, in about 100 bytes each.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "walrus/base/compact_map.h"
#include "walrus/cluster/store/checkpoint.h"

namespace walrus::replica_store {

class RetiredCopy {
public:
    // `saved` must describe the whole stream, and end at `saved.trusted`.
    RetiredCopy(SavedCopy saved, CopyLog* in_log);

    // Returns the checkpoint entry of the replica.
    SavedCopy saved(const cluster::SegmentKey& key) const;
    CopyIndex index() const;

    CopyLog* log;  // Null while a start has not found the stream yet.
    std::uint64_t life;
    Offset stream_end;
    cluster::Epoch promised;
    cluster::Mark end;

private:
    // The index is stored only if it has more than the place of the first batch.
    std::int64_t latest_ms_ = kAnyTime;
    std::unique_ptr<const std::string> encoded_index_;
};

using RetiredCopies = CompactMap<cluster::SegmentKey, RetiredCopy>;

// Remembers where recent reads of replicas have ended, so that a sequential reader needs no
// search.  Its size is fixed.  Used by one thread.
class ReadEnds {
public:
    void note(const StreamName& stream, const Place& next);
    // Returns the record of the stream at which the batch at `length` is to be looked for.
    std::optional<Offset> find(const StreamName& stream, std::uint64_t length) const;

private:
    struct End {
        StreamName stream = {};
        std::uint64_t length = 0;
        Offset at = {};
    };

    std::vector<End> ends_;  // A hash table in which a new entry displaces the old one.
};

}  // namespace walrus::replica_store
