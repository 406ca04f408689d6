// Raising the cluster version.  A broker whose highest version is 1 stands for an older release.
#include <gtest/gtest.h>

#include <string>

#include "walrus/cluster/member/joining/first_member.h"
#include "walrus/cluster/member/joining/join_message.h"
#include "walrus/cluster/member/member_file.h"
#include "walrus/cluster/member/test_members.h"
#include "walrus/testing/seed.h"

namespace walrus::member {
namespace {

class VersionUpgradeTest : public ::testing::Test {
protected:
    void make_cluster_of_version_1() {
        members_.defaults().max_cluster_version = 1;
        ASSERT_TRUE(members_.make_cluster({1, 2, 3}));
    }

    // Kills the broker and starts a build that supports versions up to `max`.
    Status restart_with(cluster::NodeId id, cluster::ClusterVersion max) {
        if (members_.node(id).member != nullptr) members_.cut_power(id);
        members_.node(id).options.max_cluster_version = max;
        return members_.start(id);
    }

    cluster::VersionState state_at(cluster::NodeId id) {
        return cluster::version_state(members_[id].state().data());
    }

    bool all_reach(cluster::ClusterVersion version) {
        return members_.run_until([&] {
            return members_[1].state().cluster_version() == version &&
                   members_[2].state().cluster_version() == version &&
                   members_[3].state().cluster_version() == version;
        });
    }

    void set_held(bool held) {
        cluster::VersionState state = state_at(1);
        state.held = held;
        ASSERT_TRUE(members_.propose(1, cluster::set_version_state(state)).value().applied());
    }

    cluster::ClusterVersion required_by_file(cluster::NodeId id) {
        const MemberOptions& options = members_.node(id).options;
        return read_member_file(*options.env, options.directory).value()->cluster_version;
    }

