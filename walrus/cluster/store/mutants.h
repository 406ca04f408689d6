// Known ways to get the store of replicas wrong, each compiled in only for tests.
//
// The target walrus_replica_store_mutants is a second copy of this room built with
// WALRUS_REPLICA_STORE_MUTANTS; simulator/sim_segment_mutants_test.cc switches one on and must see
// it caught.  In every other build mutant_on() is constant false.
#pragma once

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

#ifdef WALRUS_REPLICA_STORE_MUTANTS
// One test at a time sets it.
inline Mutant active_mutant = Mutant::kNone;
inline bool mutant_on(Mutant mutant) {
    return active_mutant == mutant;
}
#else
constexpr bool mutant_on(Mutant) {
    return false;
}
#endif

}  // namespace walrus::replica_store
