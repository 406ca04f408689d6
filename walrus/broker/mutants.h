// The mutants (base/mutant.h) of the broker, which the simulator's checkers must catch.
#pragma once

#include <cstdint>

#include "walrus/base/mutant.h"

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
    kShareLogIgnored,      // A new leader continues from the state in the metadata.
    kMarkerEndsAnyTransaction,  // A leader appends a marker without comparing its serial.
    kCount,
};

}  // namespace walrus::broker
