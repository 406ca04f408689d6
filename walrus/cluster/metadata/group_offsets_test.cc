// The command ChangeOffsets, and the index of offsets by consumer group.
#include <gtest/gtest.h>

#include "walrus/base/test_hex.h"
#include "walrus/cluster/metadata/command_codec.h"
#include "walrus/cluster/metadata/test_cluster_state.h"

namespace walrus::cluster {
namespace {

class GroupOffsetsTest : public ::testing::Test {
protected:
    Index now() const { return t_.state.applied_index(); }
    Outcome change(GroupOffsetChanges changes) {
        return t_.run(ChangeOffsets{{std::move(changes)}}).items.at(0);
    }
    Outcome commit(const std::string& group, TopicId partition, std::uint64_t offset) {
        return change({group, now(), {{.topic = partition, .offset = Offset{offset}}}});
    }
    GroupOffsetChanges expiry(TopicId partition) const {
        return {
            .group = "g", .observed_index = now(), .deletions = {partition}, .guard = "group/g"};
    }
    std::uint64_t offset_in(TopicId partition) const {
        return t_.state.topic(partition)->cursors.at("g").offset.value;
    }
    const GroupIndex& index() const { return t_.state.data().group_index; }

    TestState t_;
    const TopicId a_ = t_.create("a");
    const TopicId b_ = t_.create("b");
};

TEST_F(GroupOffsetsTest, AStaleCommitChangesNoneOfItsPartitions) {
    const GroupOffsetChanges stale{"g", now(), {{a_, Offset{1}}, {b_, Offset{1}}}};
    ASSERT_EQ(commit("g", b_, 9), Outcome::kApplied);
    EXPECT_EQ(change(stale), Outcome::kStaleVersion);
    EXPECT_EQ(offset_in(b_), 9U);
    EXPECT_TRUE(t_.state.topic(a_)->cursors.empty());
}

TEST_F(GroupOffsetsTest, TheLastCommitOfOneCommandWins) {
    t_.run(ChangeOffsets{{{"g", now(), {{a_, Offset{9}}}}, {"g", now(), {{a_, Offset{7}}}}}});
    EXPECT_EQ(offset_in(a_), 7U);
    EXPECT_EQ(index().offset_count(), 1U);
}

TEST_F(GroupOffsetsTest, ExpiryLosesAgainstACommitATransactionAndANewMember) {
    commit("g", a_, 1);
    const CommandResult together =
        t_.run(ChangeOffsets{{{"g", now(), {{a_, Offset{2}}}}, expiry(a_)}});
    EXPECT_EQ(together.items, (std::vector{Outcome::kApplied, Outcome::kStaleVersion}));

    const Index guard = t_.run(SetNotes{{{"guard", "x"}}}).index;
    GroupOffsetChanges late = expiry(a_);
    ASSERT_TRUE(t_.run(Settle{"guard", guard, {}, {{a_, "g", 0, Offset{3}}}}).applied());
    EXPECT_EQ(change(late), Outcome::kStaleVersion);

    late = expiry(a_);
    t_.run(SetNotes{{{"group/g", "a member has joined"}}});
    EXPECT_EQ(change(late), Outcome::kStaleVersion);
    EXPECT_EQ(offset_in(a_), 3U);

    EXPECT_EQ(change(expiry(a_)), Outcome::kApplied);
    EXPECT_TRUE(index().groups().empty());
}

TEST_F(GroupOffsetsTest, TheSharedCursorCannotBeChanged) {
    EXPECT_EQ(commit("", a_, 1), Outcome::kInvalid);
}

TEST_F(GroupOffsetsTest, ASnapshotKeepsTheExpiryTimeAndRebuildsTheIndex) {
    change({"g", now(), {{.topic = b_, .expire_time_ms = 77}, {.topic = a_}}});
    commit("h", b_, 1);
    const ClusterState restored = ClusterState::restore(as_bytes(t_.state.snapshot())).value();
    EXPECT_EQ(restored.topic(b_)->cursors.at("g").expire_time_ms, 77U);
    const GroupIndex& rebuilt = restored.data().group_index;
    EXPECT_EQ(rebuilt.offset_count(), 3U);
    EXPECT_EQ(rebuilt.groups().at("g").partitions, (std::vector{a_, b_}));
    EXPECT_EQ(rebuilt.groups().at("h").partitions, std::vector{b_});
}

TEST_F(GroupOffsetsTest, TheOffsetsOfADeletedPartitionAreReclaimedInSlices) {
    for (int i = 0; i < 100; ++i) commit("g" + std::to_string(i), a_, 1);
    commit("g0", b_, 1);
    ASSERT_TRUE(t_.run(DeleteTopic{a_, t_.state.topic(a_)->version}).applied());
    EXPECT_EQ(index().offset_count(), 1U);
    t_.state.reclaim_deleted_offsets(10);
    EXPECT_EQ(index().groups().size(), 91U);
    t_.state.reclaim_deleted_offsets(1000);
    ASSERT_EQ(index().groups().size(), 1U);
    EXPECT_EQ(index().groups().at("g0").partitions, std::vector{b_});
}

TEST(ChangeOffsetsCodec, TheBytesAreThoseOfTheFormat) {
    const ChangeOffsets command{{{"g", 2, {{3, Offset{4}, {5, 6, "m"}, 7}}, {8}, "n"}}};
    constexpr std::size_t kHeaderBytes = 18;  // Version, command id and tag.
    EXPECT_EQ(to_hex(encode(Command{{}, command}).substr(kHeaderBytes)),
              "01000000"          // groups
              "0100000067"        // group
              "0200000000000000"  // observed_index
              "01000000"          // commits
              "0300000000000000"  // partition
              "0400000000000000"  // offset
              "05000000"          // leader epoch
              "0600000000000000"  // commit time
              "010000006d"        // metadata
              "0700000000000000"  // expiry time
              "01000000"          // deletions
              "0800000000000000"  // partition
              "010000006e");      // guard
}

}  // namespace
}  // namespace walrus::cluster
