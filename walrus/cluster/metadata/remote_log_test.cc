// The commands of object storage.  After each, the state must survive a snapshot.
#include <gtest/gtest.h>

#include "walrus/cluster/metadata/snapshot_codec.h"
#include "walrus/cluster/metadata/test_cluster_state.h"
#include "walrus/cluster/metadata/topics/partition_config.h"
#include "walrus/cluster/metadata/topics/pin.h"

namespace walrus::cluster {
namespace {

class RemoteLogTest : public ::testing::Test {
protected:
    RemoteLogTest() {
        topic_ = t_.create("t", {.settings = {{kRemoteStorageConfig, "true"}}});
        for (int i = 0; i < 3; ++i) roll();
    }

    const Topic& topic() const { return *t_.state.topic(topic_); }
    const ClusterData& data() const { return t_.state.data(); }
    template <class Body>
    Outcome run(Body body) {
        const Outcome outcome = t_.run(std::move(body)).outcome;
        const auto restored = decode_snapshot(as_bytes(t_.state.snapshot()));
        EXPECT_TRUE(restored && restored->remote_logs == data().remote_logs &&
                    restored->topics == data().topics &&
                    restored->topic_restores == data().topic_restores &&
                    restored->object_totals == data().object_totals);
        return outcome;
    }
    void raise_to_version_8() {
        t_.run(set_version_state(
            {kClusterVersion8, kClusterVersion8, false, version_state(data()).entry_version}));
    }
    // Seals the open segment with ten records.
    void roll() {
        const Segment& last = topic().last();
        t_.run(SealAndOpen{{topic_, last.number},
                           last.epoch,
                           {10, 100, ChainHash{1}},
                           TestState::all_three(),
                           TestState::next_on(1)});
    }
    CommitObject reserve(std::uint64_t base, std::uint64_t end, bool is_stable = true) {
        const ObjectId id = make_object_id(1, t_.run(ReserveObject{1}).index);
        const Extent extent{Offset{base}, Offset{end}, id, 0, 90, 10, 0, 0, 0, is_stable};
        return {id, 150, {{topic_, topic().last().number, 0, {extent}}}};
    }
    // Returns the object, or 0 if its extent was skipped.
    ObjectId upload(std::uint64_t base, std::uint64_t end, bool is_stable = true) {
        const CommitObject command = reserve(base, end, is_stable);
        EXPECT_EQ(run(command), Outcome::kApplied);
        return is_released(command.object) ? 0 : command.object;
    }
    bool is_released(ObjectId id) const { return data().objects.at(id).released != 0; }

