// Walks the records inside a batch without keeping any (their format: record_reader.h): what an
// append and a search by time have to know of them.
//
// Compressed records are unpacked piece by piece: memory does not grow with what comes out, and it
// ends at `max_bytes`, so that a small batch cannot cost more than that.
#pragma once

#include <cstdint>
#include <optional>

#include "walrus/base/result.h"
#include "walrus/records/record_batch.h"

namespace walrus::records {

// Decompressed records larger than this are refused where the caller has no limit of its own.
inline constexpr std::size_t kMaxDecompressedBytes = std::size_t{64} << 20;

inline constexpr std::int64_t kNoTimestamp = -1;

// Checks every record of a batch that a client made, and returns the latest of their timestamps;
// kNoTimestamp: none is later than that.
// kCorruption: one is malformed, its offset is not the next, or there are more or fewer than the
// head says; kTooLarge.
Result<std::int64_t> scan_records(const RecordBatchView& batch,
                                  std::size_t max_bytes = kMaxDecompressedBytes);

// What is said of a batch whose record of that number cannot be read.
Error malformed_record(const RecordBatchView& batch, std::int32_t record);

struct RecordTime {
    std::int64_t offset = 0;
    std::int64_t timestamp_ms = kNoTimestamp;

    bool operator==(const RecordTime&) const = default;
};

// The first record of a stored batch at or after `timestamp_ms`, `from` and what follows it alone.
// Offsets may have gaps.  Errors as those of scan_records().
Result<std::optional<RecordTime>> find_record(const RecordBatchView& batch, std::int64_t from,
                                              std::int64_t timestamp_ms,
                                              std::size_t max_bytes = kMaxDecompressedBytes);

}  // namespace walrus::records
