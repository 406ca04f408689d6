// Hides the gaps of a compacted log from consumers.
//
// Stored batches cover every offset, so compaction and restore leave batches without records
// (records/sparse_writer.h).  kafka-go panics on consecutive empty batches, and kafkajs and sarama
// advance only by the records that they receive.
#pragma once

#include <cstdint>
#include <string>

#include "walrus/broker/types.h"

namespace walrus::broker {

// Removes the batches that have no record at or after `from`.  Of the others it keeps the first,
// and more while the total stays within `max_bytes`.  Afterwards `batches.end` is the offset at
// which to continue reading, also if no batch is left.  Fails if a stored batch is corrupt.
Status drop_empty_batches(FetchedBatches& batches, Offset from, std::uint64_t max_bytes);

// Returns a batch without records that moves a consumer from `from` to `end`.
std::string empty_batch(Offset from, Offset end);

}  // namespace walrus::broker
