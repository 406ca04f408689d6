// Operations beside checkpoints, restores and offloads that must not cost records.
#include "walrus/broker/core.h"
#include "walrus/broker/partition/reader.h"
#include "walrus/broker/testing/test_remote.h"

namespace walrus::broker {
namespace {

class BucketSafety : public ::testing::Test {
public:
    using Texts = RemoteCluster::Texts;
    using StoreFault = testing::MemoryObjectStore::Fault;
    static constexpr std::uint64_t kHourMs = 3'600'000;

    static RemoteStorage& storage_of(RemoteCluster& cluster) {
        return *cluster.world_[cluster.world_.controller()].remote_storage();
    }
    static std::unique_ptr<RemoteCluster> restore(TestBucket& from,
                                                  const RestoreRequest& request = {}) {
        return std::make_unique<RemoteCluster>(from.options(kHourMs), request, 1);
    }
    void restart_with(cluster::NodeId broker, TestBucket& other, const std::string& suffix) {
        RemoteOptions options = world.broker_options.remote->options();
        options.location_suffix = suffix;
        contexts.push_back(world.broker_options.remote);
        world.broker_options.remote = std::make_shared<RemoteContext>(other.store, options);
        running.restart(broker);
    }
    bool reports(const std::string& text) {
        return world.run_until(
            [&] { return running.status().checkpoint_progress.find(text) != std::string::npos; });
    }
    // Requests a checkpoint, and returns a function that waits for it.
    std::function<bool()> begin_checkpoint() {
        storage_of(running).request_checkpoint([](const auto&) {});
        return [this, earlier = running.status().last_checkpoint] {
            return world.run_until([&] { return running.status().last_checkpoint != earlier; });
        };
    }

