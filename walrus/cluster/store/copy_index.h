// CopyIndex: where in its stream the batches of a copy are, and how late their records can be.
#pragma once

#include <cstdint>
#include <limits>
#include <string>
#include <vector>

#include "walrus/base/bytes.h"
#include "walrus/base/result.h"
#include "walrus/records/batch.h"

namespace walrus::replica_store {

// Of a batch that does not say it.
inline constexpr std::int64_t kAnyTime = std::numeric_limits<std::int64_t>::max();

struct Place {
    std::uint64_t length = 0;  // The batch that begins here ...
    std::uint64_t bytes = 0;
    Offset at = {};                     // ... is this record of the stream.
    std::int64_t latest_ms = kAnyTime;  // No record from here to the next place is later.

    bool operator==(const Place&) const = default;
};

// From this length of the copy on, what stands in its stream before offset `at` is void.
struct Cut {
    Offset at = {};
    std::uint64_t length = 0;

    bool operator==(const Cut&) const = default;
};

// A coarse index, with one place for each kCoarseBytes of data and closer places only near the end.
// A reader finds a batch between two places with the help of the WAL's index, which is on disk.
// Used by one thread at a time.
class CopyIndex {
public:
    // The data between two of the last kFinePlaces places, and between two earlier places.
    static constexpr std::uint64_t kEveryBytes = 64 << 10;
    static constexpr std::uint64_t kCoarseBytes = 2 << 20;
    static constexpr std::size_t kFinePlaces = 4;

    // A batch behind all others.
    void add(const records::Mark& before, Offset at, std::int64_t latest_ms);
    void cut(std::uint64_t length, Offset at);
    // Drops every place that is closer than kCoarseBytes to the previous one.
    void coarsen();

    // The last place at or before `length`; null: there is none.
    const Place* find(std::uint64_t length) const;
    const std::vector<Place>& places() const { return places_; }
    const std::vector<Cut>& cuts() const { return cuts_; }

    // Ten bytes for a place.
    std::string encode() const;
    // kCorruption: no index.
    static Result<CopyIndex> decode(Bytes bytes);

    bool operator==(const CopyIndex&) const = default;

private:
    std::vector<Place> places_;  // Ascending.
    std::vector<Cut> cuts_;
};

}  // namespace walrus::replica_store
