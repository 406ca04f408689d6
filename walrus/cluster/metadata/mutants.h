// The mutants (base/mutant.h) of the metadata and of the segment protocol.
#pragma once

#include <cstdint>

#include "walrus/base/mutant.h"

namespace walrus::cluster {

// The invariant in brackets (spec/invariants.md) is what the mutant breaks first; without one it
// breaks what every invariant stands on: one state machine, the same on all nodes.
enum class Mutant : std::uint8_t {
    kNone,
    kFenceOneTooFew,       // [I6] The coordinator is content with F - 1 replies.
    kFenceDoesNotPromise,  // [I4] A fencing read that does not fence (BookKeeper's defect).
    kPromiseNotPersisted,  // [I4] The fence is answered before the promise is durable.
    kAckAfterPromise,      // [I4] An append in flight is acknowledged after the promise.
    kOldEpochAccepted,     // [I4] A replica does not look at the epoch of an append.
    kServesAfterFence,     // [I4] A replica takes and acknowledges appends of epochs it has fenced.
    kFenceWithoutRead,     // [I6] The coordinator fences, and believes its own copy's length.
    kLengthIsShortest,     // [I6] The coordinator takes the shortest length.
    kWipedDiskCounts,      // [I12] A reply from another disk counts.
    kLossyReplyCounts,     // [I6] A replica that may have forgotten acknowledgements counts.
    kSealWithoutCas,       // [I5] The state machine does not compare the epoch of a seal.
    kSealBeforeCopy,       // [I7] Fenced replicas are named as holders before they have the tail.
    kAckBeforeDurable,     // [I3] A replica answers before its disk does.
    kAckQuorumOneTooFew,   // [I3] The high watermark is the (A+1)-th largest length.
    kLeaderResumes,        // [I1] A restarted leader goes on in its old segment.
    kGapAccepted,          // [I2] A replica stores batches behind a gap.
    kRolloverBeforeDrain,  // [I6] The leader seals at its high watermark with appends in flight.
    kProducersForgotten,   // [I10] A new leader starts without the producers' state.
    kTailKeptAtSeal,       // [I2] A replica keeps what lies behind the sealed length.
    kDropByOldMetadata,  // [I7] A restarted node drops copies that its old metadata does not name.
    kFinalByOldLeader,   // [I10] A leader says "out of order" without being confirmed.
    kConfirmsWhileRollingOver,  // [I8] A leader confirms reads after it proposed its seal.
    kShowsWhatIsDurable,        // [I8] A copy is readable to its own end, acknowledged or not.
    kOpenWithoutCas,            // [I9] A segment is opened whatever the last one is.
    kCursorWithoutCas,          // [I11] Anybody moves a cursor, back as well.
    kCommandsNotRemembered,     // A command that comes twice is applied twice.
    kIdsOfTheProcess,           // Ids come from a counter of the process, not from the state.
    kSnapshotForgets,           // A restored state does not know which commands it has seen.
    kSickCountsAsHealthy,       // [progress] A hung broker counts as healthy and receives leaders.
    kResendsOnTimeout,          // [progress] A leader resends batches that are merely queued.
    kIncompleteReplicaCounts,   // [reports] An empty or corrupt replica is never recorded.
    kCount,
};

}  // namespace walrus::cluster
