// Brokers whose disks fill up.
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "walrus/cluster/member/test_members.h"
#include "walrus/testing/seed.h"

namespace walrus::member {
namespace {

class FullDisksTest : public ::testing::Test {
protected:
    static constexpr std::uint64_t kDiskBytes = 14 << 20;

    // Gives the broker a small disk that it measures.
    void limit_disk(cluster::NodeId id) {
        TestNode& node = members_.node(id);
        node.disk->set_capacity(kDiskBytes);
        node.options.disk_space = [&node](const std::string&) {
            return env::DiskSpace{kDiskBytes - node.disk->used_bytes(), kDiskBytes};
        };
    }
    // Appends records until the leader would reject a producer.
    void fill(cluster::TopicId topic) {
        while (admits(topic)) {
            ASSERT_TRUE(members_.append(topic, record_));
            members_.run_for(100);
        }
    }
    bool admits(cluster::TopicId topic) {
        const ClusterMember& leader = *members_.leader_of(topic);
        return leader.check_disk_budget(*leader.state().topic(topic)).has_value();
    }
    void remove(cluster::TopicId topic) {
        const auto result = members_.propose(
            1, cluster::DeleteTopic{topic, members_[1].state().topic(topic)->version});
        ASSERT_TRUE(result && result->applied());
    }

