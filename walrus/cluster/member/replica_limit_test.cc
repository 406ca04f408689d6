// A broker at its limit of segment replicas.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "walrus/cluster/member/test_members.h"
#include "walrus/testing/seed.h"

namespace walrus::member {
namespace {

class MemberReplicaLimitTest : public ::testing::Test {
protected:
    MemberReplicaLimitTest() {
        members_.defaults().max_segment_replicas = 400;
        members_.defaults().ring_size_bytes = 64 << 10;
        members_.defaults().log_file_bytes = 64 << 10;
    }

    // Appends one record per segment until broker 1 has reached its limit.
    cluster::TopicId fill(cluster::TopicConfig config) {
        config.limits.max_records = 1;
        const cluster::TopicId topic = members_.create_topic(1, "full", config);
        while (members_[1].check_replica_capacity(config.durability))
            EXPECT_TRUE(members_.append(topic, "record"));
        return topic;
    }

    bool all_have_leaders(const std::vector<cluster::TopicId>& topics) {
        return members_.run_until([&] {
            return std::ranges::all_of(
                topics, [&](cluster::TopicId id) { return members_.leader_of(id) != nullptr; });
        });
    }

    TestMembers members_{testing::test_seed()};
};

// Each restart fences more empty segments than the reserve above the limit can hold.
TEST_F(MemberReplicaLimitTest, RestartsAtTheLimitKeepEveryPartitionReadable) {
    ASSERT_TRUE(members_.make_cluster({1}));
    std::vector<cluster::TopicId> topics;
    topics.reserve(121);
    for (int i = 0; i < 120; ++i)
        topics.push_back(members_.create_topic(1, "idle" + std::to_string(i), single_config()));
    topics.push_back(fill(single_config()));
    const std::uint64_t records = members_[1].replica_usage().replicas;

    for (int restart = 0; restart < 3; ++restart) {
        members_.cut_power(1);
        ASSERT_TRUE(members_.start(1));
        ASSERT_TRUE(members_.wait_for_live(1));
        ASSERT_TRUE(all_have_leaders(topics)) << "restart " << restart;
        EXPECT_FALSE(members_.node(1).watcher->failure.has_value());
        EXPECT_EQ(members_.read_all(1, topics.back()).size(), records);
    }
}

TEST_F(MemberReplicaLimitTest, DeletingATopicReturnsItsCapacityOnEveryBroker) {
    ASSERT_TRUE(members_.make_cluster({1, 2, 3}));
    const cluster::TopicId other = members_.create_topic(1, "other", triple_config());
    ASSERT_TRUE(members_.append(other, "before"));
    const cluster::TopicId full = fill(triple_config());
    EXPECT_GE(members_[1].replica_usage().replicas, 400U);
    // The open segment of the other topic is stored already, so it needs no capacity.
    EXPECT_TRUE(members_[1].check_replica_capacity(*members_[1].state().topic(other)));

    const cluster::Index version = members_[1].state().topic(full)->version;
    ASSERT_TRUE(members_.propose(1, cluster::DeleteTopic{full, version}).value().applied());
    for (const cluster::NodeId id : {1U, 2U, 3U})
        EXPECT_TRUE(members_.run_until([&] { return members_[id].replica_usage().replicas == 1; }));
    EXPECT_TRUE(members_.append(other, "after"));
}

}  // namespace
}  // namespace walrus::member
