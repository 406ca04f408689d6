// The mutants (base/mutant.h) of the replica store, for simulator/sim_segment_mutants_test.cc.
#pragma once

#include "walrus/base/mutant.h"

namespace walrus::replica_store {

// The invariant in brackets (spec/invariants.md) is what the mutant breaks first.
enum class Mutant {
    kNone,
    kSentIsDurable,      // [I3] What was handed to the disk is reported as durable.
    kPromisesForgotten,  // [I4] Promises are written, and not read back.
    kDamageIsATornTail,  // [I3] A damaged log is cut at the damage and goes on.
    kCheckpointAhead,    // [I3] A checkpoint speaks of what is not durable yet, and is believed.
    kCount,
};

}  // namespace walrus::replica_store
