// What a batch must be to be appended, wherever it will be stored.
#pragma once

#include <cstdint>
#include <optional>

#include "walrus/base/bytes.h"
#include "walrus/base/result.h"
#include "walrus/records/batch.h"
#include "walrus/records/record_batch.h"
#include "walrus/records/record_scan.h"

namespace walrus::records {

// What is known of a batch that may be stored.
struct CheckedBatch {
    Bytes bytes;
    std::uint32_t records = 0;
    ProducerStamp producer;
    std::int64_t latest_ms = kNoTimestamp;  // Of the records' own timestamps.
    bool is_head_right = true;  // Else restamp() has to mend a copy before that is stored.
};

// Looks at what a client sent, and at every record in it.  kCorruption: the CRC differs;
// kInvalidArgument, kUnsupported: not a batch that a client may send; kTooLarge, also for what
// expands to more than kMaxDecompressedBytes.
Result<CheckedBatch> check_batch(Bytes batch, std::uint64_t max_message_bytes,
                                 Gaps gaps = Gaps::kRefused);

// Writes into a copy of a checked batch what its head must say: that every record is of
// `append_time_ms`, or else what the records say.  Returns the latest time of a record.
std::int64_t restamp(MutableBytes copy, const CheckedBatch& checked,
                     std::optional<std::int64_t> append_time_ms);

// Who made a batch that was checked or stored.
ProducerStamp stamp_of(const RecordBatchView& batch);

}  // namespace walrus::records
