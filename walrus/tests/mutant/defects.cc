#include "walrus/tests/mutant/defects.h"

#include <atomic>
#include <cstdint>

#include "walrus/base/defect.h"
#include "walrus/cluster/metadata/mutants.h"

namespace walrus::node {
namespace {

using cluster::Mutant;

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

template <auto Chosen, bool (*Condition)() = nullptr>
void plant() {
    set_mutant(Chosen, Condition);
}

constexpr KnownDefect kDefects[] = {
    {"none", [] {}},
    {"ack-before-sync", plant<Defect::kAckBeforeSync>},
    {"late-sync", plant<Defect::kAckBeforeSync, skips_sync>},
    {"reuse-offsets", plant<Defect::kReuseOffsets, reuses_offset>},
    {"duplicate-on-retry", plant<Defect::kDuplicateOnRetry>},
    {"stale-read", plant<Defect::kStaleRead>},
    {"silent-flip", plant<Defect::kSilentFlip>},
    {"dirty-read", plant<Defect::kDirtyRead>},
    {"skip-committed-offset", plant<Defect::kSkipCommitted>},
    {"drop-at-rollover", plant<Mutant::kRolloverBeforeDrain>},
    {"serve-after-fencing", plant<Mutant::kServesAfterFence>},
    {"fence-without-read", plant<Mutant::kFenceWithoutRead>},
    {"read-without-fence", plant<Mutant::kFenceDoesNotPromise>},
    {"seal-too-short", plant<Mutant::kLengthIsShortest>},
};

}  // namespace

std::span<const KnownDefect> known_defects() {
    return kDefects;
}

}  // namespace walrus::node
