// TimeIndex: where in a partition records of a time can be.
//
// It keeps the latest timestamp of each stretch of the log, so a search has to read no more than
// the first stretch that may hold what it looks for, and is exact also where timestamps fall.  It
// follows from the log: what it does not know is read there and added (time_search.h), and nothing
// but time is lost with it.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "walrus/base/bytes.h"
#include "walrus/base/result.h"
#include "walrus/base/strong.h"

namespace walrus::broker {

// One thread at a time.  A partition without records has no memory here; others 32 bytes for each
// stretch, of which there are at most kMaxStretches: in a longer log they are longer.
class TimeIndex {
public:
    static constexpr std::uint64_t kStretchBytes = 2 << 20;
    static constexpr std::size_t kMaxStretches = 4096;

    struct Stretch {
        Offset from;
        Offset to;
        std::uint64_t size_bytes = 0;
        std::int64_t latest_ms = 0;

        bool operator==(const Stretch&) const = default;
    };

    TimeIndex() = default;
    explicit TimeIndex(std::uint64_t stretch_bytes) : stretch_bytes_(stretch_bytes) {}

    // Limits which records later calls of add() put into one stretch.  Retention deletes whole
    // stretches, so `span_ms` bounds how late a record expires.
    struct Resolution {
        std::uint64_t span_ms = UINT64_MAX;
        std::int64_t future_ms = INT64_MAX;  // Later timestamps share no stretch with earlier ones.

        bool operator==(const Resolution&) const = default;
    };
    void set_resolution(Resolution resolution) { resolution_ = resolution; }

    // Everything in [from, to), offsets that no record has among them, takes `size_bytes` and has
    // no later timestamp than `latest_ms`.  What is known already stays as it is.
    void add(Offset from, Offset to, std::uint64_t size_bytes, std::int64_t latest_ms);
    // Forgets what lies before `start`.
    void trim(Offset start);
    // Frees at least a quarter of the memory, by joining stretches or else by forgetting some.
    void coarsen();

    // The first offset, `from` or one behind it, that is not known to lie among older records.
    Offset skip_older(Offset from, std::int64_t timestamp_ms) const;

    // Returns the stretch that contains `offset`, or null.  It is valid until the index changes.
    const Stretch* find(Offset offset) const;

    std::size_t size() const { return stretches_.size(); }
    std::uint64_t stretch_bytes() const { return stretch_bytes_; }
    const std::vector<Stretch>& stretches() const { return stretches_; }

    std::string encode() const;
    // kCorruption: not an index.
    static Result<TimeIndex> decode(Bytes bytes);

    bool operator==(const TimeIndex& other) const {
        return stretches_ == other.stretches_ && stretch_bytes_ == other.stretch_bytes_;
    }

private:
    using Place = std::vector<Stretch>::iterator;

    bool may_join(const Stretch& first, const Stretch& second) const;
    // Returns true if the stretch stays within the resolution when it is extended to `latest_ms`.
    bool is_within_span(const Stretch& stretch, std::int64_t latest_ms);
    static void join(Stretch& first, const Stretch& second);

    std::vector<Stretch> stretches_;  // Invariant: ascending, none empty, none over another.
    std::uint64_t stretch_bytes_ = kStretchBytes;
    Resolution resolution_;
    // The stretch that grew last, and its latest timestamp when it began to grow.
    Offset growing_from_{UINT64_MAX};
    std::int64_t growing_since_ms_ = 0;
};

// A second TimeIndex for the partitions of one shard, with which a search reads about one batch.
// These indexes share a memory limit.  At the limit, they take turns at becoming coarser, and an
// index is dropped when it is no finer than the partition's own.  Used by one thread at a time.
class FineTimeIndexes {
public:
    static constexpr std::uint64_t kStretchBytes = 16 << 10;

    explicit FineTimeIndexes(std::uint64_t limit_bytes) : limit_bytes_(limit_bytes) {}

    // These two call the TimeIndex method of the same name.
    void add(std::uint64_t partition, const TimeIndex::Stretch& stretch);
    void trim(std::uint64_t partition, Offset start);
    void erase(std::uint64_t partition);

    // Returns null if the partition has no index.  The result is valid until the next change.
    const TimeIndex* find(std::uint64_t partition) const;
    std::uint64_t memory_bytes() const { return memory_bytes_; }

private:
    // Coarsens or drops the index whose turn it is.
    void shrink_next();

    const std::uint64_t limit_bytes_;
    std::map<std::uint64_t, TimeIndex> indexes_;
    std::uint64_t memory_bytes_ = 0;
    std::uint64_t last_shrunk_ = 0;
};

}  // namespace walrus::broker
