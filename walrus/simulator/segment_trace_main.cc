// walrus-segment-trace SEED [MUTANT]: simulates a cluster of whole nodes under faults, and writes
// what happened to its segments (segment_trace.h) to standard output.
//
// With a mutant, the nodes have that known bug (cluster/metadata/mutants.h); only the program that
// is built with mutants knows any.  What the simulation's own checkers say ends the trace as a
// comment.
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <iostream>
#include <string>
#include <string_view>

#include "walrus/cluster/metadata/mutants.h"
#include "walrus/simulator/segment_load.h"
#include "walrus/simulator/segment_trace.h"
#include "walrus/simulator/sim_cluster.h"

namespace walrus::testing {
namespace {

#ifdef WALRUS_MUTANTS
using cluster::Mutant;

// Those that break one of I1 to I7.
constexpr std::pair<std::string_view, Mutant> kMutants[] = {
    {"FenceOneTooFew", Mutant::kFenceOneTooFew},
    {"FenceDoesNotPromise", Mutant::kFenceDoesNotPromise},
    {"PromiseNotPersisted", Mutant::kPromiseNotPersisted},
    {"AckAfterPromise", Mutant::kAckAfterPromise},
    {"OldEpochAccepted", Mutant::kOldEpochAccepted},
    {"ServesAfterFence", Mutant::kServesAfterFence},
    {"FenceWithoutRead", Mutant::kFenceWithoutRead},
    {"LengthIsShortest", Mutant::kLengthIsShortest},
    {"LossyReplyCounts", Mutant::kLossyReplyCounts},
    {"SealWithoutCas", Mutant::kSealWithoutCas},
    {"SealBeforeCopy", Mutant::kSealBeforeCopy},
    {"AckBeforeDurable", Mutant::kAckBeforeDurable},
    {"AckQuorumOneTooFew", Mutant::kAckQuorumOneTooFew},
    {"LeaderResumes", Mutant::kLeaderResumes},
    {"GapAccepted", Mutant::kGapAccepted},
    {"RolloverBeforeDrain", Mutant::kRolloverBeforeDrain},
    {"TailKeptAtSeal", Mutant::kTailKeptAtSeal},
    {"DropByOldMetadata", Mutant::kDropByOldMetadata},
};

bool switch_on(std::string_view name) {
    for (const auto& [known, mutant] : kMutants) {
        if (known == name) set_mutant(mutant);
    }
    return !mutant_on(Mutant::kNone);
}
#else
bool switch_on(std::string_view) {
    return false;
}
#endif

// Disks that forget, which the clusters' own checkers take for a fault, are a matter of few seeds:
// a full one may find again what it had forgotten, and that is no story for the specification.
bool forgets(std::uint64_t seed) {
    return seed <= 100 && seed % 10 == 0;
}

int usage(const std::string& fault) {
    std::cerr << "walrus-segment-trace: " << fault
              << "\nusage: walrus-segment-trace SEED [MUTANT]\n";
    return 2;
}

int run(int argc, char** argv) {
    if (argc < 2 || argc > 3) return usage("one or two arguments");
    char* end = nullptr;
    const std::uint64_t seed = std::strtoull(argv[1], &end, 10);
    if (end == argv[1] || *end != '\0') return usage(std::string("no number: ") + argv[1]);
    if (argc == 3 && !switch_on(argv[2])) return usage(std::string("no mutant: ") + argv[2]);

    // Many requests and slow disks: much is on its way when a leader dies.
    SegmentTrace trace(std::cout);
    SegmentLoad load(seed, &trace, forgets(seed));
    const SimClusterResult result =
        SimCluster({.seed = seed,
                    .voters = seed % 4 == 0 ? std::size_t{5} : std::size_t{3},
                    .seconds = 20,
                    .requests_per_s = 30,
                    .fault_every_ms = 400,
                    .disk_delay_ns = 10'000'000,
                    .recovery_s = 60,
                    .lose_copies = seed % 2 == 0,
                    .load = &load})
            .run();
    if (result.violation) {
        std::cout << "# " << result.violation->substr(0, result.violation->find('\n')) << '\n';
    }
    std::cout.flush();
    return std::cout ? 0 : 1;
}

}  // namespace
}  // namespace walrus::testing

int main(int argc, char** argv) {
    return walrus::testing::run(argc, argv);
}
