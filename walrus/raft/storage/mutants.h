// The mutants (base/mutant.h) of the Raft store, for simulator/sim_mutants_test.cc.
#pragma once

#include "walrus/base/mutant.h"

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

}  // namespace walrus::raft_storage
