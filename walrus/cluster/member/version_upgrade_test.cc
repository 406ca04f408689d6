// Raising the cluster version.  A broker whose highest version is 8 stands for the previous
// release.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <string>

#include "walrus/cluster/member/joining/join_message.h"
#include "walrus/cluster/member/member_file.h"
#include "walrus/cluster/member/test_members.h"
#include "walrus/testing/seed.h"

namespace walrus::member {
namespace {

class VersionUpgradeTest : public ::testing::Test {
protected:
    void make_cluster_of_version_8() {
        members_.defaults().max_cluster_version = 8;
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

    // Stops all brokers with their data at version 6.  Returns the controller, which has begun the
    // conversion in its own log and must not start again before the others.
    cluster::NodeId stop_at_version_6() {
        const cluster::NodeId controller = members_[1].controller();
        members_.network().set_delay_ms(20);
        members_[controller].propose(
            cluster::set_version_state({6, 6, true, state_at(1).entry_version}),
            [](const auto&) {});
        EXPECT_TRUE(members_.run_until([&] { return state_at(controller).current == 6; }));
        for (const cluster::NodeId id : {1U, 2U, 3U}) {
            members_.kill(id);
            const MemberOptions& options = members_.node(id).options;
            MemberFile file = read_member_file(*options.env, options.directory).value().value();
            file.cluster_version = 6;
            EXPECT_TRUE(write_member_file(*options.env, options.directory, file));
        }
        members_.run_for(1'000);
        return controller;
    }

    std::uint64_t seed_ = testing::test_seed();
    TestMembers members_{seed_};
};

TEST_F(VersionUpgradeTest, ANewClusterHasTheHighestVersionBeforeItsFirstBrokerIsRegistered) {
    members_.defaults().hold_cluster_version = true;
    ASSERT_TRUE(members_.bootstrap(1));
    ASSERT_TRUE(members_.start(1));
    ASSERT_TRUE(members_.run_until([&] { return members_[1].state().node(1) != nullptr; }));
    EXPECT_EQ(members_[1].state().cluster_version(), cluster::kMaxClusterVersion);
    EXPECT_LT(state_at(1).entry_version, members_[1].state().node(1)->version);
}

TEST_F(VersionUpgradeTest, AMajorityConvertsOlderDataDespiteAHold) {
    members_.defaults().hold_cluster_version = true;
    ASSERT_TRUE(members_.make_cluster({1, 2, 3}));
    const cluster::NodeId gone = stop_at_version_6();
    const cluster::NodeId first = gone % 3 + 1;
    const cluster::NodeId second = first % 3 + 1;
    ASSERT_TRUE(members_.start(first));
    members_.run_for(10'000);
    EXPECT_EQ(required_by_file(first), 6U) << "a single broker can still be rolled back";

    ASSERT_TRUE(members_.start(second));
    ASSERT_TRUE(members_.run_until([&] { return state_at(first).held; }));
    EXPECT_EQ(state_at(first).current, 6U);
    EXPECT_EQ(members_[first].controller(), cluster::kNobody);
    ASSERT_TRUE(
        members_.run_until([&] { return members_[first].controller() != cluster::kNobody; }));
    EXPECT_EQ(state_at(first).current, cluster::kMaxClusterVersion);
    EXPECT_TRUE(state_at(first).held);
    members_.run_for(1'000);
    for (const cluster::NodeId id : {first, second})
        EXPECT_EQ(required_by_file(id), cluster::kMaxClusterVersion);

    ASSERT_TRUE(members_.start(gone));
    EXPECT_TRUE(members_.wait_for_live(3));
    EXPECT_EQ(required_by_file(gone), cluster::kMaxClusterVersion);
}

TEST_F(VersionUpgradeTest, TheVersionIsRaisedOnlyAfterTheLastBrokerIsUpgraded) {
    make_cluster_of_version_8();
    for (const cluster::NodeId id : {1U, 2U}) {
        ASSERT_TRUE(restart_with(id, 9));
        members_.run_for(10'000);
        EXPECT_EQ(state_at(id).target, 8U);
        EXPECT_EQ(required_by_file(id), 8U);
    }
    ASSERT_TRUE(restart_with(3, 9));
    ASSERT_TRUE(all_reach(9));
    for (const cluster::NodeId id : {1U, 2U, 3U}) EXPECT_EQ(required_by_file(id), 9U);
    EXPECT_EQ(restart_with(3, 8).error().code, Errc::kUnsupported);
    EXPECT_TRUE(restart_with(3, 9));
}

TEST_F(VersionUpgradeTest, TheAnnouncementOfABrokerThatWasRolledBackDoesNotCount) {
    make_cluster_of_version_8();
    ASSERT_TRUE(restart_with(1, 9));
    members_.run_for(10'000);
    ASSERT_TRUE(restart_with(1, 8));
    members_.run_for(10'000);
    ASSERT_TRUE(restart_with(2, 9));
    ASSERT_TRUE(restart_with(3, 9));
    members_.run_for(10'000);
    EXPECT_EQ(state_at(2).target, 8U);
}

TEST_F(VersionUpgradeTest, ABrokerThatIsDownKeepsTheVersionFromRising) {
    make_cluster_of_version_8();
    ASSERT_TRUE(restart_with(1, 9));
    members_.run_for(10'000);
    members_.kill(1);
    ASSERT_TRUE(restart_with(2, 9));
    ASSERT_TRUE(restart_with(3, 9));
    members_.run_for(10'000);
    EXPECT_EQ(state_at(2).target, 8U);
    EXPECT_TRUE(restart_with(1, 8));
}

TEST_F(VersionUpgradeTest, AHeldVersionAllowsARollbackAndRisesWhenReleased) {
    make_cluster_of_version_8();
    set_held(true);
    for (const cluster::NodeId id : {1U, 2U, 3U}) ASSERT_TRUE(restart_with(id, 9));
    members_.run_for(10'000);
    ASSERT_TRUE(restart_with(2, 8));
    ASSERT_TRUE(restart_with(2, 9));
    members_.run_for(10'000);
    EXPECT_EQ(state_at(1).target, 8U);
    set_held(false);
    EXPECT_TRUE(all_reach(9));
}

TEST_F(VersionUpgradeTest, OneBrokerHoldsTheVersionWithItsSetting) {
    make_cluster_of_version_8();
    members_.node(2).options.hold_cluster_version = true;
    for (const cluster::NodeId id : {1U, 2U, 3U}) ASSERT_TRUE(restart_with(id, 9));
    members_.run_for(10'000);
    EXPECT_EQ(state_at(1).target, 8U);
    members_.node(2).options.hold_cluster_version = false;
    ASSERT_TRUE(restart_with(2, 9));
    EXPECT_TRUE(all_reach(9));
}

TEST_F(VersionUpgradeTest, TheVersionRisesToWhatAllBrokersSupport) {
    make_cluster_of_version_8();
    ASSERT_TRUE(restart_with(1, 11));
    ASSERT_TRUE(restart_with(2, 9));
    ASSERT_TRUE(restart_with(3, 10));
    ASSERT_TRUE(all_reach(9));
    ASSERT_TRUE(restart_with(2, 11));
    EXPECT_TRUE(all_reach(10));
}

TEST_F(VersionUpgradeTest, AnOlderBrokerCannotJoinAfterTheVersionWasRaised) {
    ASSERT_TRUE(members_.make_cluster({1, 2, 3}));
    EXPECT_EQ(required_by_file(3), cluster::kMaxClusterVersion);
    members_.defaults().max_cluster_version = 8;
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
        members.defaults().max_cluster_version = 8;
        ASSERT_TRUE(members.make_cluster({1, 2, 3}));
        const auto restart = [&](cluster::NodeId id, cluster::ClusterVersion max) {
            if (members.node(id).member != nullptr) members.cut_power(id);
            members.node(id).options.max_cluster_version = max;
            return static_cast<bool>(members.start(id));
        };
        const auto state = [&] { return cluster::version_state(members[1].state().data()); };
        for (const cluster::NodeId id : {1U, 2U, 3U}) ASSERT_TRUE(restart(id, 9));
        ASSERT_TRUE(members.run_until([&] { return state().target == 9; }));
        members.run_for(random.next() % 120);
        const cluster::NodeId victim = 2 + random.next() % 2;
        if (restart(victim, 8)) {
            members.run_for(10'000);
            ASSERT_EQ(state().target, 8U) << "round " << round;
            // The attempt was abandoned, so the other brokers can be rolled back, too.
            ASSERT_TRUE(restart(1, 8));
            ASSERT_TRUE(restart(1, 9));
        }
        ASSERT_TRUE(restart(victim, 9));
        ASSERT_TRUE(members.run_until([&] { return state().current == 9; }));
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

TEST(ClusterVersionFormatTest, TheConversionFitsIntoTheFullMetadataOfVersion1) {
    cluster::ClusterState state;
    const auto apply = [&](cluster::SetNotes command) {
        return state.apply(state.applied_index() + 1, cluster::Command{.body = std::move(command)});
    };
    for (std::size_t size = 1 << 18; size > 0;)
        if (!apply({{{fmt::format("group/{}", state.applied_index()), std::string(size, 'x')}}})
                 .applied())
            size /= 2;
    ASSERT_EQ(apply(cluster::set_version_state({9, 9})).outcome, cluster::Outcome::kLimit);
    EXPECT_TRUE(apply(cluster::convert_cluster({}, 9)).applied());
    EXPECT_TRUE(state.is_served());
}

TEST(ClusterVersionFormatTest, TheMemberFileHasTheClusterVersion) {
    using namespace std::string_literals;
    const std::string body = "\2\0\5\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0\0\0\0\0"s;
    const MemberFile file{.cluster = 5, .node = 2, .cluster_version = 2};
    const std::string bytes = encode(file);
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
