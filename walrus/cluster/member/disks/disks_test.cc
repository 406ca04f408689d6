// Brokers with two data directories: moves between them, and the failure of the second one.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "walrus/cluster/member/member_file.h"
#include "walrus/cluster/member/test_members.h"
#include "walrus/testing/seed.h"

namespace walrus::member {
namespace {

using cluster::NodeId;
using cluster::TopicId;
using Records = std::vector<std::string>;

class DisksTest : public ::testing::Test {
protected:
    DisksTest() { members_.defaults().extra_directories = {"second"}; }

    void make(const std::vector<NodeId>& ids) { ASSERT_TRUE(members_.make_cluster(ids)); }
    void start(NodeId id) {
        const Status started = members_.start(id);
        ASSERT_TRUE(started) << started.error().to_string();
        ASSERT_TRUE(members_.run_until([&] {
            const cluster::Node* const self = members_[id].state().node(id);
            return self != nullptr && self->boot == members_[id].self().boot;
        }));
    }
    Status ask_to_move(NodeId at, TopicId topic, std::uint32_t directory) {
        std::optional<Status> result;
        members_.run_until([&] { return members_[at].state().topic(topic) != nullptr; });
        members_[at].move_replicas(*members_[at].state().topic(topic), directory,
                                   [&](const Status& status) { result = status; });
        members_.run_until([&] { return result.has_value(); });
        return result.value_or(Error{Errc::kTimeout, "no response"});
    }
    void await_move(NodeId at, TopicId topic, std::uint32_t directory) {
        ASSERT_TRUE(members_.run_until(
            [&] { return members_[at].directory_status().moving_partitions == 0; }));
        EXPECT_EQ(members_[at].locate(topic).directory, directory);
    }
    // Creates a partition with short segments, which all brokers store in `directory`.
    TopicId create(const std::string& name, cluster::TopicConfig config, std::uint32_t directory) {
        config.limits.max_records = 4;
        const TopicId topic = members_.create_topic(1, name, config);
        for (const auto& [id, node] : members_[1].state().data().nodes) {
            EXPECT_TRUE(ask_to_move(id, topic, directory));
            await_move(id, topic, directory);
        }
        return topic;
    }
    void append(TopicId topic, Records& written, int count) {
        for (int i = 0; i < count; ++i) {
            written.push_back("record " + std::to_string(written.size()));
            ASSERT_EQ(members_.append(topic, written.back()), Offset{written.size() - 1});
        }
    }
    // Waits until the broker can read exactly these records from its own replicas.
    bool gets_all(NodeId id, TopicId topic, const Records& expected) {
        for (int attempt = 0; attempt < 120; ++attempt, members_.run_for(500)) {
            Records found;
            while (const auto batches = members_.read(id, topic, Offset{found.size()}))
                for (const ReadBatch& batch : *batches) found.emplace_back(batch.data.text());
            if (found == expected) return true;
        }
        return false;
    }
    void fail_second_disk(NodeId id) {
        members_.node(id).disk->fail_when(
            [](const testing::SimOperation& each) { return each.path.starts_with("second"); },
            Errc::kIo);
    }
    void empty_second_disk(NodeId id) {
        testing::SimEnv& disk = *members_.node(id).disk;
        for (const std::string& path : disk.files())
            if (path.starts_with("second")) disk.remove_file(path);
    }
    bool is_second_disk_offline(NodeId id) {
        return members_[id].directory_status().offline == std::vector<std::uint32_t>{1};
    }
    bool has_no_leader(TopicId topic) {
        members_.run_for(20'000);
        return members_.leader_of(topic) == nullptr;
    }

    TestMembers members_{testing::test_seed()};
};

TEST_F(DisksTest, NewPartitionsFillBothDirectoriesAndStayThere) {
    make({1});
    std::map<TopicId, std::uint32_t> directories;
    std::uint32_t in_second = 0;
    for (int i = 0; i < 10; ++i) {
        const TopicId topic = members_.create_topic(1, std::to_string(i), single_config());
        ASSERT_TRUE(members_.append(topic, "record"));
        in_second += directories[topic] = members_[1].locate(topic).directory.value_or(9);
    }
    EXPECT_EQ(in_second, 5U);
    members_.cut_power(1);
    start(1);
    for (const auto& [topic, directory] : directories)
        EXPECT_EQ(members_[1].locate(topic).directory, directory);
}

TEST_F(DisksTest, EmptyPartitionsStayInTheRequestedDirectoryAfterARestart) {
    make({1});
    const std::vector<TopicId> topics = {create("a", single_config(), 0),
                                         create("b", single_config(), 0),
                                         create("c", single_config(), 0)};
    members_.cut_power(1);
    start(1);
    for (const TopicId topic : topics) EXPECT_EQ(members_[1].locate(topic).directory, 0U);
}

TEST_F(DisksTest, AMovedPartitionNoLongerNeedsItsFormerDisk) {
    make({1});
    const TopicId topic = create("t", single_config(), 1);
    Records written;
    append(topic, written, 22);
    ASSERT_TRUE(ask_to_move(1, topic, 0));
    EXPECT_EQ(members_[1].locate(topic).directory, 1U);
    EXPECT_EQ(members_[1].locate(topic).target, 0U);
    append(topic, written, 1);
    await_move(1, topic, 0);
    members_.cut_power(1);
    empty_second_disk(1);
    start(1);
    append(topic, written, 1);
    EXPECT_EQ(members_.read_all(1, topic), written);
}

TEST_F(DisksTest, AMovedPartitionWithAnEmptyOpenSegmentNoLongerNeedsItsFormerDisk) {
    make({1});
    const TopicId topic = create("t", single_config(), 1);
    ASSERT_TRUE(ask_to_move(1, topic, 0));
    await_move(1, topic, 0);
    members_.cut_power(1);
    empty_second_disk(1);
    start(1);
    EXPECT_EQ(members_.append(topic, "record"), Offset{0});
}

TEST_F(DisksTest, AFollowerMovesItsReplicasWithoutALeaderChange) {
    make({1, 2, 3});
    const TopicId topic = create("t", triple_config(), 1);
    Records written;
    append(topic, written, 10);
    const NodeId leader = members_.leader_of(topic)->self().node;
    const NodeId follower = leader % 3 + 1;
    ASSERT_TRUE(ask_to_move(follower, topic, 0));
    await_move(follower, topic, 0);
    EXPECT_EQ(members_.leader_of(topic)->self().node, leader);
    fail_second_disk(follower);
    EXPECT_EQ(members_.read_all(follower, topic), written);
}

TEST_F(DisksTest, AMoveSurvivesAPowerCutAtAnyPoint) {
    make({1});
    const TopicId topic = create("t", single_config(), 1);
    Records written;
    append(topic, written, 10);
    for (std::uint32_t operations = 0; operations < 90; ++operations) {
        SCOPED_TRACE(operations);
        const std::uint32_t target = operations % 2;
        ASSERT_TRUE(ask_to_move(1, topic, target));
        testing::SimEnv& disk = *members_.node(1).disk;
        disk.cut_after(disk.operation_count() + operations);
        members_.run_until([&] { return disk.dead(); }, 2'000);
        members_.cut_power(1);
        start(1);
        await_move(1, topic, target);
        ASSERT_TRUE(members_.run_until([&] { return members_.leader_of(topic) != nullptr; }));
        ASSERT_EQ(members_.read_all(1, topic), written);
    }
    EXPECT_LE(members_[1].replica_usage().replicas, 4U);
}

TEST_F(DisksTest, AFailedDiskTakesOnlyItsOwnPartitionsOfflineUntilItReturns) {
    make({1});
    const TopicId healthy = create("healthy", single_config(), 0);
    const TopicId idle = create("idle", single_config(), 0);
    const TopicId lost = create("lost", single_config(), 1);
    Records in_healthy;
    Records in_lost;
    append(lost, in_lost, 6);
    fail_second_disk(1);
    EXPECT_EQ(members_.append(lost, "unacknowledged"), std::nullopt);
    for (int life = 0; life < 2; ++life) {
        EXPECT_TRUE(is_second_disk_offline(1));
        EXPECT_FALSE(members_.node(1).watcher->failure);
        append(healthy, in_healthy, 5);
        EXPECT_TRUE(has_no_leader(lost));
        EXPECT_NE(members_.leader_of(idle), nullptr);
        EXPECT_EQ(ask_to_move(1, healthy, 1).error().code, Errc::kIo);
        EXPECT_EQ(ask_to_move(1, lost, 0).error().code, Errc::kIo);
        const TopicId added = members_.create_topic(1, std::to_string(life), single_config());
        EXPECT_TRUE(members_.append(added, "new"));
        ASSERT_TRUE(members_.stop(1));
        if (life == 1) members_.node(1).disk->clear_faults();
        start(1);
    }
    EXPECT_FALSE(is_second_disk_offline(1));
    append(lost, in_lost, 1);
    EXPECT_EQ(members_.read_all(1, lost), in_lost);
    EXPECT_EQ(members_.read_all(1, healthy), in_healthy);
}

TEST_F(DisksTest, TheReplicasOfAFailedDiskAreRebuiltOnTheOtherDisk) {
    make({1, 2, 3});
    const TopicId topic = create("t", triple_config(), 1);
    Records written;
    append(topic, written, 30);
    // The first disk fails under the leader, and the others fail later.
    const NodeId leader = members_.leader_of(topic)->self().node;
    for (const NodeId id : {leader, leader % 3 + 1, (leader + 1) % 3 + 1}) {
        fail_second_disk(id);
        append(topic, written, 6);
        ASSERT_TRUE(is_second_disk_offline(id));
        ASSERT_TRUE(gets_all(id, topic, written));
        EXPECT_EQ(members_[id].locate(topic).directory, 0U);
    }
}

TEST_F(DisksTest, AnUnreplicatedPartitionOfAnotherBrokerCanComeToABrokerWithAFailedDisk) {
    make({1, 2, 3});
    const TopicId topic = create("t", single_config(), 1);
    const NodeId other = members_.leader_of(topic)->self().node % 3 + 1;
    members_.kill(other);
    empty_second_disk(other);
    start(other);
    members_[other].operate({OperationKind::kTransferTopic, other, "t"}, 10'000,
                            [](const auto&) {});
    ASSERT_TRUE(members_.run_until([&] { return members_.leader_of(topic) == &members_[other]; }));
    EXPECT_EQ(members_.append(topic, "record"), Offset{0});
}

TEST_F(DisksTest, AnUnreplicatedPartitionSurvivesTheFailureOfTheDiskThatItIsMovingTo) {
    make({1});
    const TopicId topic = create("t", single_config(), 0);
    Records written;
    append(topic, written, 6);
    ASSERT_TRUE(ask_to_move(1, topic, 1));
    members_.kill(1);
    empty_second_disk(1);
    start(1);
    members_.run_for(1'000);
    EXPECT_EQ(members_[1].locate(topic).directory, 0U);
}

TEST_F(DisksTest, AMoveThatFillsItsDiskCanBeReversed) {
    make({1});
    const TopicId topic = create("t", single_config(), 0);
    Records written(12, std::string(200'000, 'x'));
    for (const std::string& record : written) ASSERT_TRUE(members_.append(topic, record));
    members_.node(1).disk->fail_when(
        [](const testing::SimOperation& each) {
            using enum testing::SimOperation::Kind;
            return each.path.starts_with("second") &&
                   (each.kind == kCreate || each.kind == kPreallocate);
        },
        Errc::kNoSpace);
    ASSERT_TRUE(ask_to_move(1, topic, 1));
    ASSERT_TRUE(members_.run_until([&] { return !members_[1].space(); }));
    ASSERT_TRUE(ask_to_move(1, topic, 0));
    append(topic, written, 1);
    members_.node(1).disk->clear_faults();
    await_move(1, topic, 0);
    EXPECT_EQ(members_.read_all(1, topic), written);
}

TEST_F(DisksTest, AMoveWaitsUntilItsSegmentFits) {
    std::uint64_t free_bytes = 2 * members_.defaults().log_file_bytes;
    members_.defaults().disk_space = [&](const std::string& directory) {
        return env::DiskSpace{directory.starts_with("second") ? free_bytes : 1 << 30, 1 << 30};
    };
    make({1});
    const TopicId topic = create("t", single_config(), 0);
    Records written;
    append(topic, written, 6);
    ASSERT_TRUE(ask_to_move(1, topic, 1));
    members_.run_for(90'000);
    EXPECT_EQ(members_[1].locate(topic).directory, 0U);
    free_bytes *= 4;
    await_move(1, topic, 1);
    members_.kill(1);
}

TEST_F(DisksTest, AFailedDiskGoesOfflineWithoutAnyAppend) {
    make({1});
    members_.run_for(1'000);
    fail_second_disk(1);
    EXPECT_TRUE(members_.run_until([&] { return is_second_disk_offline(1); }, 11'000));
}

TEST_F(DisksTest, AnUncleanSealMakesAnUnreplicatedPartitionWritableAgain) {
    make({1});
    const TopicId topic = create("t", single_config(), 1);
    Records written;
    append(topic, written, 6);
    members_.kill(1);
    empty_second_disk(1);
    start(1);
    ASSERT_TRUE(has_no_leader(topic));
    members_[1].operate({.kind = OperationKind::kUncleanSeal, .topic = "t", .reason = "lost disk"},
                        30'000, [](const auto&) {});
    EXPECT_EQ(members_.append(topic, "after the loss"), Offset{8});
}

// The lost replica and the dead leader were the ack quorum.  The third replica lacks the record.
TEST_F(DisksTest, ALostReplicaDoesNotHelpToSealItsSegmentTooEarly) {
    make({1, 2, 3});
    const TopicId topic = create("t", triple_config(), 1);
    const NodeId leader = members_.leader_of(topic)->self().node;
    const NodeId holder = leader % 3 + 1;
    const NodeId behind = holder % 3 + 1;
    members_.kill(behind);
    Records written;
    append(topic, written, 1);
    members_.kill(leader);
    members_.kill(holder);
    empty_second_disk(holder);
    ASSERT_TRUE(members_.start(behind));
    start(holder);
    EXPECT_TRUE(has_no_leader(topic));
    start(leader);
    append(topic, written, 1);
    EXPECT_EQ(members_.read_anywhere(topic), written);
}

// Only one broker can store the open segment, because the replica on the other one has failed.
TEST_F(DisksTest, TwoBrokersSealWithoutTheOperatorAfterOneDiskIsReplaced) {
    make({1, 2});
    const TopicId topic = create("t", {.replication_factor = 2}, 1);
    Records written;
    append(topic, written, 6);
    members_.kill(2);
    empty_second_disk(2);
    members_.node(2).options.forgets_offline_stores = true;
    start(2);
    append(topic, written, 6);
    EXPECT_TRUE(gets_all(2, topic, written));
}

TEST_F(DisksTest, ASpareBrokerWithAReplacedDiskStoresTheSegmentOfAFailover) {
    make({1, 2, 3});
    const TopicId topic = create("t", {.replication_factor = 2}, 1);
    Records written;
    append(topic, written, 2);
    const cluster::Segment open = members_[1].state().topic(topic)->last();
    const NodeId spare = 1 + 2 + 3 - open.replicas.at(0).node - open.replicas.at(1).node;
    members_.kill(spare);
    empty_second_disk(spare);
    members_.node(spare).options.forgets_offline_stores = true;
    start(spare);
    members_.kill(open.leader.node);
    append(topic, written, 1);
    EXPECT_TRUE(gets_all(spare, topic, written));
}

TEST_F(DisksTest, AnEmptyDirectoryGetsANewStoreOnlyWhenTheOldOneIsForgotten) {
    make({1, 2, 3});
    const TopicId topic = create("t", triple_config(), 1);
    Records written;
    append(topic, written, 10);
    members_.kill(1);
    empty_second_disk(1);
    start(1);
    EXPECT_TRUE(is_second_disk_offline(1));
    for (const bool forgets : {true, false}) {
        members_.kill(1);
        members_.node(1).options.forgets_offline_stores = forgets;
        start(1);
        EXPECT_FALSE(is_second_disk_offline(1));
    }
    ASSERT_TRUE(gets_all(1, topic, written));
    ASSERT_TRUE(ask_to_move(1, topic, 1));
    await_move(1, topic, 1);
    EXPECT_EQ(members_.read_all(1, topic), written);
}

TEST_F(DisksTest, ABrokerWithAReplacedDiskIsNotLiveBeforeItsEmptyReplicasAreRecorded) {
    members_.node(3).options.shards.count = 2;
    make({1, 2, 3});
    const TopicId topic = create("t", {.assigned = {1, 2, 3}}, 1);
    Records written;
    append(topic, written, 40);
    const cluster::ClusterState& state = members_[1].state();
    const auto count_complete = [&](NodeId id) {
        return std::ranges::count_if(state.topic(topic)->segments, [&](const auto& entry) {
            return entry.second.length > 0 && entry.second.has_complete_replica(id);
        });
    };
    for (const NodeId id : {2U, 3U}) {
        ASSERT_TRUE(members_.run_until([&] { return count_complete(id) == 10; }));
        members_.kill(id);
        ASSERT_TRUE(members_.run_until([&] { return !state.node(id)->serves(); }));
        empty_second_disk(id);
        members_.node(id).options.forgets_offline_stores = true;
        ASSERT_TRUE(members_.start(id));
        ASSERT_TRUE(members_.run_until([&] { return state.node(id)->serves(); }));
        EXPECT_EQ(count_complete(id), 0);
        for (const auto& [number, segment] : state.topic(topic)->segments)
            if (segment.length > 0) {
                EXPECT_LT(segment.version, state.node(id)->version) << "segment " << number;
            }
        ASSERT_TRUE(members_.run_until([&] { return count_complete(id) == 10; }));
        EXPECT_TRUE(gets_all(id, topic, written));
    }
}

TEST(MemberFileTest, Version8HasTheseBytes) {
    const MemberFile file{.cluster = 1,
                          .node = 2,
                          .cluster_version = 5,
                          .shard_disks = {3},
                          .placement = std::vector<StoredPlacement>{{7, 0, {{1, 9}}}}};
    const std::string bytes = encode(file);
    using namespace std::string_literals;
    EXPECT_EQ(bytes.substr(0, bytes.size() - 4),
              "WMBR\x08\x02\0\1\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0\0\0\0\0\5\0\0\0"
              "\1\0\0\0\3\0\0\0\0\0\0\0\0\0\0\0"
              "\1\1\0\0\0\7\0\0\0\0\0\0\0\0\0\0\0\1\0\0\0\1\0\0\0\x09\0\0\0\0\0\0\0"s);
    EXPECT_EQ(decode_member_file(bytes).value(), file);
}

}  // namespace
}  // namespace walrus::member
