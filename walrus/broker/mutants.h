// Known bugs of the broker, compiled in only for the test that the simulator's checkers catch them.
//
// walrus_sim_broker_mutants_test holds second copies of the sources that call mutant_on(), built
// with WALRUS_BROKER_MUTANTS.  Those sources are listed in simulator/broker/CMakeLists.txt.  In
// every other build, mutant_on() is constant false.
#pragma once

#include <cstdint>

namespace walrus::broker {

enum class Mutant : std::uint8_t {
    kNone,
    kOldEpochAccepted,         // The transaction coordinator ignores the producer epoch.
    kAbortCommitsOffsets,      // An aborted transaction applies its offsets.
    kAbortWritesCommitMarker,  // A partition ends an aborted transaction with a commit marker.
    kReadsPastStableOffset,    // A read_committed fetch returns records of open transactions.
    kTimeoutNeverAborts,       // A transaction that has timed out stays open.
    kCommitNotChecked,         // An offset commit is accepted from any member and generation.
    kAssignsBeforeRevocation,  // A KIP-848 member gets a partition that another still holds.
    kLatestValueRemoved,       // Compaction also removes the latest record of a key.
    kTombstoneRemovedEarly,    // Compaction ignores delete.retention.ms.
    kIdsExpireEarly,           // Transactional ids expire after half of their retention.
    kIdsNeverExpire,           // Idle transactional ids are kept for ever.
    kNewFormatTooEarly,        // An upload has checksums at cluster version 8.
    kFollowerIgnoresOpenTransactions,  // A follower reads past its last stable offset.
    kCheckpointIgnoresCommits,         // Transactions commit while a checkpoint is cut.
    kCheckpointKeepsOpenTransactions,  // A checkpoint does not abort the open transactions.
    kCleanerIgnoresCheckpoints,        // An object is deleted although a checkpoint needs it.
    kFailedUploadCommitted,            // An object is committed although its upload has failed.
    kExtentLacksAborts,                // An extent's index does not list aborted transactions.
    kShareStateForgetsRuns,            // Only the start offset of a share group is stored.
    kShareAckBeforeWrite,              // An acknowledgement is confirmed before it is stored.
    kShareLeaderUnconfirmed,           // A deposed leader delivers records to a share group.
    kOvertakesForwarded,  // A returning leader stores batches before those that it has forwarded.
    kCheckpointPinsNothing,     // A checkpoint is complete although a purge has overtaken it.
    kCheckpointKeepsHalfTopic,  // A checkpoint keeps the uploaded partitions of a deleted topic.
    kEndFromLocalReplica,  // A broker reports ends and lags without asking the partition's leader.
    kCount,
};

#ifdef WALRUS_BROKER_MUTANTS
// The separate namespace keeps this function apart from the constant one in the libraries.
inline namespace with_mutants {
inline Mutant active_mutant = Mutant::kNone;
inline bool mutant_on(Mutant mutant) {
    return active_mutant == mutant;
}
}  // namespace with_mutants
#else
constexpr bool mutant_on(Mutant) {
    return false;
}
#endif

}  // namespace walrus::broker
