// An optional interface for drivers that preallocate space for the whole load of a benchmark.
#pragma once

#include <cstdint>

#include "harness/driver/driver.h"

namespace walrus::harness {

// A key of System::effective_config() that is present if the load outgrew the preallocated space.
// Its value becomes a warning of the repetition.
inline constexpr const char* kPreallocationWarning = "preallocation_warning";

// The load first writes `fixed_bytes` of payload, and then writes for up to `duration_ns`.
struct PlannedLoad {
    std::uint64_t record_bytes = 1;  // The mean size of a payload.
    std::uint32_t batch = 1;         // Records per append.
    std::uint64_t fixed_bytes = 0;
    std::uint64_t duration_ns = 0;
    std::uint64_t rate_per_s = 0;  // Records of all writers.  0 means as fast as possible.
};

class PreallocatingDriver : public Driver {
public:
    // Returns the request's settings, with sizes for `load` where the user has set none.  It may
    // run a short trial in the request's directory, and leaves no files there.
    virtual Result<Settings> settings_for(const OpenRequest& request,
                                          const PlannedLoad& load) const = 0;
};

}  // namespace walrus::harness
