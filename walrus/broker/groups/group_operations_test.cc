// Deleting and resetting groups: interrupted at every step, and beside other requests.
#include "walrus/broker/groups/group_operations.h"

#include "walrus/broker/notes.h"
#include "walrus/broker/share/share_groups.h"
#include "walrus/broker/testing/test_groups.h"
#include "walrus/broker/testing/test_transactions.h"
#include "walrus/cluster/metadata/share_state.h"

namespace walrus::broker {
namespace {

class GroupOperationsTest : public TransactionalWorld {
protected:
    using Done = ShareCoordinator::Done;

    GroupOperationsTest() : TransactionalWorld(with_groups_in_metadata()) { make("a"); }

    OffsetStore& store() { return world_[world_.controller()].offsets(); }
    const cluster::ClusterState& state() { return world_.member(world_.controller()).state(); }
    bool has_stored_operation() {
        return !world_[world_.controller()].notebook()->names("cluster/group-operation").empty();
    }
    ErrorCode finish(const std::function<void(Done)>& request) {
        std::optional<ErrorCode> result;
        request([&](ErrorCode error) { result = error; });
        WALRUS_ASSERT(world_.run_until([&] { return result.has_value(); }));
        return *result;
    }
    static StatusCallback as_status(const Done& done) {
        return [done](const Status& status) { done(commit_error(status)); };
    }
    void fail_over() {
        const cluster::NodeId old = world_.controller();
        world_.kill(old);
        world_.controller();
        world_.start(old);
        ASSERT_TRUE(world_.wait_for_live(3));
        ASSERT_TRUE(
            world_.run_until([&] { return store().controls() && !has_stored_operation(); }));
    }

    // Kills the coordinator later and later during `request`, until the request succeeds.  Each
    // time, `observe` must return what it did after `prepare`, or else `wanted`.
    void interrupt_everywhere(const std::function<void()>& prepare,
                              const std::function<void(Done)>& request,
                              const std::function<std::string()>& observe,
                              const std::string& wanted) {
        int resumed = 0;
        std::optional<ErrorCode> result;
        for (std::uint64_t delay_ms = 0; result != ErrorCode::kNone; delay_ms += 8) {
            ASSERT_LT(delay_ms, 400U);
            prepare();
            const std::string before = observe();
            ASSERT_NE(before, wanted);
            request([&](ErrorCode error) { result = error; });
            if (delay_ms > 0) world_.run_for(delay_ms);
            fail_over();
            const std::string after = observe();
            if (after == before && result != ErrorCode::kNone) continue;
            ASSERT_EQ(after, wanted) << "killed after " << delay_ms << " ms, seed " << seed_;
            if (result != ErrorCode::kNone) ++resumed;
        }
        EXPECT_GE(resumed, 2);
    }

    void create_consumer_group() {
        ASSERT_TRUE(world_.commit("g", "a", 7));
        ASSERT_EQ(
            finish([&](const Done& done) { store().keep_group("g", "members", as_status(done)); }),
            ErrorCode::kNone);
    }
    void create_group_with_pending_offset() {
        create_consumer_group();
        const Transactor producer = init("p");
        ASSERT_EQ(add_group(producer, "g"), ErrorCode::kNone);
        ASSERT_EQ(add_offset(producer, "g", "a", 9), ErrorCode::kNone);
    }
    std::string consumer_group() {
        EXPECT_TRUE(world_.run_until([&] { return !coordinator().is_loading(); }));
        return store().kept_group("g") + (store().has_offsets("g") ? " offsets" : "") +
               (store().has_pending_offsets("g") ? " pending" : "");
    }

