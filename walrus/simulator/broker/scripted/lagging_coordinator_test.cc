// A group coordinator whose metadata is behind the controller's.
#include "walrus/simulator/broker/scripted/test_scripted_cluster.h"

namespace walrus::broker_sim {
namespace {

using LaggingCoordinator = ScriptedCluster;

TEST_F(LaggingCoordinator, ShowsNoOffsetsOfADeletedTopic) {
    ASSERT_TRUE(create_topic(3, "disk"));
    std::string group;
    while (group.empty() || cluster_.coordinator(group) != &other()) {
        group += "g";
        set_up(cluster_, commit_request(cluster_, group, kTopic, 7));
    }
    ClientConnection client(cluster_);
    const auto fetch = [&] {
        const Awaited<std::pair<ErrorCode, std::int64_t>> fetched;
        client.send(wire::OffsetFetchRequest{.group_id = group},
                    {.min_version = 7, .max_version = 7},
                    [done = fetched.callback()](ErrorCode error, const auto& response) {
                        done({error, response.topics.empty()
                                         ? -1
                                         : response.topics[0].partitions.at(0).committed_offset});
                    });
        EXPECT_TRUE(await(fetched));
        return fetched.get();
    };
    ASSERT_EQ(fetch(), std::pair(ErrorCode::kNone, std::int64_t{7}));

    cluster_.network().links().hold(other().id());
    const Awaited<Status> deleted;
    controller().broker().delete_topic(kTopic, deleted.callback());
    ASSERT_TRUE(await(deleted));
    ASSERT_NE(other().broker().find(kTopic, 0), nullptr);
    EXPECT_NE(fetch().first, ErrorCode::kNone);
    cluster_.network().links().release(other().id());
    client.disconnect();
}

}  // namespace
}  // namespace walrus::broker_sim
