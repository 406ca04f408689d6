#include "walrus/tests/mutant/defects.h"

#include <atomic>
#include <cstdint>

#include "walrus/base/defect.h"
#include "walrus/cluster/metadata/mutants.h"

namespace walrus {
namespace {

Defect active_defect = Defect::kNone;  // Set before the server starts, never again.
bool syncs_late = false;  // Limits kAckBeforeSync to the writes that skips_sync() selects.

// Returns true for 19 of 20 WAL writes.  The first writes are all synced, so that the cluster's
// metadata survives a power cut and only the latest records are lost.
bool skips_sync() {
    constexpr std::uint64_t kSyncedFirst = 100;
    constexpr std::uint64_t kSyncEvery = 20;
    static std::atomic<std::uint64_t> writes{0};
    const std::uint64_t write = ++writes;
    return write > kSyncedFirst && write % kSyncEvery != 0;
}

// Returns true for every 500th batch.
bool reuses_offset() {
    static std::atomic<std::uint64_t> batches{0};
    return ++batches % 500 == 0;
}

}  // namespace

inline namespace with_defects {
bool defect_on(Defect defect) {
    if (active_defect != defect) return false;
    if (defect == Defect::kReuseOffsets) return reuses_offset();
    return !syncs_late || skips_sync();
}
}  // namespace with_defects

namespace node {
namespace {

using cluster::Mutant;

template <Defect defect>
void server() {
    active_defect = defect;
}

void late_sync() {
    active_defect = Defect::kAckBeforeSync;
    syncs_late = true;
}

// The segment protocol has its known bugs already, for its own tests.
template <Mutant mutant>
void protocol() {
    cluster::active_mutant = mutant;
}

constexpr KnownDefect kDefects[] = {
    {"none", [] {}},
    {"ack-before-sync", server<Defect::kAckBeforeSync>},
    {"late-sync", late_sync},
    {"reuse-offsets", server<Defect::kReuseOffsets>},
    {"duplicate-on-retry", server<Defect::kDuplicateOnRetry>},
    {"stale-read", server<Defect::kStaleRead>},
    {"silent-flip", server<Defect::kSilentFlip>},
    {"dirty-read", server<Defect::kDirtyRead>},
    {"skip-committed-offset", server<Defect::kSkipCommitted>},
    {"drop-at-rollover", protocol<Mutant::kRolloverBeforeDrain>},
    {"serve-after-fencing", protocol<Mutant::kServesAfterFence>},
    {"fence-without-read", protocol<Mutant::kFenceWithoutRead>},
    {"read-without-fence", protocol<Mutant::kFenceDoesNotPromise>},
    {"seal-too-short", protocol<Mutant::kLengthIsShortest>},
};

}  // namespace

std::span<const KnownDefect> known_defects() {
    return kDefects;
}

}  // namespace node
}  // namespace walrus
