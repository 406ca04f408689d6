// Restores of one topic into a running cluster.
#include "walrus/broker/partition/epoch_search.h"
#include "walrus/broker/partition/expiry.h"
#include "walrus/broker/remote/extent_damage.h"
#include "walrus/broker/remote/topics/stored_topic.h"
#include "walrus/broker/testing/test_remote.h"
#include "walrus/cluster/metadata/command_codec.h"
#include "walrus/cluster/metadata/share_state.h"

namespace walrus::broker {
namespace {

class RestoreOfTopic : public ::testing::Test {
public:
    using Texts = RemoteCluster::Texts;

    // Lets every existing checkpoint expire, together with the objects that only those need.
    void expire_checkpoints() {
        for (int i = 0; i < 3; ++i) ASSERT_NE(running.checkpoint(), 0U);
        world.run_for(3'000);
    }

    // Restores "t" to its present end, after more records were written.  Returns a leader epoch
    // that lies between those of the old records and those of the new ones.
    std::int32_t roll_back() {
        EXPECT_NE(running.checkpoint(), 0U);
        running.fill("t", 4);
        const std::int32_t old_epoch = running.led("t").client_epoch();
        EXPECT_TRUE(world.drop(1, "t"));
        EXPECT_TRUE(running.restore_topic({.topic = "t"}));
        return old_epoch + static_cast<std::int32_t>(kRestoreSkipsEpochs / 2);
    }
    std::uint64_t epoch_start(std::int32_t epoch) {
        std::optional<Result<Offset>> found;
        OffsetCallback done = [&](const Result<Offset>& offset) { found = offset; };
        running.view("t").call(find_epoch_start, std::move(done), epoch);
        WALRUS_ASSERT(world.run_until([&] { return found.has_value(); }));
        return found->value().value;
    }

    TestBucket bucket;
    RemoteCluster running{bucket.options(3'600'000)};
    World& world = running.world_;
};

TEST_F(RestoreOfTopic, ADeletedTopicReturnsWithItsOffsetsConfigsAndGroups) {
    running.make_tiered("t", {{"max.message.bytes", "5000"}});
    Texts written = running.fill("t", 95);
    running.write(running.init("open"), "t", "open");
    ASSERT_TRUE(running.purge("t", 7));
    ASSERT_TRUE(world.commit("readers", "t", 30));
    const std::int32_t epoch = running.led("t").client_epoch();
    const CheckpointId with_topic = running.checkpoint();
    ASSERT_TRUE(world.drop(1, "t"));
    ASSERT_NE(running.checkpoint(), 0U);

    const auto restored = running.restore_topic({.topic = "t", .with_groups = true});
    ASSERT_TRUE(restored) << restored.error().message;
    EXPECT_EQ(restored->checkpoint, with_topic);
    EXPECT_EQ(running.topic("t").log_start_offset(), Offset{7});
    EXPECT_EQ(running.topic("t").config.max_message_bytes, 5'000U);
    EXPECT_EQ(world.offsets("readers").committed("readers", "t", 0)->offset, Offset{30});
    EXPECT_GT(running.led("t").client_epoch(), epoch);
    written.erase(written.begin(), written.begin() + 7);
    written.push_back(running.fill("t", 1, 96).front());
    expire_checkpoints();
    EXPECT_EQ(running.committed("t", Offset{7}), written);
    EXPECT_EQ(running.offsets_.back(), 96);
    EXPECT_EQ(RemoteCluster(bucket.options(0), RestoreRequest(), 1).committed("t", Offset{7}),
              written);
}

TEST_F(RestoreOfTopic, TheFirstNewRecordIsFoundAfterTheOldOnesHaveReturnedToTheDisks) {
    running.make("t", {{"retention.ms", "-1"}});
    running.fill("t", 5);
    const std::int32_t epoch = roll_back();
    EXPECT_EQ(epoch_start(epoch), 5U);
    running.fill("t", 7);
    ASSERT_TRUE(running.await_return("t"));
    EXPECT_EQ(epoch_start(epoch), 5U);
}

TEST_F(RestoreOfTopic, TheFirstNewRecordIsFoundAfterItHasLeftTheDisks) {
    running.make_tiered("t");
    running.fill("t", 25);
    const std::int32_t epoch = roll_back();
    running.fill("t", 45);
    ASSERT_TRUE(running.await_offload("t", 45));
    EXPECT_EQ(epoch_start(epoch), 25U);
    ASSERT_TRUE(running.purge("t", 30));
    EXPECT_EQ(epoch_start(epoch), 30U);
}

TEST_F(RestoreOfTopic, TheFirstNewRecordIsFoundIfTheCheckpointHadNoRecords) {
    running.make("t", {{"retention.ms", "-1"}});
    const std::int32_t epoch = roll_back();
    running.fill("t", 7);
    EXPECT_EQ(epoch_start(epoch), 0U);
}

TEST_F(RestoreOfTopic, ExpiredRecordsStayForOneRetentionPeriodAfterARestore) {
    running.make("t", {{"retention.ms", "20000"}});
    const Texts written = running.fill("t", 5);
    ASSERT_NE(running.checkpoint(), 0U);
    const auto expect_one_period = [&](RemoteCluster& cluster) {
        World& at = cluster.world_;
        const Expiry expiry(at[at.leader("t")], at.loop(), 500);
        at.run_for(10'000);
        EXPECT_EQ(cluster.committed("t"), written);
        EXPECT_EQ(cluster.topic("t").config.retention.max_age_ms, 20'000U);
        EXPECT_TRUE(
            at.run_until([&] { return cluster.topic("t").log_start_offset().value == 5; }, 15'000));
    };
    RemoteCluster next(bucket.options(0), RestoreRequest(), 1);
    expect_one_period(next);
    ASSERT_TRUE(world.drop(1, "t"));
    world.run_for(30'000);
    ASSERT_TRUE(running.restore_topic({.topic = "t"}));
    expect_one_period(running);
}

TEST_F(RestoreOfTopic, ACopyOutlivesItsOriginalAndReplacesNothing) {
    running.make_tiered("t");
    const Texts written = running.fill("t", 45);
    ASSERT_TRUE(world.commit("readers", "t", 30));
    ASSERT_NE(running.checkpoint(), 0U);
    EXPECT_EQ(running.restore_topic({.topic = "t"}).error().code, Errc::kAlreadyExists);
    EXPECT_EQ(running.restore_topic({.topic = "unknown"}).error().code, Errc::kNotFound);
    ASSERT_TRUE(running.restore_topic({.topic = "t", .new_name = "copy"}));
    EXPECT_FALSE(world.offsets("readers").committed("readers", "copy", 0));
    ASSERT_TRUE(world.drop(1, "t"));
    expire_checkpoints();
    EXPECT_EQ(running.committed("copy"), written);
    ASSERT_TRUE(world.drop(1, "copy"));
    expire_checkpoints();
    EXPECT_TRUE(bucket.names("objects").empty());
}

TEST_F(RestoreOfTopic, TheTopicIsHiddenUntilTheNextControllerHasFinishedIt) {
    ASSERT_TRUE(world.create(1, {.name = "t", .partitions = 40}));
    const Texts written = running.fill("t", 5);
    const CheckpointId with_topic = running.checkpoint();
    ASSERT_TRUE(world.drop(1, "t"));
    const cluster::NodeId first = world.controller();
    world[first].remote_storage()->restore_topic({.topic = "t"}, [](const auto&) {});
    ASSERT_TRUE(world.run_until([&] { return !running.data().topic_restores.empty(); }));
    bucket.reject(part_key(with_topic, 0));
    running.restart(first);
    expire_checkpoints();
    EXPECT_FALSE(world[1].describe("t"));
    EXPECT_EQ(cluster::fault_of(running.data()), std::nullopt);
    bucket.set_down(false);
    ASSERT_TRUE(world.run_until([&] { return world[1].describe("t").has_value(); }));
    EXPECT_EQ(world[1].describe("t")->partitions.size(), 40U);
    EXPECT_EQ(running.committed("t"), written);
}

TEST_F(RestoreOfTopic, ALostCheckpointLeavesNoHiddenTopicAndAMissingObjectIsReported) {
    ASSERT_TRUE(world.create(1, {.name = "t", .partitions = 40}));
    running.fill("t", 5);
    const CheckpointId id = running.checkpoint();
    ASSERT_TRUE(world.drop(1, "t"));
    bucket.objects.erase(bucket.names("objects").front());
    EXPECT_NE(running.restore_topic({.topic = "t"}).error().message.find("is missing"),
              std::string::npos);
    std::optional<bool> has_succeeded;
    world[1].remote_storage()->restore_topic(
        {.topic = "t", .checkpoint = id},
        [&](const auto& result) { has_succeeded = result.has_value(); });
    ASSERT_TRUE(world.run_until([&] { return !running.data().topic_restores.empty(); }));
    bucket.objects.erase(manifest_key(id));
    ASSERT_TRUE(world.run_until([&] { return has_succeeded.has_value(); }));
    EXPECT_EQ(has_succeeded, false);
    EXPECT_TRUE(world.run_until([&] { return running.data().topics.empty(); }));
}

TEST_F(RestoreOfTopic, ACheckpointWithKnownCorruptionIsRestoredOnlyByName) {
    running.make("t");
    running.fill("t", 5);
    const CheckpointId id = running.checkpoint();
    const cluster::TopicId partition = running.topic("t").id;
    const cluster::Extent extent = *running.data().remote_log(partition)->find({});
    ASSERT_TRUE(world.drop(1, "t"));
    bucket.objects.at(object_key(extent.object))[30] ^= 1;
    report_damage(world[1].remote_storage()->core(), {{partition, extent}});
    world.run_for(500);
    EXPECT_FALSE(running.restore_topic({.topic = "t"}));
    const auto restored = running.restore_topic({.topic = "t", .checkpoint = id});
    ASSERT_TRUE(restored);
    EXPECT_TRUE(restored->warnings.at(0).starts_with(object_key(extent.object)));
}

TEST_F(RestoreOfTopic, AShareGroupThatWasDeletedSinceReturnsWithItsState) {
    running.make("t");
    running.fill("t", 5);
    const cluster::TopicId old = running.topic("t").id;
    const std::string state = encode(cluster::ShareState{.start = Offset{2}});
    cluster::SetNotes group{{{cluster::share_group_note("g"), "1"},
                             {cluster::share_state_note("g", old), state},
                             {cluster::share_use_note(old, "g"), "1"}}};
    world.member(1).propose(group, [](const auto&) {});
    world.run_for(500);
    ASSERT_NE(running.checkpoint(), 0U);
    for (cluster::Note& note : group.notes) note.text.clear();
    world.member(1).propose(group, [](const auto&) {});
    world.run_for(500);
    for (const char* name : {"first", "second"}) {
        ASSERT_TRUE(running.restore_topic({.topic = "t", .new_name = name, .with_groups = true}));
        world.run_for(5'000);
        const cluster::ClusterState& now = world.member(1).state();
        EXPECT_NE(now.note(cluster::share_group_note("g")).version, 0U);
        EXPECT_EQ(now.note(cluster::share_state_note("g", running.topic(name).id)).text, state);
    }
}

TEST(RestoreOfLargeTopic, ItsCommandsAreSmallAndGoFromTheNewestExtentToTheOldest) {
    constexpr std::uint64_t kExtents = 200'000;
    StoredTopic stored{.partitions = {{.id = 3, .end = Offset{kExtents}}}};
    for (std::uint64_t i = 0; i < kExtents; ++i)
        stored.partitions[0].extents.push_back({{Offset{i}, Offset{i + 1}, i + 1, 0, 90, 10}, 200});
    Offset reached{kExtents};
    for (const cluster::RestoreHistory& command : plan_history(stored, {{9}})) {
        EXPECT_LT(encode(cluster::Command{{}, command}).size(), 128U << 10);
        const std::vector<cluster::Extent>& extents = command.slices.at(0).extents;
        EXPECT_EQ(std::exchange(reached, extents.front().base), extents.back().end);
        EXPECT_EQ(command.is_last, reached == Offset());
    }
    EXPECT_EQ(reached, Offset());
}

}  // namespace

}  // namespace walrus::broker
