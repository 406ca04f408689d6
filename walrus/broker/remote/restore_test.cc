// Checkpoints of one cluster, and clusters that are restored from them.
#include "walrus/broker/testing/test_remote.h"

namespace walrus::broker {
namespace {

class Restore : public ::testing::Test {
protected:
    using Texts = RemoteCluster::Texts;
    static constexpr std::uint64_t kOnlyOnRequestMs = 3'600'000;

    std::unique_ptr<RemoteCluster> restore(RestoreRequest request = {.owner = 1}) {
        return std::make_unique<RemoteCluster>(bucket_.options(kOnlyOnRequestMs), request,
                                               ++restores_);
    }

    TestBucket bucket_;
    RemoteCluster old_{bucket_.options(kOnlyOnRequestMs)};
    std::uint64_t restores_ = 0;
};

TEST_F(Restore, RecordsOffsetsAndConfigsReturnAndTheLogContinues) {
    old_.make_tiered("tiered");
    old_.make("plain", {{"max.message.bytes", "5000"}});
    old_.make("empty");
    Texts tiered = old_.fill("tiered", 47);
    const Texts plain = old_.fill("plain", 5);
    ASSERT_TRUE(old_.world_.commit("readers", "plain", 3));
    ASSERT_TRUE(old_.await_offload("tiered", 30));
    ASSERT_NE(old_.checkpoint(), 0U);
    old_.fill("plain", 2, 5);

    const auto next = restore();
    World& world = next->world_;
    EXPECT_EQ(next->committed("plain"), plain);
    EXPECT_EQ(next->committed("empty"), Texts());
    EXPECT_EQ(world.offsets("readers").committed("readers", "plain", 0)->offset, Offset{3});
    EXPECT_EQ(next->topic("plain").config.max_message_bytes, 5'000U);
    EXPECT_EQ(world[1].topic_uuid("plain"), old_.world_[1].topic_uuid("plain"));
    EXPECT_GT(next->led("plain").client_epoch(), old_.led("plain").client_epoch());
    EXPECT_TRUE(world.run_until([&] { return next->topic("plain").config.min_ack == 2; }));
    for (const std::string& text : next->fill("tiered", 30, 47)) tiered.push_back(text);
    ASSERT_TRUE(next->await_offload("tiered", 55));
    EXPECT_EQ(next->committed("tiered"), tiered);
    EXPECT_EQ(next->offsets_.back(), 76);
}

TEST_F(Restore, AnExplicitMinInsyncReplicasBindsWritesWhileOneBrokerServesReads) {
    old_.make("strict", {{"min.insync.replicas", "2"}});
    old_.make("plain");
    old_.fill("strict", 1);
    ASSERT_NE(old_.checkpoint(), 0U);

    World world(2);
    world.broker_options = bucket_.options(kOnlyOnRequestMs);
    world.restore = RestoreRequest{.owner = 1};
    world.make(1);
    world.run_for(5'000);
    EXPECT_EQ(world.consume("strict").size(), 1U);
    EXPECT_TRUE(world.produce(1, "plain", {"accepted"}).status);
    EXPECT_FALSE(world.produce(1, "strict", {"rejected"}).status);
    EXPECT_FALSE(world.put(1, "strict", "rejected"));

    world.make(2);
    EXPECT_TRUE(world.produce(world.leader("strict"), "strict", {"accepted"}).status);
    EXPECT_EQ(world.member(1).state().find_topic("strict")->last().ack_quorum, 2U);
}

TEST_F(Restore, AnOpenTransactionIsAbortedAndThoseAroundItAreWhole) {
    old_.make("a");
    old_.make("b");
    const Transactor open = old_.init("open");
    const Transactor done = old_.init("done");
    const Transactor aborted = old_.init("aborted");
    old_.write(open, "a", "open");
    ASSERT_EQ(old_.add_group(open, "g"), ErrorCode::kNone);
    ASSERT_EQ(old_.add_offset(open, "g", "a", 1), ErrorCode::kNone);
    for (const char* topic : {"a", "b"}) {
        old_.write(aborted, topic, "aborted");
        old_.write(done, topic, "done");
    }
    ASSERT_EQ(old_.end(aborted, false), ErrorCode::kNone);
    ASSERT_EQ(old_.end(done, true), ErrorCode::kNone);
    const CheckpointId during = old_.checkpoint();
    old_.write(open, "b", "open");
    ASSERT_EQ(old_.end(open, true), ErrorCode::kNone);
    ASSERT_NE(old_.checkpoint(), 0U);

    const auto later = restore({});
    EXPECT_EQ(later->committed("a"), (Texts{"open", "done"}));
    EXPECT_EQ(later->committed("b"), (Texts{"done", "open"}));
    auto next = restore({.checkpoint = during, .owner = 1});
    for (int restores = 0; restores < 2; ++restores) {
        EXPECT_EQ(next->committed("a"), Texts{"done"});
        EXPECT_EQ(next->committed("b"), Texts{"done"});
        EXPECT_TRUE(next->world_.offsets("g").of_group("g").empty());
        EXPECT_GT(next->init("open").producer, aborted.producer);
        ASSERT_NE(next->checkpoint(), 0U);
        next = restore();
    }
}

TEST_F(Restore, AGroupFindsTheRecordsThatItHadNotReadAtTheCut) {
    old_.make("t");
    old_.make("out");
    const Texts input = old_.fill("t", 5);
    World& world = old_.world_;
    ASSERT_TRUE(world.commit("streams", "t", 2));
    bucket_.store.fault_of = [](const std::string& key) {
        using Fault = testing::MemoryObjectStore::Fault;
        return key.starts_with("objects/") ? Fault::kRejected : Fault::kNone;
    };
    world[world.controller()].remote_storage()->request_checkpoint([](const auto&) {});
    ASSERT_TRUE(
        world.run_until([&] { return old_.status().checkpoint_progress.starts_with("waiting"); }));
    const std::string earlier = old_.status().last_checkpoint;
    old_.fill("out", 3, 2);
    ASSERT_TRUE(world.commit("streams", "t", 5));
    old_.view("t").delete_records(Offset{5}, [](const Status&) {});
    world.run_for(1'000);
    bucket_.set_down(false);
    ASSERT_TRUE(world.run_until([&] { return old_.status().last_checkpoint != earlier; }));
    const auto next = restore({});
    EXPECT_EQ(next->committed("out"), Texts());
    EXPECT_EQ(next->world_.offsets("streams").committed("streams", "t", 0)->offset, Offset{2});
    EXPECT_EQ(next->committed("t"), input);
}

TEST_F(Restore, ACompactedTopicReturnsWithoutItsReplacedValues) {
    old_.make("t", {{"cleanup.policy", "compact"},
                    {"min.cleanable.dirty.ratio", "0"},
                    {"delete.retention.ms", "0"},
                    {"walrus.segment.records", "4"}});
    for (const char* text : {"gone=1", "kept=1"}) old_.append("t", {text});
    ASSERT_NE(old_.checkpoint(), 0U);
    for (const char* text : {"gone=", "kept=2", "last=1"}) old_.append("t", {text});
    ASSERT_TRUE(old_.world_.run_until([&] { return old_.committed("t").size() == 2; }));
    ASSERT_NE(old_.checkpoint(), 0U);

    const auto next = restore();
    EXPECT_EQ(next->committed("t"), (Texts{"kept=2", "last=1"}));
    for (int i = 0; i < 5; ++i) next->append("t", {"last=2"});
    ASSERT_TRUE(next->world_.run_until([&] { return next->topic("t").compacted.end.value == 9; }));
    next->world_.run_for(500);
    EXPECT_EQ(next->committed("t"), (Texts{"kept=2", "last=2", "last=2"}));
}

TEST_F(Restore, RestoredRecordsAreCompactedWithoutNewWrites) {
    old_.make("t", {{"cleanup.policy", "compact"}, {"max.compaction.lag.ms", "8000"}});
    for (const char* text : {"a=1", "a=2"}) old_.append("t", {text});
    ASSERT_NE(old_.checkpoint(), 0U);
    const auto next = restore({});
    EXPECT_EQ(next->committed("t").size(), 2U);
    EXPECT_TRUE(next->world_.run_until([&] { return !next->topic("t").has_remote_history; }));
    next->world_.run_for(500);
    EXPECT_EQ(next->committed("t"), Texts{"a=2"});
}

TEST_F(Restore, TheOldClusterCanNoLongerChangeTheBucket) {
    old_.make_tiered("t");
    const Texts written = old_.fill("t", 35);
    ASSERT_NE(old_.checkpoint(), 0U);
    const auto next = restore();
    const auto before = bucket_.objects;
    ASSERT_TRUE(old_.world_.drop(1, "t"));
    EXPECT_EQ(old_.checkpoint(), 0U);
    old_.make_tiered("t");
    old_.fill("t", 35);
    old_.world_.run_for(10'000);
    EXPECT_EQ(bucket_.objects, before);
    EXPECT_EQ(old_.view("t").info().local_start_offset, Offset{0});
    EXPECT_EQ(next->committed("t"), written);

    ASSERT_TRUE(next->world_.drop(1, "t"));
    for (int i = 0; i < 3; ++i) ASSERT_NE(next->checkpoint(), 0U);
    next->world_[1].remote_storage()->release_earlier([](const auto&) {});
    EXPECT_TRUE(next->world_.run_until([&] { return bucket_.names("objects").empty(); }));
}

TEST_F(Restore, TheOldClusterKeepsTheRecordsThatItAcknowledgesAfterTheRestore) {
    old_.make_tiered("t");
    old_.fill("t", 35);
    ASSERT_TRUE(old_.await_offload("t", 20));
    ASSERT_NE(old_.checkpoint(), 0U);
    const auto next = restore();
    old_.fill("t", 60, 35);
    old_.world_.run_for(10'000);
    EXPECT_LE(old_.view("t").info().local_start_offset, Offset{35});
}

TEST_F(Restore, ATopicKeepsTheCleanupPolicyThatItHadFromTheBrokersDefaults) {
    TestBucket bucket;
    ClusterBrokerOptions options = bucket.options(kOnlyOnRequestMs);
    options.topic_defaults = {{"cleanup.policy", "compact"}};
    RemoteCluster original(options);
    original.make("t", {{"retention.ms", "1000"}});
    original.append("t", {"key=1"});
    ASSERT_NE(original.checkpoint(), 0U);
    RemoteCluster next(bucket.options(kOnlyOnRequestMs), RestoreRequest{.owner = 1}, 1);
    EXPECT_EQ(next.topic("t").config.settings.at("cleanup.policy"), "compact");
    next.world_.run_for(10'000);
    EXPECT_EQ(next.committed("t"), Texts{"key=1"});
}

TEST_F(Restore, ADrillWritesNothingAndLeavesTheOldClusterInCharge) {
    old_.make_tiered("t");
    const Texts written = old_.fill("t", 35);
    ASSERT_NE(old_.checkpoint(), 0U);
    const auto before = bucket_.objects;
    const auto drill = restore({});
    EXPECT_EQ(drill->committed("t"), written);
    drill->fill("t", 35);
    ASSERT_TRUE(drill->world_.drop(1, "t"));
    drill->world_.run_for(20'000);
    EXPECT_EQ(bucket_.objects, before);
    EXPECT_NE(old_.checkpoint(), 0U);
}

TEST_F(Restore, ADeletedTopicStaysUntilItsCheckpointsExpire) {
    old_.make("t");
    const Texts written = old_.fill("t", 5);
    const CheckpointId with_topic = old_.checkpoint();
    ASSERT_TRUE(old_.world_.drop(1, "t"));
    ASSERT_NE(old_.checkpoint(), 0U);
    old_.world_.run_for(10'000);
    EXPECT_EQ(restore({.checkpoint = with_topic})->committed("t"), written);
    ASSERT_NE(old_.checkpoint(), 0U);
    EXPECT_TRUE(old_.world_.run_until([&] { return bucket_.names("objects").empty(); }));
    EXPECT_EQ(restore_cluster(bucket_.store, {.checkpoint = with_topic}).error().code,
              Errc::kInvalidArgument);
}

TEST_F(Restore, ACorruptCheckpointFencesNothingAndNamesTheOthers) {
    for (int i = 0; i < 8; ++i) old_.make("topic-" + std::to_string(i));
    const CheckpointId older = old_.checkpoint();
    const CheckpointId newer = old_.checkpoint();
    for (const std::string& key : {part_key(newer, 0), manifest_key(newer)}) {
        bucket_.objects.at(key)[20] ^= 1;
        const Error error = restore_cluster(bucket_.store, {.owner = 7}).error();
        EXPECT_EQ(error.code, Errc::kCorruption);
        EXPECT_NE(error.message.find(remote_name(older)), std::string::npos) << error.message;
    }
    EXPECT_EQ(last_generation(bucket_.store).value(), 1U);
    for (int repeated = 0; repeated < 2; ++repeated)
        EXPECT_TRUE(restore_cluster(bucket_.store, {.checkpoint = older, .owner = 7}));
    EXPECT_EQ(last_generation(bucket_.store).value(), 2U);
}

TEST(Checkpoints, ATricklingPartitionKeepsFewExtentsAndAQuietOneCostsNoUpload) {
    TestBucket bucket;
    const ClusterBrokerOptions options = bucket.options(3'600'000, 1 << 20);
    RemoteCluster cluster(options);
    cluster.make("t");
    for (int i = 0; i < 100; ++i) {
        cluster.fill("t", 1, i);
        ASSERT_NE(cluster.checkpoint(), 0U);
    }
    EXPECT_LT(cluster.data().remote_log(cluster.topic("t").id)->extents.size(), 16U);
    const auto& puts = options.remote->store().counters(objectstore::MeteredStore::kPut);
    const std::uint64_t before = puts.calls;
    ASSERT_NE(cluster.checkpoint(), 0U);
    EXPECT_EQ(puts.calls - before, 1U);
    EXPECT_EQ(RemoteCluster(options, RestoreRequest(), 1).committed("t").size(), 100U);
}

}  // namespace
}  // namespace walrus::broker
