// Shows a log to a KeySieve as a compaction does.
#pragma once

#include <iterator>
#include <map>
#include <string>
#include <vector>

#include "walrus/broker/compaction/key_sieve.h"

namespace walrus::broker {

using StoredBatches = std::map<Offset, std::string>;  // By base offset.

// Runs the sieve's current pass.
inline Status run_pass(KeySieve& sieve, const StoredBatches& log) {
    auto at = log.upper_bound(sieve.pass_begin());
    if (at != log.begin()) at = std::prev(at);
    for (; at != log.end() && at->first < sieve.pass_end(); ++at)
        WALRUS_RETURN_IF_ERROR(sieve.read(as_bytes(at->second), at->first));
    return sieve.finish_pass();
}

// Runs all remaining passes, and returns their number.
inline Result<std::size_t> run_passes(KeySieve& sieve, const StoredBatches& log) {
    std::size_t passes = 0;
    for (; !sieve.is_finished(); ++passes) WALRUS_RETURN_IF_ERROR(run_pass(sieve, log));
    return passes;
}

}  // namespace walrus::broker