    const std::string record_ = std::string(100'000, 'x');
    bool is_stalled_ = false;
    TestMembers members_{testing::test_seed()};
};

TEST_F(FullDisksTest, ALeaderWithSpaceRejectsProducersIfItsFollowersAreFull) {
    limit_disk(2);
    limit_disk(3);
    ASSERT_TRUE(members_.make_cluster({1, 2, 3}));
    const cluster::TopicId large = members_.create_topic(1, "large", triple_config());
    const cluster::TopicId other = members_.create_topic(1, "other", triple_config());
    fill(large);
    members_.run_for(5'000);
    EXPECT_EQ(members_.leader_of(large), &members_[1]);
    EXPECT_FALSE(admits(other));
    remove(large);
    EXPECT_TRUE(members_.run_until([&] { return admits(other); }, 2'000));
}

TEST_F(FullDisksTest, RepairPausesBeforeTheDiskIsFullAndResumesWithSpace) {
    limit_disk(4);
    members_.defaults().repair.balances_replicas = false;
    ASSERT_TRUE(members_.make_cluster({1, 2, 3}));
    cluster::TopicConfig config = triple_config();
    config.limits.max_records = 5;
    const cluster::TopicId large = members_.create_topic(1, "large", config);
    const cluster::TopicId other = members_.create_topic(1, "other", config);
    for (int i = 0; i < 160; ++i) ASSERT_TRUE(members_.append(i < 140 ? large : other, record_));
    ASSERT_TRUE(members_.join(4, TestMembers::address_of(1)));
    ASSERT_TRUE(members_.start(4));
    ASSERT_TRUE(members_.wait_for_live(4));
    members_.kill(3);
    EXPECT_FALSE(members_.run_until([&] { return !members_[4].space(); }, 25'000));
    EXPECT_GT(members_[4].repair_stats().received.bytes, kDiskBytes / 4);
    EXPECT_LT(members_[4].disk_balance().copy_headroom_bytes, 5 * record_.size());
    remove(large);
    EXPECT_TRUE(members_.run_until([&] {
        return members_[1].state().segment({other, 4})->has_replica(4);
    }));
}

TEST_F(FullDisksTest, TheMetadataLogStaysWithinTheReserve) {
    limit_disk(1);
    ASSERT_TRUE(members_.make_cluster({1}));
    fill(members_.create_topic(1, "large", single_config()));
    const std::string text(8'000, 'n');
    for (std::uint64_t written = 0; written < kDiskBytes / 2; written += text.size()) {
        const auto result = members_.propose(1, cluster::SetNotes{{{"note", text}}});
        ASSERT_TRUE(result && result->applied()) << written;
    }
}

// The log counts as stalled until the next tick, and no snapshot begins in that time.
TEST_F(FullDisksTest, ABurstAfterAStallOfTheMetadataLogWaitsForASnapshot) {
    limit_disk(1);
    members_.node(1).options.may_flush = [this](const auto&) { return !is_stalled_; };
    ASSERT_TRUE(members_.make_cluster({1}));
    fill(members_.create_topic(1, "large", single_config()));
    const cluster::SetNotes command{{{"note", std::string(8'000, 'n')}}};
    const auto longest_log_of_a_burst = [&] {
        std::uint64_t entries = 0;
        for (int i = 0; i < 400; ++i) {
            EXPECT_TRUE(members_.propose(1, command));
            entries = std::max(entries, members_[1].metadata_facts().log_entries);
        }
        return entries;
    };
    const std::uint64_t usual = longest_log_of_a_burst();
    ASSERT_LT(usual, 100U);

    is_stalled_ = true;
    members_[1].propose(command, [](const auto&) {});
    members_.run_for(2'000);
    is_stalled_ = false;
    EXPECT_LT(longest_log_of_a_burst(), 3 * usual);
}

TEST_F(FullDisksTest, AFullMetadataLogIsRetriedWithoutSpinning) {
    ASSERT_TRUE(members_.make_cluster({1}));
    testing::SimEnv& disk = *members_.node(1).disk;
    disk.set_capacity(disk.used_bytes());
    for (bool is_applied = true; is_applied;) {
        // The limit of operations ends a broker that spins, which would otherwise stop the clock.
        disk.cut_after(disk.operation_count() + 20'000);
        const auto result =
            members_.propose(1, cluster::SetNotes{{{"note", std::string(8'000, 'n')}}});
        is_applied = result && result->applied();
    }
    ASSERT_FALSE(disk.dead());
    disk.set_capacity(2 * disk.used_bytes());
    EXPECT_TRUE(members_.propose(1, cluster::SetNotes{{{"note", "short"}}}));
}

// A quota can end the space without warning, so this broker does not measure its disk.
TEST_F(FullDisksTest, ARemovalOvertakesTheWritesThatWaitForSpace) {
    members_.node(1).disk->set_capacity(kDiskBytes + (512 << 10));
    ASSERT_TRUE(members_.make_cluster({1}));
    const cluster::TopicId large = members_.create_topic(1, "large", single_config());
    const cluster::TopicId other = members_.create_topic(1, "other", single_config());
    const auto send = [&](cluster::TopicId topic) {
        members_[1].append(topic, {.records = 1, .data = Payload(record_)},
                           [](const cluster::AppendDone&) {});
        members_.run_for(50);
    };
    while (members_[1].space()) send(large);
    for (const cluster::TopicId topic : {other, large, other, large, other}) send(topic);
    remove(large);
    ASSERT_TRUE(members_.run_until([&] { return members_[1].space().has_value(); }, 2'000));
    EXPECT_EQ(members_.append(other, "last"), Offset{3});
    members_.cut_power(1);
    ASSERT_TRUE(members_.start(1));
    EXPECT_EQ(members_.append(other, "after the restart"), Offset{4});
}

TEST_F(FullDisksTest, AFullDiskBlocksOnlyItsPartitionsAndGetsNoNewOnes) {
    std::uint64_t second_free_bytes = 1 << 30;
    members_.defaults().extra_directories = {"second"};
    for (const cluster::NodeId id : {2U, 3U})
        members_.node(id).options.disk_space = [&](const std::string& directory) {
            return env::DiskSpace{directory.starts_with("second") ? second_free_bytes : 1 << 30,
                                  1 << 30};
        };
    ASSERT_TRUE(members_.make_cluster({1, 2, 3}));
    const cluster::TopicId a = members_.create_topic(1, "a", triple_config());
    const cluster::TopicId b = members_.create_topic(1, "b", triple_config());
    for (const cluster::TopicId topic : {a, b, a, b}) ASSERT_TRUE(members_.append(topic, record_));
    second_free_bytes = 0;
    members_.run_for(1'000);
    EXPECT_NE(admits(a), admits(b));
    EXPECT_EQ(admits(a), members_[2].locate(a).directory == 0U);
    for (const char* const name : {"c", "d"}) {
        const cluster::TopicId topic = members_.create_topic(2, name, triple_config());
        EXPECT_EQ(members_[2].locate(topic).directory, 0U);
    }
    members_.kill(2);
    members_.kill(3);
}

// The second disk is low with 201 to 211 MiB available.
class SmallDiskTest : public FullDisksTest {
protected:
    void TearDown() override { members_.kill(1); }

    // The measurement of the start finds `first_mib` free, and the later ones find `later_mib`.
    void start(std::uint64_t first_mib, std::uint64_t later_mib) {
        members_.defaults().extra_directories = {"second"};
        members_.defaults().disk_reserve_bytes = 200 << 20;
        members_.node(1).options.disk_space = [this](const std::string& directory) {
            return env::DiskSpace{directory.starts_with("second") ? free_mib_ << 20 : 1 << 30,
                                  1 << 30};
        };
        free_mib_ = first_mib;
        ASSERT_TRUE(members_.bootstrap(1));
        ASSERT_TRUE(members_.start(1));
        free_mib_ = later_mib;
        ASSERT_TRUE(members_.wait_for_live(1));
        members_.run_for(1'000);
    }
    bool gets_a_partition() {
        const cluster::TopicId a = members_.create_topic(1, "a", single_config());
        const cluster::TopicId b = members_.create_topic(1, "b", single_config());
        return members_[1].locate(a).directory == 1U || members_[1].locate(b).directory == 1U;
    }

    std::uint64_t free_mib_ = 0;
};

TEST_F(SmallDiskTest, ItGetsPartitionsAfterAFirstMeasurementThatWasTooLow) {
    start(199, 205);
    EXPECT_TRUE(gets_a_partition());
}

TEST_F(SmallDiskTest, ItGetsPartitionsAfterAFirstMeasurementThatWasTooHigh) {
    start(213, 205);
    EXPECT_TRUE(gets_a_partition());
}

TEST_F(SmallDiskTest, ADiskThatBecomesLowLaterGetsNone) {
    start(220, 220);
    free_mib_ = 205;
    members_.run_for(1'000);
    EXPECT_FALSE(gets_a_partition());
}

// Broker 1 leads, and broker 3 is full and lacks more records than its reserve can take.
class FullFollowerTest : public FullDisksTest {
protected:
    static constexpr std::size_t kRecords = 160;

    void SetUp() override {
        limit_disk(3);
        ASSERT_TRUE(members_.make_cluster({1, 2, 3}));
        topic_ = members_.create_topic(1, "events", triple_config());
        for (std::size_t i = 0; i < kRecords; ++i) {
            ASSERT_TRUE(members_.append(topic_, record_));
            members_.run_for(50);
        }
        members_.run_for(1'000);
        ASSERT_EQ(members_.leader_of(topic_), &members_[1]);
        ASSERT_EQ(members_[1].state().topic(topic_)->segments.size(), 1U);
    }
    void send_record() {
        members_[1].append(topic_, {.records = 1, .data = Payload(record_)},
                           [](const cluster::AppendDone&) {});
    }
    Result<std::string> decommission(cluster::NodeId id) {
        std::optional<Result<std::string>> result;
        members_[3].operate({.kind = OperationKind::kRemove, .node = id}, 20'000,
                            [&](const Result<std::string>& done) { result = done; });
        members_.run_until([&] { return result.has_value(); });
        return result.value_or(Error{Errc::kClosed, "no response"});
    }
    void add_broker(cluster::NodeId id = 4) {
        ASSERT_TRUE(members_.join(id, TestMembers::address_of(3)));
        ASSERT_TRUE(members_.start(id));
    }

    cluster::TopicId topic_ = 0;
};

TEST_F(FullFollowerTest, TheLeaderServesReadsUntilANewBrokerReplacesTheOtherFollower) {
    members_.kill(2);
    send_record();
    members_.run_for(10'000);
    ASSERT_EQ(members_.leader_of(topic_), &members_[1]);
    EXPECT_FALSE(admits(topic_));
    EXPECT_EQ(members_.read_all(1, topic_).size(), kRecords);
    add_broker();
    EXPECT_TRUE(members_.append(topic_, "with the new broker"));
    EXPECT_TRUE(decommission(2));
}

TEST_F(FullFollowerTest, WritesResumeWhenTheOtherFollowerReturns) {
    members_.kill(2);
    members_.run_for(10'000);
    ASSERT_EQ(members_.leader_of(topic_), &members_[1]);
    ASSERT_TRUE(members_.start(2));
    EXPECT_EQ(members_.append(topic_, "after the return"), Offset{kRecords});
}

TEST_F(FullFollowerTest, ACrashedLeaderThatAcknowledgedEverythingCountsAsAReplica) {
    members_.cut_power(1);
    members_.run_for(10'000);
    ASSERT_NE(members_.leader_of(topic_), nullptr);
    EXPECT_EQ(members_.read_all(2, topic_).size(), kRecords);
    ASSERT_TRUE(members_.start(1));
    ASSERT_TRUE(members_.wait_for_live(3));
    members_.kill(2);
    members_.run_for(10'000);
    EXPECT_EQ(members_.read_all(1, topic_).size(), kRecords);
}

TEST_F(FullFollowerTest, AnUncommittedEndIsSealedOnlyWithASecondReplica) {
    members_.network().set_delay_ms(20);
    send_record();
    members_.run_for(30);
    members_.cut_power(1);
    members_.network().set_delay_ms(0);
    members_.run_for(10'000);
    EXPECT_EQ(members_[2].state().segment({topic_, 1})->state, cluster::SegmentState::kSealing);
    add_broker();
    EXPECT_EQ(members_.append(topic_, "with the new broker"), Offset{kRecords + 1});
}

TEST_F(FullFollowerTest, ADecommissionThatWaitsForSpaceNamesTheCause) {
    members_[1].roll_over(topic_);
    add_broker();
    members_.run_for(10'000);
    members_.kill(2);
    members_.run_for(10'000);
    const Result<std::string> waiting = decommission(2);
    ASSERT_FALSE(waiting);
    EXPECT_NE(waiting.error().message.find("low on space (broker 3)"), std::string::npos)
        << waiting.error().message;
    add_broker(5);
    const Result<std::string> result = decommission(2);
    EXPECT_TRUE(result) << result.error().message;
}

TEST(DiskBudgetDefaults, TheyFollowTheSpaceThatTheBrokerCanUse) {
    using enum replica_store::DiskLevel;
    const auto level = [](std::uint64_t free_gib, std::uint64_t stored_gib) {
        replica_store::DiskBudget budget(64 << 20, 0);
        budget.update({.space = {free_gib << 30, std::uint64_t{10'000} << 30},
                       .usage = {.live_bytes = stored_gib << 30},
                       .position = {.end_lsn = 32 << 20}});
        return budget.level();
    };
    EXPECT_EQ(level(1'000, 9'000), kOk);
    EXPECT_EQ(level(400, 9'600), kLow);
    EXPECT_EQ(level(10, 9'990), kFull);
    EXPECT_EQ(level(2, 1), kOk) << "other programs use the rest";
}

}  // namespace
}  // namespace walrus::member
