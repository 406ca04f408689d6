// The background work that moves, erases and verifies the records in the bucket.
#include "walrus/broker/testing/test_remote.h"

namespace walrus::broker {
namespace {

using Values = RemoteCluster::Texts;

TEST(Recall, RestoredRecordsReturnToTheDisksWithoutAnotherUpload) {
    TestBucket bucket;
    RemoteCluster old(bucket.options(3'600'000));
    old.make("t");
    const Transactor producer = old.init("producer");
    for (const char* text : {"a=aborted", "a=1", "a="}) {
        old.write(producer, "t", text);
        ASSERT_EQ(old.end(producer, text != std::string("a=aborted")), ErrorCode::kNone);
    }
    old.write(producer, "t", "a=open");
    ASSERT_NE(old.checkpoint(), 0U);
    const Values objects = bucket.names("objects");
    RemoteCluster next(bucket.options(3'600'000), RestoreRequest{.owner = 1}, 1);
    ASSERT_TRUE(next.await_return("t"));
    ASSERT_NE(next.checkpoint(), 0U);
    next.world_.run_for(70'000);  // The cache of downloads is empty afterwards.
    EXPECT_EQ(bucket.names("objects"), objects);
    bucket.set_down(true);
    EXPECT_EQ(next.committed("t"), (Values{"a=1", "a="}));
    EXPECT_EQ(next.offsets_, (std::vector<std::int64_t>{2, 4}));
}

TEST(Recall, ATopicLeavesTieringUnderTheThrottleAndEntersItAgain) {
    TestBucket bucket;
    RemoteCluster running(bucket.options_with(
        [](RemoteOptions& options) { options.return_bytes_per_second = 1'000; }));
    running.make_tiered("t");
    const Values written = running.fill("t", 95);
    ASSERT_TRUE(running.await_offload("t", 80));
    const std::uint64_t began_ms = running.world_.loop().now_ms();
    ASSERT_TRUE(running.world_.configure(1, "t", {{"remote.storage.enable", "false"}}));
    ASSERT_TRUE(running.await_return("t"));
    EXPECT_GT(running.world_.loop().now_ms() - began_ms,
              10'000U);  // Two followers get 5,500 bytes.
    EXPECT_EQ(running.committed("t"), written);
    ASSERT_TRUE(running.world_.configure(1, "t", {{"remote.storage.enable", "true"}}));
    ASSERT_TRUE(running.world_.run_until([&] { return running.data().topics.size() == 1; }));
    EXPECT_EQ(running.committed("t"), written);
}

TEST(Recall, RetentionFreesACopyOneSegmentAtATime) {
    TestBucket bucket;
    RemoteCluster running(bucket.options(0, 1 << 20));
    running.make_tiered("t", {{"segment.bytes", "1048576"}});
    for (int i = 0; i < 75; ++i) running.append("t", {std::string(100'000, 'x')});
    ASSERT_TRUE(running.await_offload("t", 60));
    ASSERT_TRUE(running.world_.configure(1, "t", {{"remote.storage.enable", "false"}}));
    ASSERT_TRUE(running.await_return("t"));
    const cluster::TopicId output = running.topic("t").compacted.companion;
    ASSERT_TRUE(running.world_.configure(1, "t", {{"retention.bytes", "3000000"}}));
    ASSERT_TRUE(running.world_.run_until(
        [&] { return running.data().topics.at(output).first().base.value >= 25; }));
    const Offset start = running.topic("t").log_start_offset();
    EXPECT_LE(start.value, 45U);
    EXPECT_EQ(running.committed("t", start).size(), 75 - start.value);
}

TEST(Recall, ACopyIsCompactedInSeveralPassesWithoutRevivingADeletedKey) {
    TestBucket bucket;
    ClusterBrokerOptions options = bucket.options(0, 1 << 20);
    options.compaction_key_bytes = 1;
    RemoteCluster running(options);
    running.make_tiered("t");
    const std::string large(70'000, 'x');
    for (const std::string& text :
         Values{"gone=" + large, "kept=" + large, "gone=", "kept=" + large, "kept=1"})
        running.append("t", {text});
    Values expected = running.fill("t", 20);
    expected.insert(expected.begin(), "kept=1");
    ASSERT_TRUE(running.await_offload("t", 10));
    ASSERT_TRUE(running.world_.configure(1, "t", {{"remote.storage.enable", "false"}}));
    ASSERT_TRUE(running.await_return("t"));
    ASSERT_TRUE(running.world_.configure(
        1, "t", {{"cleanup.policy", "compact"}, {"delete.retention.ms", "0"}}));
    ASSERT_TRUE(running.world_.run_until(
        [&] { return running.topic("t").compacted.uncompacted_from > Offset(); }));
    running.world_.run_for(10'000);
    EXPECT_TRUE(running.committed("t") == expected);
}

TEST(QuietPartition, ItLeavesTheDisksAndItsNextLeaderStillRecognizesARetry) {
    TestBucket bucket;
    RemoteCluster running(bucket.options(0));
    World& world = running.world_;
    running.make_tiered("t");
    const auto produce = [&] {
        return world.produce(world.leader("t"), "t", {"once"}, {7, 0, 0}).outcome;
    };
    ASSERT_EQ(produce(), AppendOutcome::kAppended);
    ASSERT_TRUE(running.await_offload("t", 1));
    running.restart(world.leader("t"));
    world.run_for(3'000);
    EXPECT_EQ(produce(), AppendOutcome::kDuplicate);
    EXPECT_EQ(running.committed("t"), Values{"once"});
}

TEST(Erasure, DeletedRecordsLeaveASharedObjectAndTheStartOfABatch) {
    TestBucket bucket;
    RemoteCluster running(
        bucket.options_with([](RemoteOptions& options) { options.erasure_deadline_ms = 9'000; }));
    World& world = running.world_;
    for (const char* name : {"kept", "deleted"})
        ASSERT_TRUE(world.create(1, {.name = name, .assignments = {{1, 2, 3}}}));
    const Transactor aborted = running.init("aborted");
    running.write(aborted, "kept", "secret-1");
    running.append("kept", {"secret-2", "aborted"}, aborted);
    ASSERT_EQ(running.end(aborted, false), ErrorCode::kNone);
    const Values written = running.fill("kept", 15);
    running.append("deleted", {"secret-3"});
    ASSERT_NE(running.checkpoint(), 0U);
    const Values objects = bucket.names("objects");
    ASSERT_EQ(objects.size(), 1U);
    const auto pass_deadline = [&] {
        world.run_for(9'000);
        for (int i = 0; i < 2; ++i) ASSERT_NE(running.checkpoint(), 0U);
        world.run_for(2'000);
    };
    pass_deadline();
    EXPECT_EQ(bucket.names("objects"), objects);
    ASSERT_TRUE(world.drop(1, "deleted"));
    pass_deadline();
    EXPECT_FALSE(bucket.has_text("secret-3"));
    ASSERT_TRUE(running.purge("kept", 2));
    pass_deadline();
    EXPECT_FALSE(bucket.has_text("secret"));
    EXPECT_EQ(RemoteCluster(bucket.options(0), RestoreRequest(), 1).committed("kept", Offset{2}),
              written);
}

TEST(Erasure, ARestoredTopicDoesNotKeepTheRecordsAfterItsCheckpoint) {
    TestBucket bucket;
    RemoteCluster running(
        bucket.options_with([](RemoteOptions& options) { options.erasure_deadline_ms = 3'000; }));
    World& world = running.world_;
    running.make_tiered("t");
    ASSERT_NE(running.checkpoint(), 0U);
    const Values written = running.fill("t", 5);
    bucket.reject("objects/");
    world[1].remote_storage()->request_checkpoint([](const auto&) {});
    ASSERT_TRUE(world.run_until(
        [&] { return running.status().checkpoint_progress.starts_with("waiting"); }));
    for (int i = 0; i < 6; ++i) running.append("t", {"secret"});
    world.run_for(2'000);
    bucket.set_down(false);
    ASSERT_TRUE(world.run_until([&] { return running.status().checkpoint_progress.empty(); }));
    ASSERT_EQ(running.data().remote_log(running.topic("t").id)->find({})->end, Offset{10});
    ASSERT_TRUE(world.drop(1, "t"));
    ASSERT_TRUE(running.restore_topic({.topic = "t"}));
    world.run_for(3'000);
    for (int i = 0; i < 2; ++i) ASSERT_NE(running.checkpoint(), 0U);
    EXPECT_TRUE(world.run_until([&] { return !bucket.has_text("secret"); }));
    EXPECT_EQ(running.committed("t"), written);
}

TEST(Erasure, TopicsWithDifferentRetentionsShareNoObject) {
    TestBucket bucket;
    RemoteCluster running(bucket.options(3'600'000));
    ASSERT_NE(running.checkpoint(), 0U);
    for (const char* retention : {"-1", "3600000", "7200000"}) {
        ASSERT_TRUE(running.world_.create(1, {.name = retention,
                                              .configs = {{"retention.ms", retention}},
                                              .assignments = {{1, 2, 3}}}));
        running.fill(retention, 1);
    }
    ASSERT_NE(running.checkpoint(), 0U);
    EXPECT_EQ(bucket.names("objects").size(), 2U);
}

TEST(HourlyCheckpoints, TheyKeepTheirOwnRecordsAndNoOthers) {
    constexpr std::uint64_t kHourMs = 30'000;
    TestBucket bucket;
    RemoteCluster running(bucket.options_with([](RemoteOptions& options) {
        options.hourly_checkpoints_kept = 1;
        options.hour_ms = kHourMs;
    }));
    World& world = running.world_;
    const auto begin_hour = [&] {
        world.run_for(kHourMs - world.loop().wall_ms() % kHourMs);
        return running.checkpoint();
    };
    running.make("t");
    running.append("t", {"hourly"});
    const CheckpointId first = begin_hour();
    running.append("t", {"between"});
    ASSERT_NE(running.checkpoint(), 0U);
    ASSERT_TRUE(world.drop(1, "t"));
    ASSERT_NE(begin_hour(), 0U);
    ASSERT_NE(running.checkpoint(), 0U);
    world.run_for(3'000);
    EXPECT_FALSE(bucket.has_text("between"));
    EXPECT_EQ(RemoteCluster(bucket.options(0), RestoreRequest{first}, 1).committed("t"),
              Values{"hourly"});
    ASSERT_NE(begin_hour(), 0U);
    EXPECT_TRUE(world.run_until([&] { return !bucket.has_text("hourly"); }));
}

TEST(HourlyCheckpoints, AManifestThatArrivesAfterItsObjectsHaveGoneIsNotKept) {
    TestBucket bucket;
    RemoteCluster running(bucket.options_with([](RemoteOptions& options) {
        options.hourly_checkpoints_kept = 100;
        options.hour_ms = 10'000;
    }));
    running.make("t");
    running.append("t", {"late"});
    running.world_.run_for(10'000);
    const std::string key = manifest_key(running.checkpoint());
    auto delayed = bucket.objects.extract(key);
    ASSERT_TRUE(running.world_.drop(1, "t"));
    for (int i = 0; i < 2; ++i) ASSERT_NE(running.checkpoint(), 0U);
    ASSERT_TRUE(running.world_.run_until([&] { return !bucket.has_text("late"); }));
    running.world_.kill(running.world_.controller());
    bucket.objects.insert(std::move(delayed));
    EXPECT_TRUE(running.world_.run_until([&] { return !bucket.objects.contains(key); }));
}

TEST(LateManifest, NoRestoreTakesItForACheckpoint) {
    TestBucket bucket;
    RemoteCluster running(bucket.options(3'600'000));
    running.make("t");
    running.append("t", {"late"});
    const CheckpointId late = running.checkpoint();
    auto delayed = bucket.objects.extract(manifest_key(late));
    ASSERT_TRUE(running.world_.drop(1, "t"));
    for (int i = 0; i < 2; ++i) ASSERT_NE(running.checkpoint(), 0U);
    ASSERT_TRUE(running.world_.run_until([&] { return !bucket.has_text("late"); }));
    bucket.objects.insert(std::move(delayed));
    TestBucket copy{bucket.objects};
    const Result<RestoredTopic> topic = running.restore_topic({.topic = "t", .checkpoint = late});
    ASSERT_FALSE(topic);
    EXPECT_EQ(topic.error().code, Errc::kNotFound);
    EXPECT_FALSE(restore_cluster(copy.store, {.checkpoint = late, .owner = 1}));
    EXPECT_EQ(last_generation(copy.store).value(), 1U);
    EXPECT_TRUE(restore_cluster(copy.store,
                                {.checkpoint = late, .owner = 1, .accepts_missing_objects = true}));
}

TEST(BucketScrub, ItReplacesWhatTheBrokersHaveAndMakesCheckpointsPartialOtherwise) {
    TestBucket bucket;
    RemoteCluster running(bucket.options_with([](RemoteOptions& options) {
        options.scrub_bytes_per_second = 1 << 20;
        options.scrub_interval_ms = 2'000;
    }));
    running.make("local");
    running.make_tiered("tiered");
    const Values written = running.fill("local", 5);
    running.fill("tiered", 35);
    ASSERT_TRUE(running.await_offload("tiered", 20));
    ASSERT_NE(running.checkpoint(), 0U);
    const auto flip = [&](const std::string& topic) {
        const cluster::Extent& extent =
            *running.data().remote_log(running.topic(topic).id)->find({});
        bucket.objects.at(object_key(extent.object))[extent.position + 30] ^= 1;
        running.world_.run_for(6'000);
        ASSERT_NE(running.checkpoint(), 0U);
    };
    flip("local");
    EXPECT_EQ(running.status().incomplete_partitions, 0U);
    EXPECT_EQ(RemoteCluster(bucket.options(0), RestoreRequest(), 1).committed("local"), written);
    flip("tiered");
    EXPECT_TRUE(
        running.status().incomplete_description.starts_with("partition tiered-0 (objects/"));
    flip("tiered");
    EXPECT_EQ(running.status().incomplete_partitions, 0U);
}

}  // namespace

}  // namespace walrus::broker