    std::uint64_t seed_ = testing::test_seed();
    TestMembers members_{seed_};
};

TEST_F(VersionUpgradeTest, ANewClusterHasTheHighestVersionBeforeItsFirstBrokerIsRegistered) {
    ASSERT_TRUE(members_.bootstrap(1));
    ASSERT_TRUE(members_.start(1));
    ASSERT_TRUE(members_.run_until([&] { return members_[1].state().node(1) != nullptr; }));
    EXPECT_EQ(members_[1].state().cluster_version(), cluster::kMaxClusterVersion);
    EXPECT_LT(state_at(1).entry_version, members_[1].state().node(1)->version);
}

TEST_F(VersionUpgradeTest, AnOlderBuildRejectsARestoredClusterWhoseVersionIsHeld) {
    members_.defaults().max_cluster_version = 2;
    ASSERT_TRUE(members_.make_cluster({1}));
    ASSERT_EQ(members_[1].state().cluster_version(), 2U);
    MemberOptions& options = members_.node(2).options;
    options.max_cluster_version = cluster::kMaxClusterVersion;
    options.hold_cluster_version = true;
    ASSERT_TRUE(make_first_member(options, [&](cluster::ReplicaId) -> Result<FirstContent> {
        return FirstContent{.metadata = members_[1].state().data()};
    }));
    ASSERT_EQ(required_by_file(2), 2U);
    EXPECT_EQ(restart_with(2, 1).error().code, Errc::kUnsupported);
}

TEST_F(VersionUpgradeTest, TheVersionIsRaisedOnlyAfterTheLastBrokerIsUpgraded) {
    make_cluster_of_version_1();
    for (const cluster::NodeId id : {1U, 2U}) {
        ASSERT_TRUE(restart_with(id, 2));
        members_.run_for(10'000);
        EXPECT_EQ(state_at(id).target, 1U);
        EXPECT_EQ(required_by_file(id), 1U);
    }
    ASSERT_TRUE(restart_with(3, 2));
    ASSERT_TRUE(all_reach(2));
    for (const cluster::NodeId id : {1U, 2U, 3U}) EXPECT_EQ(required_by_file(id), 2U);
    EXPECT_EQ(restart_with(3, 1).error().code, Errc::kUnsupported);
    EXPECT_TRUE(restart_with(3, 2));
}

TEST_F(VersionUpgradeTest, TheAnnouncementOfABrokerThatWasRolledBackDoesNotCount) {
    make_cluster_of_version_1();
    ASSERT_TRUE(restart_with(1, 2));
    members_.run_for(10'000);
    ASSERT_TRUE(restart_with(1, 1));
    members_.run_for(10'000);
    ASSERT_TRUE(restart_with(2, 2));
    ASSERT_TRUE(restart_with(3, 2));
    members_.run_for(10'000);
    EXPECT_EQ(state_at(2).target, 1U);
}

TEST_F(VersionUpgradeTest, ABrokerThatIsDownKeepsTheVersionFromRising) {
    make_cluster_of_version_1();
    ASSERT_TRUE(restart_with(1, 2));
    members_.run_for(10'000);
    members_.kill(1);
    ASSERT_TRUE(restart_with(2, 2));
    ASSERT_TRUE(restart_with(3, 2));
    members_.run_for(10'000);
    EXPECT_EQ(state_at(2).target, 1U);
    EXPECT_TRUE(restart_with(1, 1));
}

TEST_F(VersionUpgradeTest, AHeldVersionAllowsARollbackAndRisesWhenReleased) {
    make_cluster_of_version_1();
    set_held(true);
    for (const cluster::NodeId id : {1U, 2U, 3U}) ASSERT_TRUE(restart_with(id, 2));
    members_.run_for(10'000);
    ASSERT_TRUE(restart_with(2, 1));
    ASSERT_TRUE(restart_with(2, 2));
    members_.run_for(10'000);
    EXPECT_EQ(state_at(1).target, 1U);
    set_held(false);
    EXPECT_TRUE(all_reach(2));
}

TEST_F(VersionUpgradeTest, OneBrokerHoldsTheVersionWithItsSetting) {
    make_cluster_of_version_1();
    members_.node(2).options.hold_cluster_version = true;
    for (const cluster::NodeId id : {1U, 2U, 3U}) ASSERT_TRUE(restart_with(id, 2));
    members_.run_for(10'000);
    EXPECT_EQ(state_at(1).target, 1U);
    members_.node(2).options.hold_cluster_version = false;
    ASSERT_TRUE(restart_with(2, 2));
    EXPECT_TRUE(all_reach(2));
}

TEST_F(VersionUpgradeTest, TheVersionRisesToWhatAllBrokersSupport) {
    make_cluster_of_version_1();
    ASSERT_TRUE(restart_with(1, 4));
    ASSERT_TRUE(restart_with(2, 2));
    ASSERT_TRUE(restart_with(3, 3));
    ASSERT_TRUE(all_reach(2));
    ASSERT_TRUE(restart_with(2, 4));
    EXPECT_TRUE(all_reach(3));
}

TEST_F(VersionUpgradeTest, AnOlderBrokerCannotJoinAfterTheVersionWasRaised) {
    ASSERT_TRUE(members_.make_cluster({1, 2, 3}));
    EXPECT_EQ(required_by_file(3), cluster::kMaxClusterVersion);
    members_.defaults().max_cluster_version = 1;
    const Status joined = members_.join(4, TestMembers::address_of(1));
    ASSERT_FALSE(joined);
    EXPECT_NE(joined.error().message.find("requires version " +
                                          std::to_string(cluster::kMaxClusterVersion)),
              std::string::npos);
    EXPECT_EQ(members_[1].state().node(4), nullptr);
}

// Upgrades, rollbacks and power cuts fall into every phase of the procedure.
TEST_F(VersionUpgradeTest, NoBrokerEverRunsInAClusterWhoseVersionItDoesNotSupport) {
    SeededRandom random(seed_);
    for (int round = 0; round < 12; ++round) {
        TestMembers members(random.next());
        members.defaults().max_cluster_version = 1;
        ASSERT_TRUE(members.make_cluster({1, 2, 3}));
        const auto restart = [&](cluster::NodeId id, cluster::ClusterVersion max) {
            if (members.node(id).member != nullptr) members.cut_power(id);
            members.node(id).options.max_cluster_version = max;
            return static_cast<bool>(members.start(id));
        };
        const auto state = [&] { return cluster::version_state(members[1].state().data()); };
        for (const cluster::NodeId id : {1U, 2U, 3U}) ASSERT_TRUE(restart(id, 2));
        ASSERT_TRUE(members.run_until([&] { return state().target == 2; }));
        members.run_for(random.next() % 120);
        const cluster::NodeId victim = 2 + random.next() % 2;
        if (restart(victim, 1)) {
            members.run_for(10'000);
            ASSERT_EQ(state().target, 1U) << "round " << round;
            // The attempt was abandoned, so the other brokers can be rolled back, too.
            ASSERT_TRUE(restart(1, 1));
            ASSERT_TRUE(restart(1, 2));
        }
        ASSERT_TRUE(restart(victim, 2));
        ASSERT_TRUE(members.run_until([&] { return state().current == 2; }));
    }
}

TEST(ClusterVersionFormatTest, TheMetadataEntriesAreKeysWithNumbers) {
    const cluster::Note state =
        cluster::set_version_state({.current = 1, .target = 2, .held = true, .entry_version = 7})
            .notes.at(0);
    EXPECT_EQ(state, (cluster::Note{"cluster/version", "current=1 target=2 held=1", 7}));
    const cluster::Note support =
        cluster::announce_version_support(3, {.boot = 9, .max = 2, .confirmed = 7}).notes.at(0);
    EXPECT_EQ(support, (cluster::Note{"cluster/version/3", "boot=9 max=2 holds=0 confirmed=7"}));
}

TEST(ClusterVersionFormatTest, KeysOfLaterBuildsAreIgnoredAndASnapshotKeepsTheVersion) {
    cluster::ClusterState state;
    const cluster::SetNotes set{{{"cluster/version", "currently=9 current=3 other=x"}}};
    ASSERT_TRUE(state.apply(1, cluster::Command{.body = set}).applied());
    EXPECT_EQ(state.cluster_version(), 3U);
    EXPECT_EQ(cluster::ClusterState::restore(as_bytes(state.snapshot())).value().cluster_version(),
              3U);
}

TEST(ClusterVersionFormatTest, TheMemberFileKeepsVersion4UntilTheClusterVersionRises) {
    using namespace std::string_literals;
    const std::string body = "\2\0\5\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0\0\0\0\0"s;
    MemberFile file{.cluster = 5, .node = 2};
    std::string bytes = encode(file);
    EXPECT_EQ(bytes.substr(0, bytes.size() - 4), "WMBR\4" + body);
    file.cluster_version = 2;
    bytes = encode(file);
    EXPECT_EQ(bytes.substr(0, bytes.size() - 4), "WMBR\5" + body + "\2\0\0\0"s);
    EXPECT_EQ(decode_member_file(bytes).value(), file);
}

TEST(ClusterVersionFormatTest, JoinMessagesKeepVersion1ForClusterVersion1) {
    EXPECT_EQ(encode(JoinQuestion{}).front(), 1);
    EXPECT_EQ(encode(JoinAnswer{}).front(), 1);
    const JoinQuestion question{.node = 2, .max_cluster_version = 2};
    EXPECT_EQ(decode_join_question(encode(question)).value(), question);
    const JoinAnswer answer{.kind = JoinAnswer::Kind::kAccepted, .cluster_version = 2};
    EXPECT_EQ(decode_join_answer(encode(answer)).value(), answer);
}

}  // namespace
}  // namespace walrus::member
