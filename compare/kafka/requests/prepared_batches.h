// Record batches that are built and compressed once, and sent many times.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "walrus/records/compression.h"
#include "walrus/records/record_batch_builder.h"

namespace walrus::compare {

struct PreparedBatch {
    // Returns the batch with this producer, sequence number and timestamp, and with a new checksum.
    std::string stamped(const records::BatchProducer& producer, std::int64_t time_ms) const;

    std::string bytes;
    std::uint32_t records = 0;
    std::uint64_t uncompressed_bytes = 0;
};

// Returns up to 4 MB of different batches, each with at least `batch_bytes` before compression.
// The values are `record_bytes` random bytes, or JSON events if that is 0.
std::vector<PreparedBatch> prepare_batches(std::uint64_t batch_bytes, std::uint64_t record_bytes,
                                           records::Compression codec, bool is_transactional);

}  // namespace walrus::compare
