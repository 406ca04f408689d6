// Shows that the checkers can fail: each known bug of broker/mutants.h must violate its invariant.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>

#include "walrus/base/defect.h"
#include "walrus/broker/mutants.h"
#include "walrus/simulator/broker/broker_simulation.h"

namespace walrus::broker_sim {
namespace {

using broker::Mutant;
using enum WorkloadKind;

constexpr std::uint64_t kMaxMutantSeeds = 600;

struct KnownBug {
    Mutant mutant;
    const char* name;
    WorkloadKind workload;
    const char* invariant;
    std::uint32_t first_cluster_version = 0;
    bool has_object_store = false;
    std::uint64_t first_seed = 1;  // A seed that has shown a rare bug saves time.
};

constexpr std::array<KnownBug, 27> kKnownBugs = {{
    {Mutant::kOldEpochAccepted, "OldEpochAccepted", kTransactions, "zombie-not-fenced"},
    {Mutant::kAbortCommitsOffsets, "AbortCommitsOffsets", kTransactions, "atomicity"},
    {Mutant::kAbortWritesCommitMarker, "AbortWritesCommitMarker", kTransactions, "dirty-read"},
    {Mutant::kReadsPastStableOffset, "ReadsPastStableOffset", kTransactions, "dirty-read"},
    {Mutant::kTimeoutNeverAborts, "TimeoutNeverAborts", kTransactions, "no-progress"},
    {Mutant::kMarkerEndsAnyTransaction, "MarkerEndsAnyTransaction", kTransactions, ""},
    {Mutant::kCommitNotChecked, "CommitNotChecked", kGroups, "stale-commit"},
    {Mutant::kAssignsBeforeRevocation, "AssignsBeforeRevocation", kGroups, "two-owners"},
    {Mutant::kLatestValueRemoved, "LatestValueRemoved", kCompaction, "record-lost"},
    {Mutant::kTombstoneRemovedEarly, "TombstoneRemovedEarly", kCompaction,
     "tombstone-removed-early"},
    {Mutant::kIdsExpireEarly, "IdsExpireEarly", kExpiry, "expired-early"},
    {Mutant::kIdsNeverExpire, "IdsNeverExpire", kExpiry, "no-progress"},
    {Mutant::kNewFormatTooEarly, "NewFormatTooEarly", kTransactions, "format-too-new", 8, true},
    {Mutant::kFollowerIgnoresOpenTransactions, "FollowerIgnoresOpenTransactions", kTransactions,
     "dirty-read"},
    {Mutant::kCheckpointIgnoresCommits, "CheckpointIgnoresCommits", kTransactions,
     "checkpoint-atomicity", 0, true},
    {Mutant::kCheckpointKeepsOpenTransactions, "CheckpointKeepsOpenTransactions", kTransactions,
     "checkpoint-atomicity", 0, true},
    {Mutant::kCleanerIgnoresCheckpoints, "CleanerIgnoresCheckpoints", kTransactions,
     "checkpoint-broken", 0, true},
    {Mutant::kFailedUploadCommitted, "FailedUploadCommitted", kTransactions, "checkpoint-broken", 0,
     true},
    {Mutant::kExtentLacksAborts, "ExtentLacksAborts", kTransactions, "dirty-read", 0, true},
    {Mutant::kCheckpointPinsNothing, "CheckpointPinsNothing", kPurges, "checkpoint-unpinned", 0,
     true},
    {Mutant::kCheckpointKeepsHalfTopic, "CheckpointKeepsHalfTopic", kTopicOperator,
     "checkpoint-topic-torn", 0, true},
    {Mutant::kShareStateForgetsRuns, "ShareStateForgetsRuns", kQueue, "queue-redelivered"},
    {Mutant::kShareAckBeforeWrite, "ShareAckBeforeWrite", kQueue, "queue-redelivered"},
    {Mutant::kShareLeaderUnconfirmed, "ShareLeaderUnconfirmed", kQueue, "queue-redelivered", 0,
     false, 284},
    {Mutant::kShareLogIgnored, "ShareLogIgnored", kQueue, "queue-redelivered"},
    {Mutant::kOvertakesForwarded, "OvertakesForwarded", kPipeline, "record-order"},
    {Mutant::kEndFromLocalReplica, "EndFromLocalReplica", kReports, "wrong-lag"},
}};

class BrokerMutant : public ::testing::TestWithParam<KnownBug> {
protected:
    ~BrokerMutant() override { set_mutant(Mutant::kNone); }
};

TEST_P(BrokerMutant, ViolatesItsInvariantInARunThatPassesWithoutIt) {
    const KnownBug& bug = GetParam();
    for (std::uint64_t seed = bug.first_seed; seed < bug.first_seed + kMaxMutantSeeds; ++seed) {
        const SimulationOptions options{.seed = seed,
                                        .workloads = {bug.workload},
                                        .has_object_store = bug.has_object_store,
                                        .first_cluster_version = bug.first_cluster_version};
        set_mutant(bug.mutant);
        const std::string violation = simulate(options).violation.value_or("");
        if (!violation.starts_with(bug.invariant)) continue;
        fmt::print("caught at seed {}: {}\n", seed, violation);
        set_mutant(Mutant::kNone);
        EXPECT_EQ(simulate(options).violation.value_or(""), "") << "seed " << seed;
        return;
    }
    ADD_FAILURE() << "no violation of " << bug.invariant << " in " << kMaxMutantSeeds << " seeds";
}

INSTANTIATE_TEST_SUITE_P(Mutants, BrokerMutant, ::testing::ValuesIn(kKnownBugs),
                         [](const auto& each) { return std::string(each.param.name); });

TEST_F(BrokerMutant, AWrongLagIsFoundWithin200OrdinarySeeds) {
    set_mutant(Mutant::kEndFromLocalReplica);
    for (std::uint64_t seed = 1; seed <= 200; ++seed) {
        const std::string violation = simulate(options_for_seed(seed)).violation.value_or("");
        if (!violation.starts_with("wrong-lag")) continue;
        return fmt::print("caught at seed {}: {}\n", seed, violation);
    }
    ADD_FAILURE() << "no seed has a wrong lag";
}

struct PastFault {
    Defect defect;
    const char* name;
    const char* symptom;
    // These two only save time.  The search skips the seeds without the workload, and begins at a
    // seed that has shown the fault before.
    WorkloadKind workload;
    std::uint64_t first_seed = 1;
};

constexpr std::array<PastFault, 9> kPastFaults = {{
    {Defect::kCreationDropsPartitions, "CreationDropsPartitions", "-lost", kTopicOperator, 234},
    {Defect::kRefusedCreationOverwrites, "RefusedCreationOverwrites", "topic-torn", kTopicOperator,
     18},
    {Defect::kAlterLeftUnfinished, "AlterLeftUnfinished", "topic-torn", kTopicOperator, 1067},
    {Defect::kVoterLeavesUnchecked, "VoterLeavesUnchecked", "there is no controller",
     kClusterOperator, 1205},
    {Defect::kRemovalNeedsSpace, "RemovalNeedsSpace", "the space", kSpace, 26},
    {Defect::kRepairIgnoresSpace, "RepairIgnoresSpace", "disk-filled", kSpace, 864},
    {Defect::kTimeSearchUnconfirmed, "TimeSearchUnconfirmed", "lookup-missed", kFetches, 67},
    {Defect::kFetchExceedsMaxBytes, "FetchExceedsMaxBytes", "fetch-too-large", kFetches, 2},
    {Defect::kRecoveryForgetsExtents, "RecoveryForgetsExtents", "record-lost", kBucketOperator,
     415},
}};

class BrokerDefect : public ::testing::TestWithParam<PastFault> {
protected:
    ~BrokerDefect() override { set_mutant(Defect::kNone); }
};

TEST_P(BrokerDefect, IsFoundByTheOrdinarySeeds) {
    constexpr std::uint64_t kSeeds = 2'000;
    const PastFault& fault = GetParam();
    set_mutant(fault.defect);
    for (std::uint64_t i = 0; i < kSeeds; ++i) {
        const SimulationOptions options = options_for_seed((fault.first_seed - 1 + i) % kSeeds + 1);
        if (!options.workloads.contains(fault.workload)) continue;
        const std::string violation = simulate(options).violation.value_or("");
        if (!violation.empty()) fmt::print("seed {}: {}\n", options.seed, violation);
        if (violation.find(fault.symptom) == std::string::npos) continue;
        set_mutant(Defect::kNone);
        EXPECT_EQ(simulate(options).violation.value_or(""), "") << "seed " << options.seed;
        return;
    }
    ADD_FAILURE() << "no violation mentions '" << fault.symptom << "' in " << kSeeds << " seeds";
}

INSTANTIATE_TEST_SUITE_P(Defects, BrokerDefect, ::testing::ValuesIn(kPastFaults),
                         [](const auto& each) { return std::string(each.param.name); });

TEST(BrokerMutants, EachHasAChecker) {
    for (int i = 1; i < static_cast<int>(Mutant::kCount); ++i)
        EXPECT_EQ(std::ranges::count(kKnownBugs, static_cast<Mutant>(i), &KnownBug::mutant), 1)
            << "mutant " << i;
}

}  // namespace
}  // namespace walrus::broker_sim
