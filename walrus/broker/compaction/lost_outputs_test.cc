// Operators' actions on a compacted partition whose outputs are on a lost broker.
#include <gmock/gmock.h>

#include <random>

#include "walrus/broker/testing/test_remote.h"
#include "walrus/cluster/metadata/placement.h"
#include "walrus/cluster/metadata/topics/replacement_log.h"

namespace walrus::broker {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

std::string incompressible_text() {
    std::string text(100'000, ' ');
    std::minstd_rand numbers;  // NOLINT(cert-msc32-c,cert-msc51-cpp)
    for (char& each : text) each = static_cast<char>('a' + numbers() % 26);
    return text;
}

// The topic "t" is compacted, and only broker 3 stores it.
class LostOutputTest : public ::testing::Test {
protected:
    void SetUp() override {
        TopicSpec spec{"t", 1, 1, {{"cleanup.policy", "compact"}, {"max.compaction.lag.ms", "1"}}};
        spec.assignments = {{3}};
        ASSERT_TRUE(world_.create(1, spec));
        append_and_compact({"a=1", "b=1", "a=2"});
    }
    const cluster::ClusterState& state() { return world_.member(1).state(); }
    const cluster::Topic& partition() { return *state().find_topic("t"); }
    void append_and_compact(const RemoteCluster::Texts& texts) {
        cluster_.append("t", texts);
        const Offset end = world_.end_offset(world_.leader("t"), "t").value();
        ASSERT_TRUE(world_.run_until([&] { return partition().compacted.end == end; }, 120'000));
        world_.run_for(100);
    }
    void lose_broker_3() {
        world_.kill(3);
        ASSERT_TRUE(world_.run_until([&] { return !state().node(3)->serves(); }));
    }
    // Returns the message of the result or of the error.
    std::string operate(member::OperationKind kind) {
        std::string message;
        world_.member(1).operate(
            {.kind = kind, .node = 3, .topic = "t", .reason = "lost", .brokers = {{3}}}, 20'000,
            [&](const Result<std::string>& result) {
                message = result ? *result : result.error().message;
            });
        EXPECT_TRUE(world_.run_until([&] { return !message.empty(); }));
        return message;
    }
    std::string seal() { return operate(member::OperationKind::kUncleanSeal); }
    std::string decommission() { return operate(member::OperationKind::kRemove); }
    void propose(cluster::CommandBody command) {
        world_.member(1).propose(std::move(command), [](const auto& result) {
            EXPECT_TRUE(result && result->applied());
        });
        world_.run_for(100);
    }

    TestBucket bucket_;
    RemoteCluster cluster_{bucket_.options(3'600'000)};
    World& world_ = cluster_.world_;
};

TEST_F(LostOutputTest, AnUncleanSealCoversTheOutputAndCompactionContinues) {
    bucket_.set_down(true);
    append_and_compact({"b=2"});
    lose_broker_3();
    EXPECT_THAT(decommission(), HasSubstr("unclean-seal t --partition 0"));
    EXPECT_THAT(seal(), HasSubstr("compacted records of partition t at offsets 0 to 3 are lost"));
    EXPECT_THAT(decommission(), HasSubstr("was removed"));
    bucket_.set_down(false);
    cluster_.append("t", {"a=3", "b=3"});
    EXPECT_THAT(cluster_.committed("t"), ::testing::IsSupersetOf({"a=3", "b=3"}));
    append_and_compact({"a=4"});
    EXPECT_THAT(cluster_.committed("t"), ElementsAre("b=3", "a=4"));
}

TEST_F(LostOutputTest, TheBucketReplacesALostOutput) {
    append_and_compact({"c=1"});
    ASSERT_TRUE(world_.run_until([&] { return partition().first().base > Offset{0}; }));
    ASSERT_NE(cluster_.checkpoint(), 0U);
    lose_broker_3();
    EXPECT_THAT(seal(), HasSubstr("compacted records"));
    append_and_compact({"d=1"});
    EXPECT_THAT(cluster_.committed("t"), ElementsAre("b=1", "a=2", "c=1", "d=1"));
}

TEST_F(LostOutputTest, TheBucketStaysAReplicaDuringTheUploadAfterACompaction) {
    RemoteCluster::Texts expected{"b=1", "a=2"};
    for (int i = 0; i < 8; ++i)
        append_and_compact(
            {expected.emplace_back(std::to_string(i) + "=" + incompressible_text())});
    ASSERT_NE(cluster_.checkpoint(), 0U);
    const std::vector<std::string> earlier = bucket_.names("objects");
    ASSERT_GT(earlier.size(), 1U);
    append_and_compact({"b=2"});
    std::string only_upload;
    bucket_.store.fault_of = [&](const std::string& key) {
        using Fault = testing::MemoryObjectStore::Fault;
        if (!key.starts_with("objects/") || key <= earlier.back()) return Fault::kNone;
        if (only_upload.empty()) only_upload = key;
        return key == only_upload ? Fault::kNone : Fault::kRejected;
    };
    world_[1].remote_storage()->request_checkpoint([](const auto&) {});
    world_.run_for(3'000);
    EXPECT_NE(state().data().remote_log(cluster::replacement_key(partition().id)), nullptr);
    EXPECT_EQ(cluster::fault_of(state().data()), std::nullopt);
    lose_broker_3();
    bucket_.set_down(false);
    EXPECT_THAT(seal(), HasSubstr("offsets 0 to 10 are kept in the object store"));
    EXPECT_THAT(decommission(), HasSubstr("was removed"));
    ASSERT_NE(cluster_.checkpoint(), 0U);
    EXPECT_TRUE(cluster_.committed("t") == expected);
    EXPECT_TRUE(RemoteCluster(bucket_.options(0), RestoreRequest(), 1).committed("t") == expected);
}

TEST_F(LostOutputTest, ACheckpointStartsOverIfAnUncleanSealDiscardsItsSealedRecords) {
    ASSERT_NE(cluster_.checkpoint(), 0U);
    append_and_compact({"c=lost"});
    bucket_.reject("objects/");
    world_[1].remote_storage()->request_checkpoint([](const auto&) {});
    ASSERT_TRUE(world_.run_until(
        [&] { return cluster_.status().checkpoint_progress.starts_with("waiting"); }));
    const cluster::Index running = state().applied_index();
    const cluster::Index earlier = cluster_.status().last_checkpoint_index;
    lose_broker_3();
    bucket_.set_down(false);
    EXPECT_THAT(seal(), HasSubstr("offsets 3 to 3 are lost"));
    ASSERT_TRUE(
        world_.run_until([&] { return cluster_.status().last_checkpoint_index > earlier; }));
    EXPECT_GT(cluster_.status().last_checkpoint_index, running);
}

// The bucket has all records, and only the sealed output is left on the lost broker.
class UploadedOutputTest : public LostOutputTest {
protected:
    void SetUp() override {
        LostOutputTest::SetUp();
        ASSERT_NE(cluster_.checkpoint(), 0U);
        lose_broker_3();
        ASSERT_TRUE(world_.run_until(
            [&] { return partition().last().state == cluster::SegmentState::kSealing; }));
        propose(cluster::UncleanSeal{.key = {partition().id, partition().last().number},
                                     .expect_epoch = partition().last().epoch,
                                     .reason = "it is empty"});
        world_.run_for(1'000);
    }
    bool has_output() { return state().topic(partition().compacted.companion)->first().length > 0; }
};

TEST_F(UploadedOutputTest, ADecommissionKeepsTheLastReplicaIfItsObjectIsCorrupt) {
    for (const std::string& key : bucket_.names("objects")) bucket_.objects.at(key)[30] ^= 1;
    EXPECT_THAT(decommission(), HasSubstr("damaged objects"));
    EXPECT_TRUE(has_output());
    world_.start(3);
    world_.run_for(5'000);
    EXPECT_THAT(cluster_.committed("t"), ElementsAre("b=1", "a=2"));
}

TEST_F(UploadedOutputTest, AnUncleanSealDoesNotCountOnACorruptObject) {
    for (const std::string& key : bucket_.names("objects")) bucket_.objects.at(key)[30] ^= 1;
    ASSERT_THAT(decommission(), HasSubstr("damaged objects"));
    const std::string report = seal();
    EXPECT_THAT(report, HasSubstr("offsets 0 to 2 are lost"));
    EXPECT_THAT(report, HasSubstr("checkpoints verify"));
}

TEST_F(UploadedOutputTest, AnUncleanSealAlsoReportsWhatAnInterruptedOneHasGivenUp) {
    EXPECT_THAT(seal(), HasSubstr("was sealed with 0 records; offsets 3 to"));
}

TEST_F(UploadedOutputTest, ADecommissionWaitsUntilTheBucketIsReadable) {
    bucket_.set_down(true);
    EXPECT_THAT(decommission(), ::testing::Not(HasSubstr("was removed")));
    EXPECT_TRUE(has_output());
    bucket_.set_down(false);
    EXPECT_THAT(decommission(), HasSubstr("was removed"));
    EXPECT_THAT(cluster_.committed("t"), ElementsAre("b=1", "a=2"));
}

TEST_F(LostOutputTest, AnEmptyOpenSegmentBlocksNeitherAReassignmentNorADecommission) {
    const auto is_moving = [&] { return world_[1].find("t", 0)->assignment().is_moving; };
    world_[1].assign({"t", 0}, {2}, [](const Status& status) { EXPECT_TRUE(status); });
    ASSERT_TRUE(world_.run_until(is_moving));
    ASSERT_TRUE(world_.run_until([&] { return !is_moving(); }));
    // The output's last segment returns to broker 3, which dies before the segment moves again.
    world_.kill(3);
    const cluster::Topic& output = *state().topic(partition().compacted.companion);
    propose(cluster::SealAndOpen{
        {output.id, output.last().number},
        output.last().epoch,
        {},
        output.last().replicas,
        cluster::place_segment(state().data(), {.config = output.config, .leader = 3}).value()});
    ASSERT_TRUE(
        world_.run_until([&] { return output.last().state == cluster::SegmentState::kSealing; }));
    EXPECT_FALSE(is_moving());
    EXPECT_THAT(decommission(), HasSubstr("was removed"));
    EXPECT_THAT(cluster_.committed("t"), ElementsAre("b=1", "a=2"));
}

TEST_F(LostOutputTest, TheControllerDeletesAnUnfinishedOutputWithoutALeader) {
    world_.kill(3);
    const cluster::TopicConfig config = state().topic(partition().compacted.companion)->config;
    propose(
        cluster::CreateTopic{"/compacted/t@1", config,
                             cluster::place_segment(state().data(), {.config = config}).value()});
    ASSERT_NE(state().find_topic("/compacted/t@1"), nullptr);
    EXPECT_TRUE(world_.run_until([&] { return state().find_topic("/compacted/t@1") == nullptr; }));
    EXPECT_NE(state().topic(partition().compacted.companion), nullptr);
}

// The topic "t" is only on broker 3, and has open and aborted transactions among its last records.
class LostTransactionsTest : public ::testing::Test {
protected:
    void create(const std::string& segment_records) {
        TopicSpec spec{"t", 1, 1, {{"walrus.segment.records", segment_records}}};
        spec.assignments = {{3}};
        ASSERT_TRUE(world_.create(1, spec));
    }
    void write_transactions() {
        cluster_.append("t", {"before"});
        open_ = cluster_.init("open");
        cluster_.write(open_, "t", "open");
        const Transactor other = cluster_.init("other");
        cluster_.write(other, "t", "aborted");
        ASSERT_EQ(cluster_.end(other, false), ErrorCode::kNone);
        cluster_.write(other, "t", "committed");
        if (takes_checkpoints_) {
            ASSERT_NE(cluster_.checkpoint(), 0U);
        }
        ASSERT_EQ(cluster_.end(other, true), ErrorCode::kNone);
        cluster_.append("t", {"plain"});
        if (takes_checkpoints_) {
            ASSERT_NE(cluster_.checkpoint(), 0U);
        }
    }
    std::string give_up(cluster::NodeId broker) {
        world_.kill(broker);
        EXPECT_TRUE(world_.run_until([&] { return !cluster_.data().nodes.at(broker).serves(); }));
        return operate(
            {.kind = member::OperationKind::kUncleanSeal, .topic = "t", .reason = "lost"});
    }
    std::string operate(member::Operation operation) {
        std::string message;
        world_.member(1).operate(std::move(operation), 20'000,
                                 [&](const Result<std::string>& result) {
                                     message = result ? *result : result.error().message;
                                 });
        EXPECT_TRUE(world_.run_until([&] { return !message.empty(); }));
        world_.run_for(500);
        return message;
    }

    const RemoteCluster::Texts expected_ = {"before", "committed", "plain"};
    bool takes_checkpoints_ = true;
    Transactor open_;
    TestBucket bucket_;
    RemoteCluster cluster_{bucket_.options(3'600'000)};
    World& world_ = cluster_.world_;
};

TEST_F(LostTransactionsTest, AnUncleanSealAbortsTheOpenTransactionAndKeepsTheUploadedRecords) {
    create("100");
    write_transactions();
    EXPECT_THAT(give_up(3), HasSubstr("offsets 0 to 6 are kept in the object store"));
    EXPECT_EQ(cluster_.committed("t"), expected_);
    EXPECT_NE(cluster_.end(open_, true), ErrorCode::kNone);
    ASSERT_NE(cluster_.checkpoint(), 0U);
    ASSERT_TRUE(world_.run_until([&] { return cluster_.topic("t").compacted.end.value == 100; }));
    EXPECT_EQ(cluster_.committed("t"), expected_);
    EXPECT_EQ(cluster::fault_of(cluster_.data()), std::nullopt);
    EXPECT_EQ(RemoteCluster(bucket_.options(0), RestoreRequest(), 1).committed("t"), expected_);
}

TEST_F(LostTransactionsTest, TheUploadedRecordsOfSealedSegmentsAreKeptToo) {
    create("2");
    write_transactions();
    give_up(3);
    EXPECT_EQ(cluster_.committed("t"), expected_);
    EXPECT_EQ(cluster::fault_of(cluster_.data()), std::nullopt);
}

TEST_F(LostTransactionsTest, AbortedRecordsOfAStoppedBrokerStayHiddenAfterItsReturn) {
    takes_checkpoints_ = false;
    cluster_.make("t", {{"walrus.replication.factor", "1"}});
    operate({.kind = member::OperationKind::kTransferTopic, .node = 2, .topic = "t"});
    write_transactions();
    operate({.kind = member::OperationKind::kTransferTopic, .node = 3, .topic = "t"});
    world_.kill(2);
    ASSERT_TRUE(world_.run_until([&] { return !world_.member(1).state().node(2)->serves(); }));
    // Broker 3 keeps running, because the quorum needs it.
    const cluster::SegmentKey key{cluster_.topic("t").id, cluster_.topic("t").last().number};
    member::ClusterMember& controller = world_.member(world_.controller());
    controller.propose(
        cluster::BeginSeal{key, cluster_.topic("t").last().epoch}, [&](const auto& result) {
            controller.propose(
                cluster::UncleanSeal{.key = key, .expect_epoch = result->epoch, .reason = "test"},
                [](const auto&) {});
        });
    world_.run_for(2'000);
    ASSERT_GT(cluster_.topic("t").segment(key.segment)->lost_records, 0U);
    world_.start(2);
    world_.run_for(2'000);
    EXPECT_EQ(cluster_.committed("t"), expected_);
}

}  // namespace
}  // namespace walrus::broker
