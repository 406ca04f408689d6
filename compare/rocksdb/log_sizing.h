// Chooses the size of RocksDB's recycled log, so that a whole load fits into it.
#pragma once

#include <cstdint>

#include "harness/driver/preallocation.h"

namespace walrus::compare {

// Returns the bytes of log that `load` needs, with a margin.  If the load has no fixed rate,
// `driver` runs it for at most half a second on a temporary database.  The result is limited to
// half of the free disk space and half of the memory, because overwriting an uncached page reads it
// first.
Result<std::uint64_t> estimate_log_bytes(const harness::Driver& driver,
                                         const harness::OpenRequest& request,
                                         const harness::PlannedLoad& load);

}  // namespace walrus::compare
