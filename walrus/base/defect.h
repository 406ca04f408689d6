// The mutants (base/mutant.h) of walrusd-mutant, the storage engine and whole simulated brokers.
#pragma once

#include <cstdint>

#include "walrus/base/mutant.h"

namespace walrus {

enum class Defect : std::uint8_t {
    kNone,
    kAckBeforeSync,     // Class disk acknowledges what it has written, and never syncs.
    kReuseOffsets,      // Every 500th batch is given the offset of the one before it, which stays.
    kDuplicateOnRetry,  // A batch that a producer sends again is stored again.
    kStaleRead,         // Readers see a topic as it was up to two seconds ago.
    kSilentFlip,        // Batches that begin at every 50th offset are not served as stored.
    kSortedUnsynced,    // Log files are given up for a sorted file that is in caches only.
    kStaleIndex,        // An index is believed whatever file it was made for.
    kDirtyRead,         // Who asks for committed records gets all.
    kSkipCommitted,     // OffsetFetch returns the committed offset plus one.

    // The remaining defects are for the simulator (simulator/broker/sim_broker_mutants_test.cc).
    kCreationDropsPartitions,    // Creating a topic that exists deletes its further partitions.
    kRefusedCreationOverwrites,  // A refused creation changes the retention of existing partitions.
    kAlterLeftUnfinished,        // A config change stops after its first metadata command.
    kVoterLeavesUnchecked,       // A decommission removes a voter without regard to the quorum.
    kRemovalNeedsSpace,          // No disk space is reserved for removing replicas.
    kRepairIgnoresSpace,         // Background copies continue until the disk is full.
    kTimeSearchUnconfirmed,      // A search by time does not wait for acknowledged records.
    kFetchExceedsMaxBytes,       // Each loop may add a batch beyond the max_bytes of a fetch.
    kRecoveryForgetsExtents,     // A recovery drops the uploaded records that no survivor has.
};

}  // namespace walrus
