// Consumer groups in coordinator logs, on whole brokers that fail.
#include "walrus/cluster/metadata/group_logs.h"

#include <gtest/gtest.h>

#include "walrus/base/log.h"
#include "walrus/broker/groups/logs/offset_scan.h"
#include "walrus/broker/notes.h"
#include "walrus/broker/testing/test_transactions.h"

namespace walrus::broker {
namespace {

class GroupLogsTest : public TransactionalWorld {
protected:
    explicit GroupLogsTest(ClusterBrokerOptions options = {})
        : TransactionalWorld(std::move(options)) {
        make("a");
        make("b");
    }

    const cluster::ClusterData& metadata() {
        return world_.member(world_.controller()).state().data();
    }
    std::optional<std::uint64_t> offset_of(const std::string& group, const std::string& topic) {
        const auto found = world_.offsets(group).committed(group, topic, 0);
        return found ? std::optional(found->offset.value) : std::nullopt;
    }
    Status await(const std::function<void(const StatusCallback&)>& request) {
        std::optional<Status> result;
        request([&](const Status& status) { result = status; });
        EXPECT_TRUE(world_.run_until([&] { return result.has_value(); }));
        return result.value();
    }
    Status keep(const std::string& group, const std::string& image) {
        return await(
            [&](const auto& done) { world_.offsets(group).keep_group(group, image, done); });
    }
    // Returns a group whose coordinator is not the controller.
    std::string group_elsewhere() {
        for (int i = 0;; ++i)
            if (world_.coordinator(std::to_string(i)) != world_.controller())
                return std::to_string(i);
    }
    Result<std::vector<ScannedOffset>> scan(cluster::NodeId at,
                                            const std::optional<std::string>& group = {}) {
        const auto scan = world_[at].group_router().scan(group);
        std::vector<ScannedOffset> all;
        while (!scan->is_finished()) {
            bool has_slice = false;
            scan->next([&](const std::vector<ScannedOffset>& slice) {
                all.append_range(slice);
                has_slice = true;
            });
            if (!world_.run_until([&] { return has_slice; })) return broker_closed();
        }
        if (!scan->status()) return scan->status().error();
        return all;
    }
};

TEST_F(GroupLogsTest, GroupsAreSpreadOverTheBrokersAndTheMetadataHasNoneOfThem) {
    std::map<cluster::NodeId, int> groups;
    for (int i = 0; i < 60; ++i) {
        ASSERT_TRUE(world_.commit(std::to_string(i), "a", 1));
        ASSERT_TRUE(keep(std::to_string(i), "members"));
        ++groups[world_.coordinator(std::to_string(i))];
    }
    for (const cluster::NodeId id : world_.running()) {
        EXPECT_GE(groups[id], 5);
        EXPECT_EQ(world_[id].offsets().offset_count(), groups[id]);
    }
    EXPECT_EQ(metadata().group_index.offset_count(), 0U);
    EXPECT_TRUE(world_[world_.controller()].notebook()->names("group").empty());
}

TEST_F(GroupLogsTest, CommitsContinueWhileThereIsNoController) {
    const std::string group = group_elsewhere();
    ASSERT_TRUE(world_.commit(group, "a", 1));
    const cluster::NodeId coordinator = world_.coordinator(group);
    const cluster::Index index = world_.member(coordinator).state().applied_index();
    world_.kill(world_.controller());
    ASSERT_TRUE(world_.commit(group, "a", 2));
    EXPECT_EQ(world_.member(coordinator).state().applied_index(), index);
}

TEST_F(GroupLogsTest, HeartbeatsShowThatTheMetadataIsCurrentWhileTheControllerIsSilent) {
    const std::string group = group_elsewhere();
    ClusterBroker& coordinator = world_[world_.coordinator(group)];
    world_.run_for(500);
    world_.network().isolate(world_.controller());
    std::optional<bool> is_current;
    coordinator.group_router().await({.groups = {group},
                                      .needs_current_metadata = true,
                                      .deadline_ms = world_.loop().now_ms() + 1'000},
                                     [&](bool result) { is_current = result; });
    world_.run_for(350);
    EXPECT_EQ(is_current, true);
}

TEST_F(GroupLogsTest, AnImageOfManyFragmentsIsWholeOrAbsentWheneverItsCoordinatorDies) {
    std::string stored;
    for (std::uint64_t delay_ms = 0; delay_ms < 90; delay_ms += 15) {
        const std::string image(500'000, static_cast<char>('a' + delay_ms / 15));
        const cluster::NodeId coordinator = world_.coordinator("g");
        bool is_acknowledged = false;
        world_.offsets("g").keep_group(
            "g", image, [&](const Status& status) { is_acknowledged = status.has_value(); });
        world_.run_for(delay_ms);
        restart(coordinator);
        const std::string found = world_.offsets("g").kept_group("g");
        ASSERT_TRUE(found == image || (found == stored && !is_acknowledged));
        stored = found;
    }
    ASSERT_TRUE(keep("g", std::string(500'000, 'z')));
    restart(world_.coordinator("g"));
    EXPECT_TRUE(world_.offsets("g").kept_group("g") == std::string(500'000, 'z'));
}

TEST_F(GroupLogsTest, AMemberThatWasReplacedWhileItsTransactionWasCheckedStoresNoOffset) {
    const Transactor who = init("p");
    bool is_member = true;
    std::optional<ErrorCode> result;
    world_.offsets("g").commit_in_transaction(
        {who,
         "g",
         {{"a", 0, {Offset{5}}}},
         true,
         [&] { return is_member ? ErrorCode::kNone : ErrorCode::kIllegalGeneration; },
         [&](ErrorCode error) { result = error; }});
    is_member = false;
    ASSERT_TRUE(world_.run_until([&] { return result.has_value(); }));
    EXPECT_EQ(result, ErrorCode::kIllegalGeneration);
    ASSERT_EQ(end(who, true), ErrorCode::kNone);
    EXPECT_EQ(offset_of("g", "a"), std::nullopt);
}

TEST_F(GroupLogsTest, AnOffsetThatArrivesAfterTheAbortMarkerNeitherBlocksNorJoinsTheNextCommit) {
    const std::string group = group_elsewhere();
    int late_offsets = 0;
    for (std::uint64_t delay_ms = 0; delay_ms < 30; ++delay_ms) {
        const Transactor who = init("p");
        ASSERT_EQ(add_group(who, group), ErrorCode::kNone);
        std::optional<ErrorCode> result;
        world_.offsets(group).commit_in_transaction({who,
                                                     group,
                                                     {{"a", 0, {Offset{5}}}},
                                                     false,
                                                     [] { return ErrorCode::kNone; },
                                                     [&](ErrorCode error) { result = error; }});
        world_.run_for(delay_ms);
        ASSERT_EQ(end(who, false), ErrorCode::kNone);
        ASSERT_TRUE(world_.run_until([&] { return result.has_value(); }));
        late_offsets += result == ErrorCode::kNone ? 1 : 0;
        ASSERT_TRUE(world_.run_until(
            [&] { return !world_.offsets(group).has_pending_offsets(group); }, 200));
        ASSERT_EQ(add_offsets(who, group, {{"b", 0, {Offset{delay_ms}}}}, true), ErrorCode::kNone);
        ASSERT_EQ(end(who, true), ErrorCode::kNone);
        ASSERT_EQ(offset_of(group, "a"), std::nullopt);
        ASSERT_EQ(offset_of(group, "b"), delay_ms);
    }
    EXPECT_GT(late_offsets, 0);
}

TEST_F(GroupLogsTest, AMarkerVoidsTheRequestThatIsStillBeingChecked) {
    const std::string group = group_elsewhere();
    const Transactor who = init("p");
    ASSERT_EQ(add_group(who, group), ErrorCode::kNone);
    const cluster::NodeId at = world_.coordinator(group);
    std::optional<ErrorCode> result;
    world_[at].offsets().commit_in_transaction({who,
                                                group,
                                                {{"a", 0, {Offset{5}}}},
                                                false,
                                                [] { return ErrorCode::kNone; },
                                                [&](ErrorCode error) { result = error; }});
    const GroupMarkerCall marker{group, static_cast<cluster::ProducerId>(who.producer), 1, true};
    world_.member(at).call(at, encode_call(marker), 1'000, [](const auto&) {});
    ASSERT_TRUE(world_.run_until([&] { return result.has_value(); }));
    EXPECT_EQ(result, ErrorCode::kCoordinatorLoadInProgress);
    EXPECT_FALSE(world_[at].offsets().has_pending_offsets(group));
}

TEST_F(GroupLogsTest, AnOffsetIsUnstableFromTheMomentAtWhichItsMemberPassesTheCheck) {
    bool is_checked = false;
    const auto check = [&] {
        is_checked = true;
        return ErrorCode::kNone;
    };
    world_.offsets("g").commit_in_transaction(
        {init("p"), "g", {{"a", 0, {Offset{5}}}}, true, check, [](ErrorCode) {}});
    ASSERT_TRUE(world_.run_until([&] { return is_checked; }));
    EXPECT_EQ(world_.offsets("g").unstable("g"), (TransactionCoordinator::Places{{"a", 0}}));
}

TEST_F(GroupLogsTest, ATransactionWithTheEmptyGroupIdEnds) {
    ASSERT_TRUE(world_.put(1, "a", "x"));
    ASSERT_TRUE(world_.get(1, "a"));
    const Transactor who = init("p");
    ASSERT_EQ(add_group(who, ""), ErrorCode::kNone);
    ASSERT_EQ(end(who, true), ErrorCode::kNone);
    EXPECT_EQ(coordinator().describe("p")->state, "CompleteCommit");
}

TEST_F(GroupLogsTest, EveryBrokerScansAllOffsetsInTheOrderOfTheGroups) {
    ASSERT_TRUE(world_.create(1, {.name = "wide", .partitions = 60}));
    ASSERT_TRUE(world_.put(1, "a", "x"));
    ASSERT_TRUE(world_.get(1, "a"));
    std::vector<OffsetCommit> offsets;
    offsets.reserve(60);
    for (std::int32_t i = 0; i < 60; ++i)
        offsets.push_back({"wide", i, {.offset = Offset{3}, .metadata = std::string(1'000, 'm')}});
    for (int i = 0; i < 20; ++i) {
        const std::string group = std::to_string(i);
        ASSERT_TRUE(
            await([&](const auto& done) { world_.offsets(group).commit(group, offsets, done); }));
    }
    for (const cluster::NodeId id : world_.running()) {
        const std::vector<ScannedOffset> all = scan(id).value();
        EXPECT_EQ(all.size(), 1U + 20 * 60);
        EXPECT_TRUE(std::ranges::is_sorted(all, {}, &ScannedOffset::group));
        EXPECT_EQ(scan(id, "1").value().size(), 60U);
        EXPECT_EQ(scan(id, "").value().size(), 1U);
    }
}

TEST_F(GroupLogsTest, AScanSaysThatItLacksTheGroupsOfAnOfflineLog) {
    ASSERT_TRUE(world_.commit("g", "a", 1));
    world_.kill(world_.coordinator("g"));
    world_.kill(world_.running().front());
    EXPECT_FALSE(scan(world_.running().front()));
}

TEST_F(GroupLogsTest, AnOfflineLogDelaysNeitherRequestsNorTheListOfTheOtherGroups) {
    world_.make(5);
    const cluster::NodeId leader = world_.coordinator("g");
    const auto replicas =
        world_.member(leader)
            .state()
            .find_topic(cluster::coordinator_log_name(cluster::coordinator_log_number("g")))
            ->last()
            .replicas;
    world_.kill(replicas[0].node);
    world_.kill(replicas[1].node);
    world_.run_for(15'000);
    ClusterBroker& controller = world_[world_.controller()];
    ASSERT_EQ(controller.group_router().coordinator_of("g"), -1);
    bool has_ended = false;
    controller.group_router().await({.groups = {"g"}, .deadline_ms = UINT64_MAX},
                                    [&](bool) { has_ended = true; });
    EXPECT_TRUE(has_ended);
    EXPECT_TRUE(controller.offsets().lists_groups());
}

TEST_F(GroupLogsTest, TheOffsetsOfADeletedTopicAreFreed) {
    ASSERT_TRUE(world_.commit("g", "a", 1));
    ASSERT_TRUE(world_.commit("g", "b", 1));
    ASSERT_TRUE(world_.drop(1, "a"));
    EXPECT_TRUE(world_.run_until([&] { return world_.offsets("g").offset_count() == 1; }, 500));
}

TEST_F(GroupLogsTest, NewGroupsAreRejectedAtTheMemoryLimitWhileUpdatesAndDeletionsWork) {
    ASSERT_TRUE(keep("g", "members"));
    world_.metadata_limit_bytes = 64 << 10;
    restart(world_.coordinator("g") % 3 + 1);
    world_.run_for(1'000);
    std::vector<std::string> groups;
    Status status;
    for (int i = 0; i < 100'000 && status; ++i) {
        const std::string group = std::to_string(i);
        if (!is_in_log(group, cluster::coordinator_log_number("g"))) continue;
        status = world_.commit(group, "a", 1);
        groups.push_back(group);
    }
    ASSERT_FALSE(status);
    EXPECT_EQ(status.error().code, Errc::kResourceExhausted);
    EXPECT_TRUE(world_.commit(groups.front(), "a", 2));
    EXPECT_TRUE(world_.commit(groups.front(), "b", 2));
    for (std::size_t i = 0; i < 10; ++i)
        ASSERT_TRUE(
            await([&](const auto& done) { world_.offsets("g").forget_group(groups.at(i), done); }));
    EXPECT_TRUE(world_.commit(groups.back(), "a", 1));
}

TEST_F(GroupLogsTest, TheOffsetsTopicShowsTheGroupsOfAllCoordinators) {
    make(std::string(kOffsetsTopic));
    for (int i = 0; i < 12; ++i) ASSERT_TRUE(world_.commit(std::to_string(i), "a", 1));
    world_.run_for(2'500);
    EXPECT_EQ(world_.consume(std::string(kOffsetsTopic)).size(), 12U);
    ASSERT_TRUE(await([&](const auto& done) { world_.offsets("3").forget_group("3", done); }));
    world_.run_for(2'500);
    const std::vector<Consumed> records = world_.consume(std::string(kOffsetsTopic));
    ASSERT_EQ(records.size(), 13U);
    EXPECT_EQ(records.back().value, "");
}

// --- walrus.reclaim.read ---

TEST(GrowingCluster, HasReplicatedItsOffsetsWhenItHasThreeVoters) {
    World world(testing::test_seed());
    world.make(1);
    ASSERT_TRUE(world.create(1, {.name = "a"}));
    for (int i = 0; i < 20; ++i) ASSERT_TRUE(world.commit(std::to_string(i), "a", 5));
    world.make(3);
    world.kill(1);
    for (int i = 0; i < 20; ++i) {
        const std::string group = std::to_string(i);
        EXPECT_EQ(world.offsets(group).committed(group, "a", 0).value().offset, Offset{5});
    }
}

TEST(TwoBrokers, NeverAcknowledgeAnOffsetOnOneDiskAfterACrash) {
    World world(testing::test_seed());
    world.make(2);
    ASSERT_TRUE(world.create(1, {.name = "a"}));
    for (const cluster::NodeId id : {2, 1}) {
        ASSERT_TRUE(world.commit("g", "a", id));
        world.run_for(2'000);
        world.kill(id);
        world.start(id);
        ASSERT_TRUE(world.wait_for_live(2));
    }
    ASSERT_TRUE(world.commit("g", "a", 3));
    const std::string name = cluster::coordinator_log_name(cluster::coordinator_log_number("g"));
    for (const auto& [number, segment] : world.member(1).state().find_topic(name)->segments)
        EXPECT_EQ(segment.ack_quorum, 2U);
}

class ReadFloorsTest : public GroupLogsTest {
protected:
    ReadFloorsTest() {
        make("t", {{"walrus.segment.records", "10"}});
        for (int i = 0; i < 5; ++i)
            EXPECT_TRUE(world_.produce(world_.leader("t"), "t", Texts(10, "x")).status);
    }
    void reclaim_read() {
        ASSERT_TRUE(world_.configure(
            1, "t", {{"walrus.segment.records", "10"}, {"walrus.reclaim.read", "true"}}));
    }
    const cluster::Topic& partition() {
        return *world_.member(world_.controller()).state().find_topic("t");
    }
    std::uint64_t start_after_retention() {
        world_.run_for(70'000);
        return partition().log_start_offset().value;
    }
};

TEST_F(ReadFloorsTest, RecordsAreDeletedOnlyBelowTheSlowestGroupOfAllLogs) {
    for (int i = 0; i < 6; ++i) ASSERT_TRUE(world_.commit(std::to_string(i), "t", 45 - 4 * i));
    reclaim_read();
    EXPECT_EQ(start_after_retention(), 20U);
    ASSERT_TRUE(await([&](const auto& done) { world_.offsets("5").forget_group("5", done); }));
    ASSERT_TRUE(world_.commit("4", "t", 40));
    EXPECT_EQ(start_after_retention(), 30U);
}

TEST_F(ReadFloorsTest, NothingIsDeletedWithoutAGroup) {
    ASSERT_TRUE(world_.commit("g", "a", 1));
    reclaim_read();
    EXPECT_EQ(start_after_retention(), 0U);
}

TEST_F(ReadFloorsTest, AnAcknowledgedOffsetIsNeverBelowTheFloorWheneverItArrives) {
    const std::string group = group_elsewhere();
    reclaim_read();
    int lowered = 0;
    const auto floor = [&] { return cluster::read_floor_of(metadata(), partition()); };
    for (std::uint64_t delay_ms = 0; delay_ms < 600; delay_ms += 7) {
        ASSERT_TRUE(world_.commit(group, "t", 1'000));
        world_.run_for(delay_ms);
        lowered += floor().candidate > Offset() ? 1 : 0;
        ASSERT_TRUE(world_.commit(group, "t", 0));
        ASSERT_FALSE(world_.run_until([&] { return floor().confirmed > Offset(); }, 100));
    }
    EXPECT_GT(lowered, 0);
}

// --- the move from the metadata ---

class GroupMoveTest : public GroupLogsTest {
protected:
    GroupMoveTest() : GroupLogsTest(with_groups_in_metadata()) {}

    // Restarts the brokers with the default options, until one of them is the controller.
    void start_move(ClusterBrokerOptions options = {}) {
        world_.broker_options = std::move(options);
        const cluster::NodeId controller = world_.controller();
        for (const cluster::NodeId id : world_.running())
            if (id != controller) restart(id);
        world_.kill(controller);
        world_.start(controller);
        ASSERT_TRUE(world_.run_until([&] {
            return std::ranges::any_of(world_.running(), [&](cluster::NodeId id) {
                return world_[id].group_router().has_logs();
            });
        }));
    }
    bool has_moved() {
        return metadata().group_index.offset_count() == 0 &&
               world_[world_.controller()].notebook()->names("group").empty() &&
               world_[world_.controller()].notebook()->names("transaction").empty();
    }
};

class InterruptedGroupMove : public GroupMoveTest, public ::testing::WithParamInterface<int> {};

TEST_P(InterruptedGroupMove, KeepsOffsetsMembersAndOpenTransactions) {
    const std::string large(200'000, 'm');
    for (int i = 0; i < 8; ++i) {
        ASSERT_TRUE(world_.commit(std::to_string(i), "a", 10 + i));
        ASSERT_TRUE(keep(std::to_string(i), i == 0 ? large : "members"));
    }
    std::vector<Transactor> open;
    for (int i = 0; i < 3; ++i) {
        open.push_back(init("producer" + std::to_string(i)));
        write(open.back(), "b", std::to_string(i));
        ASSERT_EQ(add_offsets(open.back(), std::to_string(i), {{"a", 0, {Offset{50}}}}, true),
                  ErrorCode::kNone);
    }
    const Transactor idle = init("idle");
    ASSERT_NO_FATAL_FAILURE(start_move());
    world_.run_for(static_cast<std::uint64_t>(GetParam()));
    restart(static_cast<cluster::NodeId>(1 + (seed_ + GetParam()) % 3));

    EXPECT_EQ(world_.offsets("0").unstable("0"), (TransactionCoordinator::Places{{"a", 0}}));
    ASSERT_TRUE(world_.commit("2", "a", 60));
    ASSERT_EQ(append("b", {"more"}, open[0]), AppendOutcome::kAppended);
    EXPECT_EQ(committed("b"), Texts());
    ASSERT_EQ(end(open[0], true), ErrorCode::kNone);
    ASSERT_EQ(end(open[1], false), ErrorCode::kNone);
    ASSERT_EQ(end(open[2], true), ErrorCode::kNone);
    ASSERT_TRUE(world_.run_until([&] { return has_moved(); }));
    restart(world_.coordinator("2"));
    write(idle, "b", "idle");
    ASSERT_EQ(end(idle, true), ErrorCode::kNone);
    EXPECT_EQ(committed("b"), (Texts{"0", "2", "more", "idle"}));
    for (int i = 0; i < 8; ++i) {
        const std::string group = std::to_string(i);
        EXPECT_EQ(offset_of(group, "a"), i == 0 ? 50 : i == 2 ? 60 : 10 + i);
        EXPECT_TRUE(world_.offsets(group).kept_group(group) == (i == 0 ? large : "members"));
        EXPECT_FALSE(world_.offsets(group).has_pending_offsets(group));
    }
}

INSTANTIATE_TEST_SUITE_P(AfterMilliseconds, InterruptedGroupMove, ::testing::Range(0, 100, 7));

TEST_F(GroupMoveTest, ManyIdsMoveAndLeaveNothingInTheMetadataWhenTheyExpire) {
    constexpr std::uint64_t kIds = 20'000;
    for (std::uint64_t first = 1; first <= kIds; first += 500) {
        cluster::SetNotes command;
        for (std::uint64_t i = first; i < first + 500; ++i) {
            const Transaction idle{.producer = i, .epoch = 7, .began_ms = world_.loop().wall_ms()};
            command.notes.push_back({transaction_note(std::to_string(i)), encode(idle)});
            command.notes.push_back({producer_note(i), std::to_string(i)});
        }
        world_.member(world_.controller()).propose(command, [](const auto&) {});
    }
    world_.run_for(500);
    ASSERT_NO_FATAL_FAILURE(start_move({.transactional_id_expiration_ms = 40'000}));
    ASSERT_TRUE(world_.run_until([&] { return has_moved(); }));
    std::uint64_t ids = 0;
    for (const cluster::NodeId id : world_.running()) ids += world_[id].transactions()->stats().ids;
    EXPECT_EQ(ids, kIds);
    const Transactor who = init("17");
    EXPECT_EQ(who.producer, 17);
    EXPECT_EQ(who.epoch, 8);
    EXPECT_TRUE(world_.run_until([&] { return metadata().transaction_notes_bytes == 0; }));
}

TEST_F(GroupMoveTest, TheControllerLogsTheEndOnce) {
    ASSERT_TRUE(world_.commit("g", "a", 1));
    init("p");
    int ends = 0;
    set_log_sink([&](LogLevel, std::string_view line) { ends += line.contains("have moved"); });
    start_move();
    world_.run_for(5'000);
    set_log_sink({});
    EXPECT_TRUE(has_moved());
    EXPECT_EQ(ends, 1);
}

TEST_F(GroupMoveTest, BeforeTheMoveOffsetsAreUnstableWhileTheyAreOnTheirWay) {
    const Transactor who = init("p");
    ASSERT_EQ(add_group(who, "g"), ErrorCode::kNone);
    coordinator().add_offsets(who, "g", {{"a", 0, {Offset{1}}}}, [](auto, const auto&) {});
    EXPECT_EQ(coordinator().unstable("g"), (TransactionCoordinator::Places{{"a", 0}}));
}

TEST_F(GroupMoveTest, ADelayedCommandOfTheControllerChangesNoOffsetAfterTheHandover) {
    ASSERT_TRUE(world_.commit("g", "a", 1));
    ASSERT_NO_FATAL_FAILURE(start_move());
    ASSERT_TRUE(world_.commit("g", "a", 3));
    const cluster::ChangeOffsets delayed{
        {{.group = "g", .commits = {{metadata().topic_ids.at("a"), Offset{2}}}}}};
    bool has_ended = false;
    world_.member(1).propose(delayed, [&](const auto&) { has_ended = true; });
    ASSERT_TRUE(world_.run_until([&] { return has_ended; }));
    world_.run_for(500);
    EXPECT_EQ(offset_of("g", "a"), 3U);
}

TEST_F(GroupMoveTest, AFormerLeaderOfTheLogChangesNoEntryOfItsGroups) {
    ASSERT_NO_FATAL_FAILURE(start_move());
    const cluster::NodeId former = world_.coordinator("g");
    const std::string log = cluster::coordinator_log_name(cluster::coordinator_log_number("g"));
    const cluster::Settle command{
        log, world_.member(former).state().find_topic(log)->last().leader_epoch, {{"group/g", ""}}};
    const auto outcome = [&] {
        std::optional<cluster::Outcome> result;
        world_.member(former).propose(command, [&](const auto& given) { result = given->outcome; });
        EXPECT_TRUE(world_.run_until([&] { return result.has_value(); }));
        return result;
    };
    EXPECT_EQ(outcome(), cluster::Outcome::kApplied);
    restart(former);
    world_.coordinator("g");
    EXPECT_EQ(outcome(), cluster::Outcome::kStaleEpoch);
}

}  // namespace
}  // namespace walrus::broker
