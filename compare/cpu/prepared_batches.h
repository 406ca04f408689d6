// Record batches that are built and compressed before the measurement begins.
#pragma once

#include <string>
#include <vector>

#include "compare/cpu/load_options.h"
#include "walrus/records/record_batch_builder.h"

namespace walrus::cpu_load {

struct PreparedBatch {
    std::string bytes;
    std::uint64_t records = 0;
    std::uint64_t uncompressed_bytes = 0;  // The size of the records, without the batch's header.

    // Sets the producer's id, epoch and sequence number, and updates the checksum.
    void stamp(const records::BatchProducer& producer);
};

// Returns about 4 MB of batches, and at least as many as one request holds.  The records are keyed
// JSON of 150 bytes to 8 KB, with a median of 450 bytes.  They are the same in every run.
std::vector<PreparedBatch> prepare_batches(const LoadOptions& options);

}  // namespace walrus::cpu_load
