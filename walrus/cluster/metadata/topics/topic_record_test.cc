// The commands for whole topics.
#include <gtest/gtest.h>

#include "walrus/base/random.h"
#include "walrus/cluster/metadata/segment_list.h"
#include "walrus/cluster/metadata/snapshot_codec.h"
#include "walrus/cluster/metadata/test_cluster_state.h"
#include "walrus/cluster/metadata/topics/partition_config.h"
#include "walrus/cluster/metadata/topics/partition_names.h"
#include "walrus/cluster/metadata/topics/topic_lookup.h"
#include "walrus/testing/seed.h"

namespace walrus::cluster {
namespace {

class TopicRecordTest : public ::testing::Test {
protected:
    static constexpr std::uint32_t kWide = kTopicSlicePartitions + 40;

    void TearDown() override { EXPECT_EQ(fault_of(data()).value_or(""), ""); }

    static TopicConfig keeping(std::uint64_t retention_ms) {
        return {.retention = {.max_age_ms = retention_ms}, .settings = {{kDefaultsSetting, ";"}}};
    }
    static FirstSegments segments(std::uint32_t end) {
        FirstSegments all;
        for (std::uint32_t index = 0; index < end; ++index) all[index] = TestState::next_on(1);
        return all;
    }
    const ClusterData& data() const { return t_.state.data(); }
    const TopicRecord& record() const { return data().topic_records.at("t"); }
    const Topic& partition(std::size_t index) const {
        return *t_.state.topic(record().partitions.at(index));
    }
    CommandResult add(std::uint32_t count, std::uint64_t retention_ms = 0) {
        return t_.run(AddTopic{"t", keeping(retention_ms), {count}, segments(count), 10});
    }
    AlterTopic alteration(const ConfigChange& change) const {
        return {record().id, partition(0).version, record().partition_count, change};
    }
    void next_slice() {
        ASSERT_TRUE(t_.run(ContinueTopic{record().id, segments(kWide)}).applied());
    }
    void seal_records(TopicId id) {
        const Segment& open = t_.state.topic(id)->last();
        ASSERT_TRUE(t_.run(SealAndOpen{{id, open.number},
                                       open.epoch,
                                       {5, 50, {}},
                                       TestState::all_three(),
                                       TestState::next_on(1)})
                        .applied());
    }
    CommandBody random_command(Random& random);