    TestState t_{3, kClusterVersion6};  // Some tests raise the version.
    TopicId topic_ = 0;
};

TEST(RemoteLogVersion, NoObjectIsReservedBelowClusterVersion6) {
    EXPECT_EQ(TestState(3, kClusterVersion5).run(ReserveObject{1}).outcome, Outcome::kWrongState);
}

TEST_F(RemoteLogTest, OnlyStableExtentsAllowAnOffload) {
    EXPECT_EQ(run(OffloadSegments{topic_, 2}), Outcome::kWrongState);
    upload(0, 15);
    upload(15, 30, false);
    EXPECT_EQ(run(OffloadSegments{topic_, 3}), Outcome::kWrongState);
    EXPECT_EQ(run(OffloadSegments{topic_, 2}), Outcome::kApplied);
    EXPECT_EQ(topic().log_start_offset(), Offset{0});
    EXPECT_TRUE(topic().is_remote(Offset{9}));
    EXPECT_FALSE(topic().is_remote(Offset{10}));
}

TEST_F(RemoteLogTest, OnlyExtentsWithLocalRecordsAreForgotten) {
    const ObjectId first = upload(0, 15);
    const ObjectId second = upload(15, 20);
    const ObjectId third = upload(20, 30);
    run(OffloadSegments{topic_, 2});
    run(ForgetExtents{{{topic_, Offset{20}}, {99, Offset{}}}});
    EXPECT_TRUE(is_released(third));
    EXPECT_FALSE(is_released(second));
    run(ForgetExtents{.is_for_all = true});
    EXPECT_TRUE(is_released(second));
    EXPECT_FALSE(is_released(first));
    EXPECT_EQ(run(OffloadSegments{topic_, 3}), Outcome::kWrongState);
    EXPECT_NE(upload(10, 30), 0U);
}

TEST_F(RemoteLogTest, AnUploadLeavesNoGapAndReplacesNoOnlyCopy) {
    EXPECT_EQ(upload(5, 10), 0U);
    const ObjectId first = upload(0, 15);
    EXPECT_EQ(upload(16, 20), 0U);
    EXPECT_EQ(upload(10, 20), 0U);
    const ObjectId unstable = upload(15, 20, false);
    EXPECT_EQ(upload(20, 25), 0U);
    run(OffloadSegments{topic_, 2});
    EXPECT_EQ(upload(0, 5), 0U);
    EXPECT_NE(upload(15, 25), 0U);
    EXPECT_TRUE(is_released(unstable));
    EXPECT_FALSE(is_released(first));
}

TEST_F(RemoteLogTest, ARevokedReservationCannotBeCommitted) {
    const CommitObject late = reserve(0, 10);
    EXPECT_EQ(run(CommitObject{.object = late.object}), Outcome::kApplied);
    EXPECT_EQ(run(late), Outcome::kWrongState);
    run(ForgetObjects{{late.object}});
    EXPECT_EQ(run(late), Outcome::kNotFound);
    EXPECT_EQ(data().remote_log(topic_), nullptr);
}

TEST_F(RemoteLogTest, ASealThatTakesOffsetsBackTakesThemOutOfTheRemoteLog) {
    upload(0, 36);
    run(OffloadSegments{topic_, 3});
    const ObjectId lost = upload(36, 38);
    const CommitObject in_flight = reserve(36, 39);
    const SegmentKey key{topic_, 4};
    const Epoch epoch = t_.run(BeginSeal{key, topic().last().epoch}).epoch;
    run(Seal{key, epoch, {4, 40, ChainHash{1}}, TestState::all_three(), TestState::next_on(2)});
    EXPECT_EQ(data().remote_log(topic_)->end(), Offset{34});
    EXPECT_TRUE(is_released(lost));
    run(in_flight);
    EXPECT_TRUE(is_released(in_flight.object));
    EXPECT_NE(upload(34, 39), 0U);
}

TEST_F(RemoteLogTest, EveryKindOfDeletionReleasesTheObjectsBelowIt) {
    const std::vector<ObjectId> ids = {upload(0, 10), upload(10, 20), upload(20, 30),
                                       upload(30, 35)};
    run(OffloadSegments{topic_, 3});
    run(DropSegments{topic_, 3});
    EXPECT_EQ(topic().log_start_offset(), Offset{0}) << "a late command that drops nothing";
    run(TrimTopics{{{topic_, Offset{12}}}});
    EXPECT_TRUE(is_released(ids[0]) && !is_released(ids[1]));
    run(DropSegments{topic_, 4});
    EXPECT_EQ(topic().log_start_offset(), Offset{30});
    EXPECT_TRUE(is_released(ids[2]) && !is_released(ids[3]));
    run(ForgetObjects{ids});
    EXPECT_EQ(data().objects.size(), 1U);
    run(DeleteTopic{topic_, topic().version});
    EXPECT_TRUE(is_released(ids[3]));
}

TEST_F(RemoteLogTest, ASnapshotInSlicesIgnoresLaterUploads) {
    upload(0, 10);
    upload(10, 20);
    const std::string expected = t_.state.snapshot();
    SnapshotEncoder encoder(data());
    std::string sliced = encoder.next_slice(1);
    upload(10, 25);
    run(TrimTopics{{{topic_, Offset{10}}}});
    sliced += encoder.next_slice(1);
    run(DeleteTopic{topic_, topic().version});
    while (!encoder.is_done()) sliced += encoder.next_slice(1);
    EXPECT_EQ(sliced, expected);
}

TEST_F(RemoteLogTest, APinKeepsOnlyWhatWasDeletedUnderItAndEndsWithItsOwner) {
    raise_to_version_8();
    const ObjectId first = upload(0, 10);
    const SetNotes pin{{pin_note({1, data().nodes.at(1).boot})}};
    run(pin);
    run(TrimTopics{{{topic_, Offset{15}}}});
    run(DropSegments{topic_, 2});
    EXPECT_EQ(topic().log_start_offset(), Offset{15});
    EXPECT_EQ(topic().first().base, Offset{0});
    EXPECT_FALSE(is_released(first));
    run(pin);
    run(DropSegments{topic_, 4});
    EXPECT_EQ(topic().log_start_offset(), Offset{30});
    EXPECT_EQ(topic().retained_start(), Offset{15});
    EXPECT_TRUE(is_released(first));
    run(SetNodeState{1, NodeState::kDown, data().nodes.at(1).version});
    run(DropSegments{topic_, 4});
    EXPECT_EQ(topic().first().base, Offset{30});
}

TEST_F(RemoteLogTest, ARestoreTakesReleasedObjectsBackUnlessACleanupHasBegun) {
    raise_to_version_8();
    const ObjectId older = upload(0, 10);
    const ObjectId newer = upload(10, 20);
    const RemoteLog log = *data().remote_log(topic_);
    run(DeleteTopic{topic_, topic().version});
    topic_ = data().next_topic;
    ASSERT_EQ(run(AddTopic{"t",
                           {.settings = {{kDefaultsSetting, ";"}}},
                           {.partition_count = 1, .start_offsets = {20}},
                           {{0, TestState::next_on(1)}},
                           10,
                           TopicRestore()}),
              Outcome::kApplied);
    const RestoreHistory first{
        topic_, 0, {{topic_, Offset{3}, {log.extents.at(10)}}}, {{newer, 150}}};
    RestoreHistory last{topic_, 0,   {{topic_, Offset{3}, {log.extents.at(0)}}}, {{older, 150}}, {},
                        {},     true};
    EXPECT_EQ(run(last), Outcome::kOutOfRange);
    for (int repeated = 0; repeated < 2; ++repeated) EXPECT_EQ(run(first), Outcome::kApplied);
    const Index fence = t_.run(SetNotes{{{kCleanupFenceNote, "fenced"}}}).index;
    EXPECT_EQ(run(last), Outcome::kStaleVersion);
    EXPECT_EQ(data().topic_records.at("t").partition_count, 0U);
    last.fence_version = fence;
    EXPECT_EQ(run(last), Outcome::kApplied);
    EXPECT_EQ(run(RestoreHistory{.topic = topic_, .abandons = true}), Outcome::kNotFound);
    EXPECT_EQ(data().topic_records.at("t").partition_count, 1U);
    EXPECT_EQ(topic().log_start_offset(), Offset{3});
    EXPECT_EQ(data().object_totals.released, 0U);
}

}  // namespace
}  // namespace walrus::cluster
