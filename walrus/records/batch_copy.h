// Batches that are written once more: by another producer, into another log.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "walrus/base/bytes.h"
#include "walrus/base/result.h"
#include "walrus/records/record_batch.h"
#include "walrus/records/record_batch_builder.h"

namespace walrus::records {

// Of the batch at the front of `bytes`, whether all of it is there or not; 0: too few to tell.
std::uint64_t batch_size_bytes(Bytes bytes);
// The CRC that the batch has for itself.
std::uint32_t stored_crc(const RecordBatchView& batch);

// Makes the batch `producer`'s and renews the CRC.  `batch` is exactly one that was parsed.
void set_producer(MutableBytes batch, const BatchProducer& producer);

// `batch`, which is not compressed, with its records packed.
std::string compressed(const std::string& batch, Compression codec);
// Returns the batch in another codec, with the same records, producer and timestamps.  Fails with
// kTooLarge if the result would exceed `max_bytes`.
Result<std::string> recompressed(const RecordBatchView& batch, CompressionTarget target,
                                 std::size_t max_bytes);

// Calls `each` for every record from offset `from` on.  Errors as RecordReader.
Status for_each_record(const RecordBatchView& batch, std::int64_t from,
                       const std::function<void(const Record&)>& each);

// The batch from `offset` on, which is one of its own; its records as in with_own_times().
Result<std::string> batch_from(const RecordBatchView& batch, std::int64_t offset);

// Like batch_from(), but the result keeps the producer, the transaction and the timestamp type.
Result<std::string> batch_tail(const RecordBatchView& batch, std::int64_t offset);

// A batch at `offset` that takes so many offsets and has no record.
std::string gap_batch(std::int64_t offset, std::int32_t count);

// The same records, each with the time that readers are told: where that is the append's, it
// becomes their own.  Errors as RecordReader.
Result<std::string> with_own_times(const RecordBatchView& batch);

}  // namespace walrus::records
