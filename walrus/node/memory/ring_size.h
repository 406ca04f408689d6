// Sizes the WAL write buffer (the ring) for the largest record batch that topics allow by default.
#pragma once

#include <span>
#include <vector>

#include "walrus/node/config/config.h"

namespace walrus::node {

// Returns the values of ring_size_bytes and wal_file_bytes that the topic default max.message.bytes
// requires in addition to `given`.  Returns none if the sizes are sufficient.  Fails with
// kInvalidArgument if a given size is too small, or if brokers cannot replicate such a batch.
Result<std::vector<Given>> size_ring(std::span<const Given> given);

}  // namespace walrus::node
