#include "walrus/tests/mutant/defects.h"

#include "walrus/base/defect.h"
#include "walrus/cluster/metadata/mutants.h"

namespace walrus {
namespace {

Defect active_defect = Defect::kNone;  // Set before the server starts, never again.

}  // namespace

inline namespace with_defects {
bool defect_on(Defect defect) {
    return active_defect == defect;
}
}  // namespace with_defects

namespace node {
namespace {

using cluster::Mutant;

template <Defect defect>
void server() {
    active_defect = defect;
}

// The segment protocol has its known bugs already, for its own tests.
template <Mutant mutant>
void protocol() {
    cluster::active_mutant = mutant;
}

constexpr KnownDefect kDefects[] = {
    {"none", [] {}},
    {"ack-before-sync", server<Defect::kAckBeforeSync>},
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