    TestBucket bucket;
    TestBucket copy;
    std::vector<std::shared_ptr<RemoteContext>> contexts;  // Running brokers refer to them.
    RemoteCluster running{bucket.options(kHourMs)};
    World& world = running.world_;
};

TEST_F(BucketSafety, ATopicThatIsDeletedDuringItsUploadIsLeftOutWhole) {
    ASSERT_TRUE(world.create(world.controller(), {.name = "t", .partitions = 3}));
    ASSERT_NE(running.checkpoint(), 0U);
    running.fill("t", 1);
    bucket.store.fault_of = [](const std::string& key) {
        return key.starts_with("objects/") ? StoreFault::kRejected : StoreFault::kNone;
    };
    const auto completes = begin_checkpoint();
    ASSERT_TRUE(reports("1 of 3 partitions"));
    ASSERT_TRUE(world.drop(1, "t"));
    ASSERT_TRUE(completes());
    EXPECT_TRUE(restore_cluster(bucket.store, {})->metadata.topics.empty());
}

TEST_F(BucketSafety, PurgesAndRetentionApplyImmediatelyButTheRunningCheckpointKeepsTheRecords) {
    const Texts topics{"purged", "expired"};
    for (const std::string& topic : topics) running.make(topic, {{"walrus.segment.records", "10"}});
    const Transactor aborted = running.init("aborted");
    Texts written;
    for (const std::string& topic : topics) {
        running.write(aborted, topic, "aborted");
        written = running.fill(topic, 12);
    }
    ASSERT_EQ(running.end(aborted, false), ErrorCode::kNone);
    ASSERT_NE(running.checkpoint(), 0U);
    running.fill("purged", 30, 12);
    for (const std::string& text : running.fill("expired", 30, 12)) written.push_back(text);
    bucket.reject("objects/");
    const auto completes = begin_checkpoint();
    ASSERT_TRUE(reports("2 of 2 partitions"));
    ASSERT_TRUE(running.purge("purged", 44));
    ASSERT_TRUE(world.configure(1, "expired", {{"walrus.retention.records", "1"}}));
    ASSERT_TRUE(
        world.run_until([&] { return running.topic("expired").log_start_offset().value == 30; }));
    world.run_for(90'000);
    EXPECT_EQ(world.fetch(world.leader("purged"), "purged", Offset{20}).status.error().code,
              Errc::kOutOfRange);
    bucket.set_down(false);
    ASSERT_TRUE(completes());
    EXPECT_EQ(running.status().incomplete_partitions, 0U);
    const auto next = restore(bucket);
    for (const std::string& topic : topics) {
        EXPECT_EQ(next->committed(topic), written);
        EXPECT_TRUE(world.run_until([&] { return running.topic(topic).first().base.value >= 30; }));
    }
}

TEST_F(BucketSafety, AStalledUploadEndsThePinAndLeavesTheLastCompleteCheckpoint) {
    running.make("t", {{"walrus.segment.records", "10"}});
    const CheckpointId complete = running.checkpoint();
    running.fill("t", 25);
    bucket.reject("objects/");
    const auto completes = begin_checkpoint();
    ASSERT_TRUE(reports("1 of 1 partitions"));
    ASSERT_TRUE(running.purge("t", 22));
    world.run_for(290'000);
    ASSERT_TRUE(completes());
    EXPECT_EQ(running.status().incomplete_description,
              "partition t-0 (its upload makes no progress)");
    EXPECT_TRUE(world.run_until([&] { return running.topic("t").first().base.value == 20; }));
    EXPECT_TRUE(bucket.objects.contains(manifest_key(complete)));
}

TEST_F(BucketSafety, AnOfflinePartitionAndItsUnfinishedCommitGivePartialCheckpoints) {
    const auto victim = static_cast<BrokerId>(world.controller() % 3 + 1);
    ASSERT_TRUE(world.create(world.controller(), {.name = "single", .assignments = {{victim}}}));
    running.make("partner");
    running.make("other");
    running.write(running.init("open"), "single", "open");
    const Texts uploaded = running.fill("single", 3);
    const CheckpointId complete = running.checkpoint();
    const Transactor producer = running.init("producer");
    for (const char* topic : {"single", "partner"}) running.write(producer, topic, "late");
    world.kill(static_cast<cluster::NodeId>(victim));
    TransactionCoordinator& coordinator = *world[world.coordinator("producer")].transactions();
    coordinator.end(producer, true, [](ErrorCode, const Transactor&) {});
    const Texts written = running.fill("other", 5);
    for (int i = 0; i < 3; ++i) ASSERT_NE(running.checkpoint(), 0U);
    ASSERT_EQ(coordinator.describe("producer").value().state, "PrepareCommit");
    EXPECT_EQ(running.status().incomplete_description,
              "partition single-0 (it is offline), partition partner-0 (a commit waits for an "
              "offline partition)");
    world.run_for(3'000);
    EXPECT_EQ(list_checkpoints(bucket.store)->front(), complete);
    const auto next = restore(bucket);
    EXPECT_EQ(next->committed("other"), written);
    EXPECT_EQ(next->committed("single"), uploaded);
}

TEST_F(BucketSafety, ATransactionStaysCommittedIfOnlyTheBucketHasItsMarker) {
    running.make("t", {{"walrus.segment.records", "4"}});
    Texts written = running.fill("t", 3);
    const Transactor producer = running.init("producer");
    running.write(producer, "t", written.emplace_back("committed"));
    ASSERT_EQ(running.end(producer, true), ErrorCode::kNone);
    ASSERT_NE(running.checkpoint(), 0U);
    const cluster::Segment last = running.topic("t").last();
    ASSERT_EQ(last.base, Offset{4});
    const cluster::SegmentKey key{running.topic("t").id, last.number};
    member::ClusterMember& controller = world.member(world.controller());
    controller.propose(cluster::BeginSeal{key, last.epoch}, [&](const auto& result) {
        controller.propose(
            cluster::UncleanSeal{.key = key, .expect_epoch = result->epoch, .reason = "test"},
            [](const auto&) {});
    });
    ASSERT_TRUE(world.run_until([&] { return running.topic("t").last().base.value == 8; }));
    running.committed("t");  // This read makes the leader end the hanging transaction.
    world.run_for(100);
    EXPECT_EQ(running.committed("t"), written);
    ASSERT_TRUE(world.run_until([&] { return running.topic("t").compacted.end.value == 8; }));
    EXPECT_EQ(running.committed("t"), written);
}

TEST_F(BucketSafety, ACorruptObjectIsUploadedAgainBeforeItsSegmentsAreDeleted) {
    running.make("t", {{"walrus.segment.records", "10"}, {"retention.ms", "-1"}});
    const Texts written = running.fill("t", 35);
    ASSERT_NE(running.checkpoint(), 0U);
    bucket.objects.at(bucket.names("objects").front())[30] ^= 1;
    ASSERT_TRUE(
        world.configure(1, "t", {{"remote.storage.enable", "true"}, {"local.retention.ms", "0"}}));
    ASSERT_TRUE(running.await_offload("t", 20));
    EXPECT_EQ(running.committed("t"), written);
}

// A consumer skips records after kOutOfRange, so only a deleted offset may get that error.
TEST_F(BucketSafety, AnOffsetThatNeitherAReplicaNorTheBucketServesIsRetriableUnlessItIsDeleted) {
    running.make("t", {{"walrus.segment.records", "2"}});
    running.fill("t", 5);
    ASSERT_TRUE(running.purge("t", 4));
    ASSERT_TRUE(world.run_until([&] { return running.topic("t").first().base.value > 0; }));
    const auto reader = std::make_shared<int>();
    const auto error_at = [&](std::uint64_t offset) {
        std::optional<Result<Batches>> result;
        read_for_consumer(storage_of(running).core(),
                          {running.topic("t").id, Offset{offset}, 1'000, reader},
                          [&](Result<Batches> batches) { result = std::move(batches); });
        world.run_until([&] { return result.has_value(); });
        return result.value().error().code;
    };
    EXPECT_EQ(error_at(0), Errc::kOutOfRange);
    EXPECT_EQ(error_at(5), Errc::kBusy);
}

TEST_F(BucketSafety, ARestoreDoesNotFenceAClusterThatResponds) {
    ASSERT_NE(running.checkpoint(), 0U);
    world.kill(world.controller());
    world.kill(world.running().front());
    const RestoreRequest request{.owner = 7, .pause = [&](std::uint64_t ms) { world.run_for(ms); }};
    EXPECT_TRUE(
        restore_cluster(bucket.store, request).error().message.starts_with("a running cluster"));
    EXPECT_EQ(last_generation(bucket.store).value(), 1U);
    for (const cluster::NodeId broker : world.running()) world.kill(broker);
    EXPECT_TRUE(restore_cluster(bucket.store, request));
    EXPECT_TRUE(bucket.names("probes").empty());
}

TEST_F(BucketSafety, AClusterThatWasFencedByMistakeKeepsItsHistoryAndTakesTheBucketBack) {
    running.make_tiered("t");
    const CheckpointId empty = running.checkpoint();
    const Texts written = running.fill("t", 55);
    ASSERT_TRUE(running.await_offload("t", 40));
    const auto mistake = restore(bucket, {.checkpoint = empty, .owner = 1});
    for (int i = 0; i < 3; ++i) ASSERT_NE(mistake->checkpoint(), 0U);
    mistake->world_.run_for(15'000);
    EXPECT_GT(mistake->status().earlier_checkpoints, 0U);
    EXPECT_EQ(running.committed("t"), written);

    storage_of(running).take_back([](const Status& status) { EXPECT_TRUE(status); });
    ASSERT_EQ(cluster::generation_of(running.checkpoint()), 3U);
    EXPECT_EQ(mistake->checkpoint(), 0U);
    storage_of(running).release_earlier(
        [](const Result<std::size_t>& count) { EXPECT_TRUE(count); });
    world.run_for(5'000);
    EXPECT_EQ(cluster::generation_of(list_checkpoints(bucket.store)->front()), 3U);
    EXPECT_EQ(restore(bucket)->committed("t"), written);
}

TEST_F(BucketSafety, AMoveWritesToNeitherBucketUntilTheCopyIsComplete) {
    running.make_tiered("t");
    ASSERT_NE(running.checkpoint(), 0U);
    copy.objects = bucket.objects;
    running.fill("t", 35);
    ASSERT_TRUE(running.await_offload("t", 20));
    restart_with(3, copy, " at the copy");
    ASSERT_TRUE(reports("disagree on the location"));
    world.run_for(2'000);
    const std::vector<std::string> before = bucket.names("objects");
    running.fill("t", 35, 35);
    world[3].remote_storage()->reinitialize([](const Status& status) { EXPECT_FALSE(status); });
    for (const cluster::NodeId broker : {2U, 1U}) restart_with(broker, copy, " at the copy");
    ASSERT_TRUE(reports("copy the old location again"));
    EXPECT_EQ(bucket.names("objects"), before);
    EXPECT_TRUE(copy.names("objects").empty());
    copy.objects = bucket.objects;
    ASSERT_NE(running.checkpoint(), 0U);
    EXPECT_EQ(restore(copy)->committed("t").size(), 70U);
}

TEST_F(BucketSafety, BrokersMayReachOneBucketUnderDifferentNames) {
    running.make_tiered("t");
    ASSERT_NE(running.checkpoint(), 0U);
    restart_with(3, bucket, " at another endpoint");
    running.fill("t", 35);
    world.run_for(5'000);
    EXPECT_NE(running.checkpoint(), 0U);
    EXPECT_TRUE(world[3].remote_storage()->status().failures.empty());
}

TEST_F(BucketSafety, TurningTieringOffKeepsTheKeysOfARestoredCompactedTopic) {
    running.make("t", {{"cleanup.policy", "compact"},
                       {"remote.storage.enable", "true"},
                       {"min.compaction.lag.ms", "3600000"}});
    running.append("t", {"key=1"});
    ASSERT_NE(running.checkpoint(), 0U);
    const auto next = restore(bucket);
    EXPECT_TRUE(next->world_.configure(
        1, "t", {{"remote.storage.enable", "false"}, {"remote.log.delete.on.disable", "true"}}));
    EXPECT_EQ(next->committed("t"), Texts{"key=1"});
}

}  // namespace
}  // namespace walrus::broker