    SeededRandom random_{1};
};

TEST(GroupOperationTest, HasTheseBytes) {
    EXPECT_EQ(encode_group_operation({GroupOperation::Kind::kResetShareOffsets, {{5, 7}}}),
              std::string("\1\3\1\0\0\0\5\0\0\0\0\0\0\0\7\0\0\0\0\0\0\0", 22));
}

TEST_F(GroupOperationsTest, AnInterruptedDeletionLeavesAllOfAGroupOrNothing) {
    interrupt_everywhere([&] { create_group_with_pending_offset(); },
                         [&](const Done& done) { store().forget_group("g", as_status(done)); },
                         [&] { return consumer_group(); }, "");
}

TEST_F(GroupOperationsTest, AnInterruptedOffsetDeletionDoesNotOnlyDiscardThePendingOffset) {
    interrupt_everywhere([&] { create_group_with_pending_offset(); },
                         [&](const Done& done) {
                             store().forget_offsets("g", {{"a", 0}}, as_status(done));
                         },
                         [&] { return consumer_group(); }, "members");
}

TEST_F(GroupOperationsTest, ADeletionCoversAllOffsetsOfAnEarlierCommit) {
    make("b");
    ASSERT_TRUE(world_.commit("g", "a", 7));
    store().commit("g", {{"a", 0, {Offset{8}}}, {"b", 0, {Offset{8}}}}, [](const Status&) {});
    EXPECT_EQ(finish([&](const Done& done) { store().forget_group("g", as_status(done)); }),
              ErrorCode::kNone);
    EXPECT_EQ(consumer_group(), "");
}

TEST_F(GroupOperationsTest, AGroupTakesNoMemberOrCommitDuringItsDeletion) {
    create_consumer_group();
    GroupCoordinator groups(world_.loop(), random_, store(), {});
    std::vector<ErrorCode> errors;
    const auto record = [&](ErrorCode error) { errors.push_back(error); };
    const auto request = [&](const Done& done) {
        groups.remove("g", done);
        groups.join(join_request(), [&](const JoinAnswer& joined) { record(joined.error); });
        groups.heartbeat({.who = {"g", 0, "m"}, .rebalance_timeout_ms = 1, .topics = {{"a"}}},
                         {[](const std::string&) {
                              return TopicShape{{}, 1};
                          },
                          {}},
                         [&](const ConsumerAnswer& joined) { record(joined.error); });
        groups.commit({"g", -1}, {{"a", 0, {Offset{8}}}}, record);
        groups.remove("g", record);
    };
    EXPECT_EQ(finish(request), ErrorCode::kNone);
    EXPECT_EQ(errors, std::vector(4, ErrorCode::kCoordinatorLoadInProgress));
    EXPECT_EQ(finish([&](const Done& done) { groups.remove("g", done); }),
              ErrorCode::kGroupIdNotFound);
}

TEST_F(GroupOperationsTest, AnOffsetDeletionThatAJoinHasOvertakenIsRejected) {
    ASSERT_TRUE(world_.commit("g", "a", 7));
    GroupCoordinator groups(world_.loop(), random_, store(), {});
    // The deletion waits for this commit, whereas the joined group is persisted immediately.
    store().commit("other", {{"a", 0, {Offset{1}}}}, [](const Status&) {});
    std::optional<std::vector<ErrorCode>> errors;
    groups.forget_offsets("g", {{"a", 0}}, [&](ErrorCode, auto all) { errors = std::move(all); });
    std::optional<ErrorCode> joined;
    groups.heartbeat({.who = {"g", 0, "m"}, .rebalance_timeout_ms = 1, .topics = {{"a"}}},
                     {[](const std::string&) {
                          return TopicShape{{}, 1};
                      },
                      {}},
                     [&](const ConsumerAnswer& answer) { joined = answer.error; });
    ASSERT_TRUE(world_.run_until([&] { return errors && joined; }));
    EXPECT_EQ(joined, ErrorCode::kNone);
    EXPECT_EQ(errors, std::vector{ErrorCode::kGroupSubscribedToTopic});
    EXPECT_TRUE(store().committed("g", "a", 0));
}

TEST_F(GroupOperationsTest, AnOffsetDeletionCoversAnEarlierCommit) {
    ASSERT_TRUE(world_.commit("g", "a", 7));
    GroupCoordinator groups(world_.loop(), random_, store(), {});
    store().commit("g", {{"a", 0, {Offset{8}}}}, [](const Status&) {});
    const auto request = [&](const Done& done) {
        groups.forget_offsets("g", {{"a", 0}},
                              [done](ErrorCode error, const auto&) { done(error); });
    };
    EXPECT_EQ(finish(request), ErrorCode::kNone);
    EXPECT_FALSE(store().committed("g", "a", 0));
}

TEST_F(GroupOperationsTest, ADeposedCoordinatorDeletesNothing) {
    create_consumer_group();
    const cluster::NodeId old = world_.controller();
    world_.network().isolate(old);
    EXPECT_NE(
        finish([&](const Done& done) { world_[old].offsets().forget_group("g", as_status(done)); }),
        ErrorCode::kNone);
    world_.run_for(3'000);
    world_.network().heal(old);
    ASSERT_TRUE(world_.wait_for_live(3));
    EXPECT_EQ(consumer_group(), "members offsets");
}

TEST_F(GroupOperationsTest, AnOperationThatWasOnlyPartlyStoredChangesNothing) {
    create_consumer_group();
    const cluster::SetNotes first_chunk{
        {{std::string(kGroupOperationNotes) + "g", "\x80" + std::string(16, '\0')},
         {std::string(kGroupOperationChunkNotes) + "1/g/0000000000000000",
          encode_group_operation({GroupOperation::Kind::kDeleteGroup})}}};
    world_.member(world_.controller()).propose(first_chunk, [](const auto&) {});
    ASSERT_TRUE(world_.run_until([&] { return has_stored_operation(); }));
    fail_over();
    EXPECT_EQ(consumer_group(), "members offsets");
}

// With such a long group id, 40 partitions need two commands.
class ShareOperationsTest : public GroupOperationsTest {
protected:
    static constexpr std::int32_t kPartitions = 40;

    ShareOperationsTest() {
        EXPECT_TRUE(world_.create(world_.controller(), {.name = "q", .partitions = kPartitions}));
    }

    ShareCoordinator& shares() { return world_[world_.controller()].share_groups()->coordinator(); }
    void reset(std::int64_t start, const Done& done) {
        std::vector<ShareOffset> offsets;
        offsets.reserve(kPartitions);
        for (std::int32_t i = 0; i < kPartitions; ++i) offsets.push_back({{"q", i}, start});
        shares().reset_offsets(group_, offsets, done);
    }
    void create_share_group() {
        ASSERT_EQ(finish([&](const Done& done) { reset(1, done); }), ErrorCode::kNone);
    }
    void join(const std::string& member, const Done& done) {
        shares().heartbeat(
            {.group = group_, .member_id = member, .topics = {{"q"}}},
            [](const std::string&) {
                return TopicShape{{}, kPartitions};
            },
            [done](const ShareHeartbeatResult& result) { done(result.error); });
    }
    // Returns the start offsets as one digit each, after "group " if the group exists.
    std::string share_group() {
        std::string text = shares().exists(group_) ? "group " : "";
        for (const auto& [name, entry] : state().data().notes)
            if (name.starts_with(cluster::kShareStateNotes))
                text += std::to_string(cluster::decode_share_state(entry.text).value().start.value);
        return text;
    }
    void interrupt(const std::function<void(Done)>& request, const std::string& wanted) {
        interrupt_everywhere([&] { create_share_group(); }, request, [&] { return share_group(); },
                             wanted);
    }

    const std::string group_ = std::string(1'000, 's');
    const std::string reset_group_ = "group " + std::string(kPartitions, '2');
};

TEST_F(ShareOperationsTest, AnInterruptedResetMovesAllPartitionsOrNone) {
    interrupt([&](const Done& done) { reset(2, done); }, reset_group_);
}

TEST_F(ShareOperationsTest, AnInterruptedOffsetDeletionCoversAllPartitionsOrNone) {
    interrupt([&](const Done& done) { shares().delete_offsets(group_, {"q"}, done); }, "group ");
}

TEST_F(ShareOperationsTest, AnInterruptedDeletionLeavesAllOfAGroupOrNothing) {
    interrupt([&](const Done& done) { shares().remove(group_, done); }, "");
}

TEST_F(ShareOperationsTest, ASecondOperationIsRejectedAndAMemberWaitsForTheFirst) {
    create_share_group();
    std::vector<ErrorCode> errors;
    const auto record = [&](ErrorCode error) { errors.push_back(error); };
    reset(2, [](ErrorCode error) { EXPECT_EQ(error, ErrorCode::kNone); });
    reset(3, record);
    shares().remove(group_, record);
    EXPECT_EQ(errors, std::vector(2, ErrorCode::kCoordinatorLoadInProgress));
    EXPECT_EQ(finish([&](const Done& done) { join("m", done); }), ErrorCode::kNone);
    EXPECT_EQ(share_group(), reset_group_);
}

TEST_F(ShareOperationsTest, AMemberThatJoinsDuringTheDeletionGetsANewGroup) {
    create_share_group();
    shares().remove(group_, [](ErrorCode error) { EXPECT_EQ(error, ErrorCode::kNone); });
    EXPECT_EQ(finish([&](const Done& done) { join("m", done); }), ErrorCode::kNone);
    world_.run_for(500);
    ASSERT_EQ(share_group(), "group ");
    EXPECT_EQ(shares().find(group_)->members().size(), 1U);
}

TEST_F(ShareOperationsTest, TheIdOfAShareGroupIsTakenWhileTheGroupIsCreated) {
    GroupCoordinator groups(world_.loop(), random_, store(), {});
    join("first", [](ErrorCode error) { EXPECT_EQ(error, ErrorCode::kNone); });
    EXPECT_EQ(groups.refusal(group_), ErrorCode::kCoordinatorLoadInProgress);
    ASSERT_EQ(finish([&](const Done& done) { join("second", done); }), ErrorCode::kNone);
    EXPECT_EQ(shares().find(group_)->members().size(), 2U);
}

}  // namespace
}  // namespace walrus::broker
