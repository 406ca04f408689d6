// BatchRun: the result of one read, indexed so that many fetches can take batches from it.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "walrus/broker/types.h"

namespace walrus::broker {

struct BatchRun {
    struct Batch {
        Offset base = {};
        Offset end = {};
        std::size_t position = 0;
        std::size_t size_bytes = 0;  // It is 0 for a marker, and for an aborted or empty batch.
    };

    // Copies the batches of a read that began at `from`.  Compaction merges batches, and a fetch
    // locks whole ones, so `splits_merged` gives each of their records its own.  The run may then
    // end before the read.  kCorruption.
    static Result<std::shared_ptr<const BatchRun>> of(Offset from, bool is_read_committed,
                                                      const FetchedBatches& fetched,
                                                      bool splits_merged = false);

    // Returns the first batch that ends after `offset`, or null if the read did not cover it.
    const Batch* find(Offset offset) const;
    std::string_view bytes_of(const Batch& batch) const {
        return std::string_view(bytes).substr(batch.position, batch.size_bytes);
    }
    std::uint64_t memory_bytes() const {
        return sizeof(BatchRun) + bytes.capacity() + batches.capacity() * sizeof(Batch);
    }

    Offset from = {};
    bool is_read_committed = false;
    std::string bytes = {};
    std::vector<Batch> batches = {};
};
using SharedRun = std::shared_ptr<const BatchRun>;

}  // namespace walrus::broker
