// A checker that never fails proves nothing: known bugs of Raft and of its store, compiled in
// (raft/mutants.h, raft/storage/mutants.h), must be caught by the whole simulation, with real
// stores on simulated disks.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdio>
#include <string>
#include <variant>

#include "walrus/raft/mutants.h"
#include "walrus/raft/storage/mutants.h"
#include "walrus/simulator/sim_cluster.h"

namespace walrus::testing {
namespace {

using RaftMutant = raft::Mutant;
using StoreMutant = raft_storage::Mutant;

struct Bug {
    std::variant<RaftMutant, StoreMutant> mutant;
    const char* name;
    std::uint64_t max_seeds;
};

constexpr Bug kBugs[] = {
    {RaftMutant::kReplyBeforePersist, "ReplyBeforePersist", 40},
    {RaftMutant::kCountOwnUnpersisted, "CountOwnUnpersisted", 40},
    {RaftMutant::kForgetVote, "ForgetVote", 400},
    {RaftMutant::kVoteForStaleLog, "VoteForStaleLog", 40},
    {RaftMutant::kTruncateOnMatch, "TruncateOnMatch", 40},
    {RaftMutant::kHeartbeatCommitUnclamped, "HeartbeatCommitUnclamped", 100},
    {RaftMutant::kSnapshotForgetsConf, "SnapshotForgetsConf", 100},
    {RaftMutant::kReadWithoutQuorum, "ReadWithoutQuorum", 40},
    {RaftMutant::kReadBeforeNoop, "ReadBeforeNoop", 40},
    {RaftMutant::kSelfVoteBeforePersist, "SelfVoteBeforePersist", 40},
    {RaftMutant::kJointCountsNewOnly, "JointCountsNewOnly", 40},
    {RaftMutant::kConfKeptAfterTruncation, "ConfKeptAfterTruncation", 200},
    {RaftMutant::kNonMemberRefusesVotes, "NonMemberRefusesVotes", 500},
    {RaftMutant::kStepDownReportsLost, "StepDownReportsLost", 40},
    {StoreMutant::kAcceptedIsDurable, "AcceptedIsDurable", 40},
    {StoreMutant::kSnapshotBytesNotSynced, "SnapshotBytesNotSynced", 40},
    {StoreMutant::kSnapshotNameNotSynced, "SnapshotNameNotSynced", 40},
    {StoreMutant::kOldSnapshotGoesEarly, "OldSnapshotGoesEarly", 100},
    {StoreMutant::kDamageIsATornTail, "DamageIsATornTail", 200},
    {StoreMutant::kBlankDiskIsFormatted, "BlankDiskIsFormatted", 40},
    {StoreMutant::kForgetsAtSecondRestart, "ForgetsAtSecondRestart", 40},
};

void switch_on(const std::variant<RaftMutant, StoreMutant>& mutant) {
    std::visit([](auto chosen) { set_mutant(chosen); }, mutant);
}

SimClusterOptions options_of(std::uint64_t seed) {
    const std::size_t voters = seed % 3 == 0 ? 5 : 3;
    return {.seed = seed, .voters = voters, .seconds = 60, .fault_every_ms = 500};
}

// Expects that one of the first seeds violates a promise, and says which.
void expect_caught(std::uint64_t max_seeds, bool wiped_return = false) {
    for (std::uint64_t seed = 1; seed <= max_seeds; ++seed) {
        SimClusterOptions options = options_of(seed);
        options.wiped_return = wiped_return;
        const SimClusterResult result = SimCluster(options).run();
        if (!result.violation) continue;
        std::printf("caught at seed %llu: %s\n", static_cast<unsigned long long>(seed),
                    result.violation->substr(0, result.violation->find('\n')).c_str());
        return;
    }
    ADD_FAILURE() << "not caught within " << max_seeds << " seeds";
}

class SimMutant : public ::testing::TestWithParam<Bug> {
protected:
    SimMutant() { switch_on(GetParam().mutant); }
    ~SimMutant() override {
        set_mutant(RaftMutant::kNone);
        set_mutant(StoreMutant::kNone);
    }
};

TEST_P(SimMutant, IsCaught) {
    expect_caught(GetParam().max_seeds);
}

INSTANTIATE_TEST_SUITE_P(Mutants, SimMutant, ::testing::ValuesIn(kBugs),
                         [](const auto& param) { return std::string(param.param.name); });

// Trap 14 itself, with every line of the code right: who lost its disk and comes back under its old
// id may have promised what it does not know any more.
TEST(SimMutants, AWipedNodeThatComesBackUnderItsIdIsCaught) {
    expect_caught(40, true);
}

TEST(SimMutants, EachOfTheStoreHasAChecker) {
    for (int i = 1; i < static_cast<int>(StoreMutant::kCount); ++i) {
        const auto mutant = static_cast<StoreMutant>(i);
        EXPECT_TRUE(std::ranges::any_of(
            kBugs, [&](const Bug& bug) { return bug.mutant == decltype(bug.mutant){mutant}; }))
            << "mutant " << i;
    }
}

TEST(SimMutants, WithoutOneTheSameSeedsAreSilent) {
    for (std::uint64_t seed = 1; seed <= 20; ++seed) {
        const SimClusterResult result = SimCluster(options_of(seed)).run();
        EXPECT_FALSE(result.violation) << "seed " << seed << ": " << *result.violation;
    }
}

}  // namespace
}  // namespace walrus::testing