    TestState t_;
};

TEST_F(TopicRecordTest, AWideTopicIsHiddenUntilItsLastSlice) {
    ASSERT_TRUE(add(kWide).applied());
    EXPECT_EQ(record().partition_count, 0U);
    EXPECT_EQ(data().topics.size() + data().reserved_partitions, kWide);
    EXPECT_EQ(add(1).outcome, Outcome::kAlreadyExists);
    next_slice();
    EXPECT_EQ(record().partition_count, kWide);
    EXPECT_EQ(data().reserved_partitions, 0U);
}

TEST_F(TopicRecordTest, TheLimitsCountWhatIsStillBeingCreated) {
    ASSERT_TRUE(
        t_.run(AddTopic{"huge", keeping(0), {kMaxPartitions - 1}, segments(1), 1}).applied());
    EXPECT_EQ(add(2).outcome, Outcome::kLimit);
    EXPECT_EQ(t_.run(AddTopic{"t", keeping(0), {1}, segments(1), 1}).outcome, Outcome::kLimit);
    EXPECT_TRUE(add(1).applied());
}

TEST_F(TopicRecordTest, RetentionThatWasDecidedOnAnEarlierConfigDeletesNothing) {
    add(kWide, 1'000);
    next_slice();
    const Topic& late = partition(1);
    seal_records(late.id);
    const Index decided = late.version;
    ASSERT_TRUE(t_.run(alteration({keeping(0)})).applied());
    ASSERT_EQ(late.config.retention.max_age_ms, 1'000U) << "the change needs a second slice";
    for (int slice = 0; slice < 2; ++slice) {
        EXPECT_EQ(t_.run(DropSegments{late.id, 2, decided}).outcome, Outcome::kStaleVersion);
        EXPECT_EQ(t_.run(OffloadSegments{late.id, 2, decided}).outcome, Outcome::kStaleVersion);
        EXPECT_EQ(t_.run(TrimTopics{{{late.id, Offset{5}, decided}}}).items.at(0),
                  Outcome::kStaleVersion);
        next_slice();
    }
    EXPECT_EQ(late.log_start_offset(), Offset{0});
    EXPECT_TRUE(t_.run(DropSegments{late.id, 2, late.version}).applied());
}

TEST_F(TopicRecordTest, ACompactionThatBeganUnderAnEarlierConfigIsNotUsed) {
    const TopicId id = add(1).topic;
    const TopicId output = t_.create("/compacted/t@5");
    seal_records(id);
    seal_records(output);
    SetCompacted command{id, 0, {output, Offset{0}, Offset{5}}, partition(0).version};
    t_.run(alteration({keeping(0)}));
    EXPECT_EQ(t_.run(command).outcome, Outcome::kStaleVersion);
    command.config_version = partition(0).version;
    EXPECT_TRUE(t_.run(command).applied());
}

TEST_F(TopicRecordTest, CommandsForSinglePartitionsCannotTearATopic) {
    add(2);
    EXPECT_FALSE(t_.run(DeleteTopic{partition(1).id, partition(1).version}).applied());
    EXPECT_FALSE(t_.run(CreateTopic{"t/2", {}, TestState::next_on(1)}).applied());
    TopicConfig moved = keeping(7);
    moved.assigned = {3, 2, 1};
    EXPECT_TRUE(t_.run(UpdateTopic{partition(1).id, partition(1).version, moved}).applied());
    EXPECT_EQ(partition(1).config.assigned, moved.assigned);
    EXPECT_EQ(partition(1).config.retention.max_age_ms, 0U);
}

TEST_F(TopicRecordTest, APartitionKeepsItsOwnReplicationUntilTheFactorIsSet) {
    add(2);
    t_.run(UpdateTopic{partition(1).id,
                       partition(1).version,
                       {.replication_factor = 2, .min_ack = 1, .assigned = {2, 3}}});
    TopicConfig strict = keeping(9);
    strict.settings["min.insync.replicas"] = "3";
    derive_quorums(strict);
    t_.run(alteration({strict, ReplicationChange::kQuorums}));
    EXPECT_EQ(partition(1).config.assigned.size(), 2U);
    EXPECT_EQ(partition(1).config.min_ack, 2U);
    t_.run(alteration({strict, ReplicationChange::kFactor}));
    EXPECT_EQ(partition(1).config, strict);
}

TEST_F(TopicRecordTest, ADeletionCoversOrphansAndCompactionOutputsOfOnlyThatTopic) {
    for (const char* name :
         {"t/9", "/compacted/t@3", "/compacted/t/1@4", "/compacted/t/1@8", "/compacted/t2@3"})
        t_.create(name);
    EXPECT_EQ(t_.run(RemoveTopic{add(2).topic}).partitions.size(), 6U);
    ASSERT_EQ(data().topics.size(), 1U);
    EXPECT_NE(t_.state.find_topic("/compacted/t2@3"), nullptr);
}

TEST_F(TopicRecordTest, ANewTopicNeverStartsWithTheRecordsOfAnOrphan) {
    seal_records(t_.create("t/1"));
    EXPECT_EQ(add(2).outcome, Outcome::kInUse);
    ASSERT_TRUE(add(1).applied());
    EXPECT_EQ(record().partition_count, 1U);
    EXPECT_FALSE(may_clean_up(data(), partition(1)));
}

CommandBody TopicRecordTest::random_command(Random& random) {
    const auto count =
        static_cast<std::uint32_t>(random.chance(1, 20) ? kWide : 1 + random.below(9));
    const FirstSegments placed = segments(random.chance(1, 2) ? kWide : 1 + count / 2);
    const TopicConfig config = keeping(random.below(3));
    const Topic* const first = t_.state.find_topic("t");
    const TopicId id = first != nullptr ? first->id : 1;
    const TopicRecord* const found = find_record(data(), "t");
    AlterTopic alter{id, first != nullptr ? first->version - random.below(2) : 0,
                     found != nullptr ? found->partition_count : 0};
    const std::string name = cluster_topic_name("t", static_cast<std::int32_t>(random.below(4)));
    const Topic single =
        t_.state.find_topic(name) != nullptr ? *t_.state.find_topic(name) : Topic();
    switch (random.below(10)) {
        case 0: return AddTopic{"t", config, {count}, placed, 1};
        case 1: return RemoveTopic{id};
        case 2: return ContinueTopic{id, placed};
        case 3: return ConvertTopic{id, t_.state.applied_index() - random.below(3), {config}};
        case 4: return CreateTopic{name, config, TestState::next_on(1)};
        case 5: return UpdateTopic{single.id, single.version, config};
        case 6: return DeleteTopic{single.id, single.version};
        case 7: alter.growth = {count}; [[fallthrough]];
        default: alter.change = {config, static_cast<ReplicationChange>(random.below(3))};
    }
    alter.segments = placed;
    return alter;
}

TEST_F(TopicRecordTest, RandomCommandsKeepTopicsWholeAndRejectedOnesChangeNothing) {
    SeededRandom random(testing::test_seed());
    for (int step = 0; step < 2'000; ++step) {
        const ClusterData before = data();
        SnapshotEncoder encoder(data());
        const CommandResult result = t_.run(random_command(random));
        ASSERT_TRUE(result.applied() || (data().topics == before.topics &&
                                         data().topic_records == before.topic_records));
        std::string bytes;
        while (!encoder.is_done()) bytes += encoder.next_slice(4'096);
        const auto decoded = decode_snapshot(as_bytes(bytes));
        ASSERT_TRUE(decoded) << decoded.error().message;
        ASSERT_TRUE(decoded->topic_records == before.topic_records);
        ASSERT_EQ(decoded->reserved_partitions, before.reserved_partitions);
    }
}

}  // namespace
}  // namespace walrus::cluster
