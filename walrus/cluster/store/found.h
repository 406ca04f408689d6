// What is read of a copy, and where it is looked for.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/cluster/segments/output.h"
#include "walrus/cluster/store/copy_index.h"
#include "walrus/cluster/store/record.h"

namespace walrus::replica_store {

class CopyLog;

// Batches behind a boundary.  Their bytes are the engine's, shared.
struct Found {
    std::uint64_t first = 0;             // Records before the first of them.
    cluster::ChainHash prev_chain = {};  // There.
    std::vector<cluster::Batch> batches = {};
    // Where the batch behind the last one is to be looked for.
    Place next = {};
};

// Where to look for them.
struct ReadPlan {
    const CopyLog* log = nullptr;
    std::string topic = {};  // There.
    Offset from = {};
    std::uint64_t first = 0;
    std::uint64_t max_bytes = 0;
    std::vector<Cut> cuts = {};
    // If `first` may be far after `from`, the read searches for it between these two places.
    Place lower = {};
    Place upper = {};
    bool containing = false;  // `first` may be inside a batch, and then that one comes first.
    // The batches are there; what is said of a log means nothing.
    std::shared_ptr<const AdoptedStretch> adopted = {};
};

// Of a read: the disk no longer has what it had.
bool is_damage(const Error& error);

}  // namespace walrus::replica_store
