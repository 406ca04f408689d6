// Checks progress during each gray failure, and shows that those checks can fail.
#include <gtest/gtest.h>

#include "walrus/cluster/metadata/mutants.h"
#include "walrus/simulator/broker/broker_simulation.h"

namespace walrus::broker_sim {
namespace {

using cluster::Mutant;

std::string violation_with(Mutant mutant, GrayFailure failure, std::uint64_t seed) {
    set_mutant(mutant);
    const SimulationResult result = simulate({.seed = seed,
                                              .gray_failure = failure,
                                              .brokers = seed % 2 == 0 ? 5U : 3U,
                                              .loops = seed / 2 % 2 == 1 ? 3U : 1U});
    set_mutant(Mutant::kNone);
    return result.violation.value_or("");
}

void expect_caught(Mutant mutant, GrayFailure failure) {
    for (std::uint64_t seed = 1; seed <= 8; ++seed) {
        const std::string violation = violation_with(mutant, failure, seed);
        if (violation.empty()) continue;
        fmt::print("caught at seed {}: {}\n", seed, violation);
        EXPECT_EQ(violation_with(Mutant::kNone, failure, seed), "");
        return;
    }
    ADD_FAILURE() << "no run with the mutant had a violation";
}

TEST(SimProgress, ClientsMakeProgressDuringEveryGrayFailure) {
    for (std::size_t failure = 0; failure < kGrayFailureNames.size(); ++failure)
        for (std::uint64_t seed = 1; seed <= 8; ++seed)
            EXPECT_EQ(violation_with(Mutant::kNone, static_cast<GrayFailure>(failure), seed), "")
                << kGrayFailureNames.at(failure) << ", seed " << seed;
}

TEST(SimProgress, ALeaderThatResendsAfterATimeoutIsCaught) {
    expect_caught(Mutant::kResendsOnTimeout, GrayFailure::kFullLinks);
}

TEST(SimProgress, AHungBrokerThatCountsAsHealthyIsCaught) {
    expect_caught(Mutant::kSickCountsAsHealthy, GrayFailure::kHungDisk);
    expect_caught(Mutant::kSickCountsAsHealthy, GrayFailure::kOneWayBlock);
}

TEST(SimReports, AnEmptyReplicaThatCountsIsFoundWithin200OrdinarySeeds) {
    for (std::uint64_t seed = 1; seed <= 200; ++seed) {
        set_mutant(Mutant::kIncompleteReplicaCounts);
        const std::string violation = simulate(options_for_seed(seed)).violation.value_or("");
        set_mutant(Mutant::kNone);
        if (!violation.starts_with("wrong-count")) continue;
        fmt::print("caught at seed {}: {}\n", seed, violation);
        EXPECT_EQ(simulate(options_for_seed(seed)).violation.value_or(""), "");
        return;
    }
    ADD_FAILURE() << "no seed has a wrong count";
}

}  // namespace
}  // namespace walrus::broker_sim
