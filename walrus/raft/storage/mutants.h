// Known ways to get a Raft store wrong, each compiled in only for tests.
//
// The target walrus_raft_storage_mutants is a second copy of this room built with
// WALRUS_RAFT_STORAGE_MUTANTS; simulator/sim_mutants_test.cc switches one on and must see it
// caught. In every other build mutant_on() is constant false.
#pragma once

namespace walrus::raft_storage {

// The number in brackets is the trap of raft/README.md that the mutant falls into.
enum class Mutant {
    kNone,
    kAcceptedIsDurable,       // [1] What was handed to the disk passes for durable.
    kSnapshotBytesNotSynced,  // [9] A snapshot's name is durable before its bytes.
    kSnapshotNameNotSynced,   // [9] A snapshot's bytes are durable, its name is not.
    kOldSnapshotGoesEarly,    // [9] The old snapshot goes before the log names the new one.
    kDamageIsATornTail,       // [13] A damaged log is cut at the damage and goes on.
    kBlankDiskIsFormatted,    // [14] A node that lost its disk starts with an empty store.
    kForgetsAtSecondRestart,  // [16] What the first restart wrote anew lacks the entries.
    kCount,
};

#ifdef WALRUS_RAFT_STORAGE_MUTANTS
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

}  // namespace walrus::raft_storage
