// The scrubber in whole clusters, in virtual time.
#include <gtest/gtest.h>

#include "walrus/cluster/member/test_members.h"
#include "walrus/testing/seed.h"

namespace walrus::member {
namespace {

class ScrubberTest : public ::testing::Test {
protected:
    // Writes two sealed segments of ten records and an open one of five.
    void fill(const std::vector<cluster::NodeId>& ids) {
        ASSERT_TRUE(members_.make_cluster(ids));
        cluster::TopicConfig config = ids.size() == 1 ? single_config() : triple_config();
        config.limits.max_records = 10;
        config.assigned = ids;
        partition_ = members_.create_topic(1, "t", config);
        for (int i = 0; i < 25; ++i)
            ASSERT_TRUE(members_.append(
                partition_, "<" + std::to_string(i) + " record>" + std::string(8000, 'x')));
        members_.run_for(500);
    }
    void corrupt(cluster::NodeId id, const std::string& text) {
        testing::SimEnv& disk = *members_.node(id).disk;
        for (const std::string& path : disk.files()) {
            if (!disk.exists(path)) continue;
            const auto bytes = disk.read_file(path).value();
            const std::size_t at = as_text(bytes).find(text);
            if (at != std::string_view::npos) disk.flip_bit(path, at * 8);
        }
    }
    // Starts a pass through broker 1.
    Result<std::string> start_pass(cluster::NodeId id) {
        std::optional<Result<std::string>> result;
        members_[1].operate({.kind = OperationKind::kStartScrub, .node = id}, 5'000,
                            [&](Result<std::string> response) { result = std::move(response); });
        EXPECT_TRUE(members_.run_until([&] { return result.has_value(); }));
        return *result;
    }
    ScrubStatus status(cluster::NodeId id) { return members_[id].scrub_status(); }
    ScrubCounts run_pass(cluster::NodeId id) {
        EXPECT_TRUE(start_pass(id));
        EXPECT_TRUE(members_.run_until([&] { return !status(id).is_running; }));
        return status(id).pass;
    }

    TestMembers members_{testing::test_seed()};
    cluster::TopicId partition_ = 0;
};

TEST_F(ScrubberTest, RepairsOpenAndSealedReplicasThatAreStillSoundInMemory) {
    members_.node(3).options.shards.count = 2;
    fill({1, 2, 3});
    for (const cluster::NodeId id : {2U, 3U}) {
        corrupt(id, "<3 record>");
        corrupt(id, "<22 record>");
        EXPECT_EQ(run_pass(id).corrupt_replicas, 2U);
    }
    ASSERT_TRUE(members_.run_until(
        [&] { return status(2).unrepaired_replicas + status(3).unrepaired_replicas == 0; }));
    members_.run_for(5'000);
    for (const cluster::NodeId id : {2U, 3U}) {
        ASSERT_TRUE(members_.stop(id));
        const Status started = members_.start(id);
        ASSERT_TRUE(started) << started.error().message;
        ASSERT_TRUE(members_.wait_for_live(3));
        EXPECT_EQ(run_pass(id).corrupt_replicas, 0U);
    }
    EXPECT_EQ(members_.read_all(2, partition_).size(), 25U);
}

TEST_F(ScrubberTest, ABrokerThatIsKilledDirectlyAfterARepairStartsAgain) {
    fill({1, 2, 3});
    corrupt(2, "<24 record>");
    EXPECT_EQ(run_pass(2).corrupt_replicas, 1U);
    ASSERT_TRUE(members_.run_until([&] { return status(2).unrepaired_replicas == 0; }));
    members_.kill(2);
    const Status started = members_.start(2);
    ASSERT_TRUE(started) << started.error().message;
}

TEST_F(ScrubberTest, KeepsACorruptReplicaIfTheOthersAreSoundOnlyInMemory) {
    fill({1, 2, 3});
    corrupt(1, "<17 record>");
    corrupt(2, "<17 record>");
    corrupt(3, "<12 record>");
    EXPECT_EQ(run_pass(3).corrupt_replicas, 1U);
    members_.run_for(20'000);
    for (const cluster::NodeId id : {1U, 2U, 3U}) EXPECT_EQ(members_[id].damaged_copies(), 1U);
    EXPECT_EQ(status(3).unrepaired_replicas, 1U);
}

TEST_F(ScrubberTest, ACorruptReplicaStaysRecordedAcrossARestart) {
    fill({1, 2, 3});
    const auto counts = [&](cluster::SegmentNumber number) {
        return members_[1].state().segment({partition_, number})->has_complete_replica(3);
    };
    // No broker has a sound replica from which the segment could be repaired.
    for (const cluster::NodeId id : {1U, 2U, 3U}) corrupt(id, "<12 record>");
    EXPECT_EQ(run_pass(3).corrupt_replicas, 1U);
    ASSERT_TRUE(members_.run_until([&] { return !counts(2); }));
    ASSERT_TRUE(members_.stop(3));
    const Status started = members_.start(3);
    ASSERT_TRUE(started) << started.error().message;
    EXPECT_FALSE(members_.run_until([&] { return counts(2); }, 30'000));
    EXPECT_TRUE(members_.wait_for_live(3));
    EXPECT_EQ(members_[3].damaged_copies(), 1U);
    EXPECT_TRUE(counts(1));
}

TEST_F(ScrubberTest, ABackgroundPassReportsAndKeepsTheOnlyReplica) {
    members_.defaults().scrub.interval_ms = 20'000;
    fill({1});
    ASSERT_TRUE(members_.run_until([&] { return status(1).completed_ms != 0; }));
    corrupt(1, "<13 record>");
    ASSERT_TRUE(members_.run_until([&] { return members_[1].damaged_copies() == 1; }));
    members_.run_for(10'000);
    EXPECT_EQ(status(1).unrepaired_replicas, 1U);
    EXPECT_TRUE(members_.read(1, partition_, Offset{10}, 1));
}

TEST_F(ScrubberTest, AThrottledPassContinuesAcrossRestarts) {
    constexpr std::uint64_t kRate = 100'000;
    members_.defaults().scrub.rate_bytes_per_second = kRate;
    fill({1});
    ASSERT_TRUE(start_pass(1));
    std::uint64_t replicas = 0;
    int restarts = 0;
    for (; status(1).is_running && restarts < 30; ++restarts) {
        members_.run_for(2'000);
        EXPECT_LT(status(1).total.read_bytes, 4 * kRate);
        replicas += status(1).total.replicas;
        ASSERT_TRUE(members_.stop(1));
        ASSERT_TRUE(members_.start(1));
    }
    EXPECT_GT(restarts, 1);
    EXPECT_EQ(replicas, 3U);
    EXPECT_NE(status(1).completed_ms, 0U);
}

}  // namespace
}  // namespace walrus::member
