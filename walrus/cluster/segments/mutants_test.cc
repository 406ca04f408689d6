// Every mutant must be caught: by the exhaustive search, or by its own scenario.
#include "walrus/cluster/metadata/mutants.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdio>
#include <string>

#include "walrus/cluster/metadata/cluster_state.h"
#include "walrus/cluster/segments/testing/producer_scenario.h"
#include "walrus/cluster/segments/testing/seal_search.h"
#include "walrus/cluster/segments/testing/test_nodes.h"

namespace walrus::cluster {
namespace {

// Switches a mutant on for one scope.
class WithMutant {
public:
    explicit WithMutant(Mutant mutant) { set_mutant(mutant); }
    ~WithMutant() { set_mutant(Mutant::kNone); }
    WithMutant(const WithMutant&) = delete;
    WithMutant& operator=(const WithMutant&) = delete;
};

struct BySearch {
    Mutant mutant;
    const char* name;
    const char* invariant;  // The one that must be seen broken.
    SearchOptions options;
};

constexpr BySearch kBySearch[] = {
    {Mutant::kFenceOneTooFew, "FenceOneTooFew", "I6", {.batches = 1, .seals = 1}},
    {Mutant::kFenceDoesNotPromise, "FenceDoesNotPromise", "I6", {.batches = 1, .seals = 1}},
    {Mutant::kPromiseNotPersisted,
     "PromiseNotPersisted",
     "I6",
     {.batches = 1, .seals = 1, .crashes = 1, .slow_disk = true}},
    {Mutant::kAckAfterPromise,
     "AckAfterPromise",
     "I4",
     {.batches = 1, .seals = 1, .slow_disk = true}},
    {Mutant::kOldEpochAccepted, "OldEpochAccepted", "I4", {.batches = 1, .seals = 1}},
    {Mutant::kServesAfterFence, "ServesAfterFence", "I4", {.batches = 1, .seals = 1}},
    {Mutant::kFenceWithoutRead, "FenceWithoutRead", "I6", {.batches = 1, .seals = 1}},
    {Mutant::kLengthIsShortest, "LengthIsShortest", "I6", {.batches = 1, .seals = 1}},
    {Mutant::kWipedDiskCounts, "WipedDiskCounts", "I6", {.batches = 1, .seals = 1, .wipes = 1}},
    {Mutant::kLossyReplyCounts,
     "LossyReplyCounts",
     "I6",
     {.batches = 1, .seals = 1, .crashes = 1, .forgetful_disk = true}},
    {Mutant::kSealWithoutCas, "SealWithoutCas", "I5", {.batches = 1, .seals = 2}},
    {Mutant::kSealBeforeCopy, "SealBeforeCopy", "I7", {.batches = 1, .seals = 1}},
    {Mutant::kAckBeforeDurable,
     "AckBeforeDurable",
     "I3",
     {.batches = 1, .seals = 0, .slow_disk = true}},
    {Mutant::kAckQuorumOneTooFew, "AckQuorumOneTooFew", "I3", {.batches = 1, .seals = 0}},
    {Mutant::kLeaderResumes, "LeaderResumes", "I1", {.batches = 1, .seals = 0, .crashes = 1}},
    {Mutant::kGapAccepted, "GapAccepted", "I2", {.batches = 2, .seals = 0}},
    {Mutant::kRolloverBeforeDrain,
     "RolloverBeforeDrain",
     "I6",
     {.batches = 1, .seals = 0, .rollover = true}},
    {Mutant::kTailKeptAtSeal, "TailKeptAtSeal", "I2", {.batches = 1, .seals = 1}},
    {Mutant::kShowsWhatIsDurable, "ShowsWhatIsDurable", "I8", {.batches = 1, .seals = 1}},
};

// What one segment of three replicas cannot show: simulator/sim_segment_mutants_test.cc.
constexpr Mutant kInWholeNodes[] = {
    Mutant::kDropByOldMetadata, Mutant::kFinalByOldLeader, Mutant::kConfirmsWhileRollingOver,
    Mutant::kOpenWithoutCas,    Mutant::kCursorWithoutCas, Mutant::kIdsOfTheProcess,
    Mutant::kSnapshotForgets,   Mutant::kResendsOnTimeout,
};

class ClusterMutantBySearch : public ::testing::TestWithParam<BySearch> {};

TEST_P(ClusterMutantBySearch, IsCaught) {
    const WithMutant on(GetParam().mutant);
    const SearchResult result = search_seal(GetParam().options);
    ASSERT_TRUE(result.violation) << "not caught in " << result.states << " states";
    std::printf("after %llu states: %s\n", static_cast<unsigned long long>(result.states),
                result.violation->c_str());
    const std::string broken = result.violation->substr(0, result.violation->find(':'));
    EXPECT_NE(broken.find(GetParam().invariant), std::string::npos) << broken;
    EXPECT_LT(result.states, 100'000u);
}

INSTANTIATE_TEST_SUITE_P(Mutants, ClusterMutantBySearch, ::testing::ValuesIn(kBySearch),
                         [](const auto& param) { return std::string(param.param.name); });

TEST(ClusterMutants, ANewLeaderWithoutTheProducersStateIsCaught) {
    EXPECT_EQ(retry_after_leader_change(), "");
    const WithMutant on(Mutant::kProducersForgotten);
    EXPECT_NE(retry_after_leader_change(), "");
}

// Trap 15: who asks again because no answer came gets the answer, not a second effect.
std::string command_twice() {
    ClusterState state;
    const Command command{{.client = 7, .sequence = 1}, InitProducer{"p"}};
    const CommandResult first = state.apply(1, command);
    const CommandResult second = state.apply(2, command);
    const NamedProducer& producer = state.data().producers.at("p");
    return second == first && producer.epoch == first.producer_epoch ? "" : "it took effect twice";
}

TEST(ClusterMutants, ACommandThatTakesEffectTwiceIsCaught) {
    EXPECT_EQ(command_twice(), "");
    const WithMutant on(Mutant::kCommandsNotRemembered);
    EXPECT_NE(command_twice(), "");
}

bool hung_follower_gets_to_lead() {
    TestNodes nodes(3);
    const TopicId topic = nodes.create_topic(2);
    nodes.disk(3).write_ticks = TestDisk::kHung;
    nodes.append(topic, "a");
    nodes.run(100);
    return nodes.last(topic).leader.node == 3;
}

TEST(ClusterMutants, AHungBrokerThatCountsAsHealthyIsCaught) {
    EXPECT_FALSE(hung_follower_gets_to_lead());
    const WithMutant on(Mutant::kSickCountsAsHealthy);
    EXPECT_TRUE(hung_follower_gets_to_lead());
}

// Brokers 2 and 3 lose their records, and the partition is assigned to them before they refill.
bool reassignment_drops_the_only_complete_replica() {
    TestNodes nodes(3);
    const TopicId topic = nodes.create_topic(1, {.limits = {.max_records = 1}});
    nodes.append(topic, "a");
    nodes.run(100);
    nodes.lose = [](const Message& message) {
        return std::holds_alternative<ReadRequest>(message.body);
    };
    for (const NodeId id : {2U, 3U}) {
        nodes.disk(id).copies.erase({topic, 1});
        nodes.start(id);
    }
    nodes.run(100);
    const TopicConfig config{.replication_factor = 2, .assigned = {2, 3}};
    EXPECT_TRUE(
        nodes.apply(UpdateTopic{topic, nodes.state().topic(topic)->version, config}).applied());
    nodes.run(100);
    return !nodes.state().segment({topic, 1})->has_replica(1);
}

TEST(ClusterMutants, AnIncompleteReplicaThatCountsIsCaught) {
    EXPECT_FALSE(reassignment_drops_the_only_complete_replica());
    const WithMutant on(Mutant::kIncompleteReplicaCounts);
    EXPECT_TRUE(reassignment_drops_the_only_complete_replica());
}

TEST(ClusterMutants, EachHasAChecker) {
    for (int i = 1; i < static_cast<int>(Mutant::kCount); ++i) {
        const auto mutant = static_cast<Mutant>(i);
        const bool covered =
            mutant == Mutant::kProducersForgotten || mutant == Mutant::kCommandsNotRemembered ||
            mutant == Mutant::kSickCountsAsHealthy || mutant == Mutant::kIncompleteReplicaCounts ||
            std::ranges::count(kInWholeNodes, mutant) == 1 ||
            std::ranges::any_of(kBySearch, [&](const auto& row) { return row.mutant == mutant; });
        EXPECT_TRUE(covered) << "mutant " << i;
    }
}

TEST(ClusterMutants, WithoutOneTheSameSearchesAreSilent) {
    for (const BySearch& row : kBySearch) {
        SearchOptions options = row.options;
        options.max_states = 100'000;  // Far more than it takes to catch any mutant.
        const SearchResult result = search_seal(options);
        EXPECT_FALSE(result.violation) << row.name << ": " << *result.violation;
    }
}

}  // namespace
}  // namespace walrus::cluster
