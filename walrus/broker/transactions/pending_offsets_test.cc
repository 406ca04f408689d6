// The offset that was sent last wins, whichever transaction finishes last.
#include "walrus/broker/testing/test_transactions.h"

namespace walrus::broker {
namespace {

// The parameter is true if the groups are still in the metadata.
class PendingOffsetsTest : public ::testing::WithParamInterface<bool>, public TransactionalWorld {
protected:
    PendingOffsetsTest() : TransactionalWorld(with_groups_in_metadata(GetParam())) {
        make("a");
        make("b");
    }

    // Returns a producer whose open transaction holds this offset of group "g" in topic "a".
    Transactor pending(const std::string& name, std::uint64_t offset) {
        Transactor who = init(name);
        EXPECT_EQ(add_group(who, "g"), ErrorCode::kNone);
        EXPECT_EQ(add_offset(who, "g", "a", offset), ErrorCode::kNone);
        return who;
    }
    OffsetStore& store() { return world_.offsets("g"); }
    Status commit(std::uint64_t offset) { return world_.commit("g", "a", offset); }
    std::optional<std::uint64_t> offset_in(const std::string& topic) {
        const std::optional<CommittedOffset> found = store().committed("g", topic, 0);
        return found ? std::optional(found->offset.value) : std::nullopt;
    }
    // Adds an offset with 30 kB of metadata.
    ErrorCode add_large_offset(Transactor who, const std::string& group) {
        EXPECT_EQ(add_group(who, group), ErrorCode::kNone);
        const CommittedOffset large{.offset = {}, .metadata = std::string(30'000, 'm')};
        return add_offsets(std::move(who), group, {{"b", 0, large}});
    }
    Status wait_for(const std::function<void(StatusCallback)>& request) {
        std::optional<Status> result;
        request([&](const Status& status) { result = status; });
        WALRUS_ASSERT(world_.run_until([&] { return result.has_value(); }));
        return *result;
    }
};

TEST_P(PendingOffsetsTest, ALaterCommitWinsOnlyInItsOwnPartitionAndSurvivesAFailover) {
    const Transactor who = pending("p", 5);
    ASSERT_EQ(add_offset(who, "g", "b", 6), ErrorCode::kNone);
    ASSERT_TRUE(commit(3));
    restart(world_.controller());
    restart(world_.coordinator("g"));
    ASSERT_EQ(end(who, true), ErrorCode::kNone);
    EXPECT_EQ(offset_in("a"), 3U);
    EXPECT_EQ(offset_in("b"), 6U);
}

TEST_P(PendingOffsetsTest, ACommitThatReachesALoadingCoordinatorWins) {
    const Transactor who = pending("p", 5);
    coordinator().reset();
    ASSERT_EQ(coordinator().is_loading(), GetParam());
    ASSERT_TRUE(commit(9));
    ASSERT_EQ(end(who, true), ErrorCode::kNone);
    EXPECT_EQ(offset_in("a"), 9U);
}

TEST_P(PendingOffsetsTest, AnOffsetThatIsSentAgainAfterACommitWins) {
    const Transactor who = pending("p", 5);
    ASSERT_TRUE(commit(9));
    ASSERT_EQ(add_offset(who, "g", "a", 5), ErrorCode::kNone);
    ASSERT_EQ(end(who, true), ErrorCode::kNone);
    EXPECT_EQ(offset_in("a"), 5U);
}

TEST_P(PendingOffsetsTest, TheLaterOfTwoTransactionsWinsInEitherOrderOfTheirCommits) {
    for (const bool later_commits_first : {true, false}) {
        const std::uint64_t later_offset = later_commits_first ? 1 : 2;
        const Transactor earlier = pending("z", 5);
        const Transactor later = pending("y", later_offset);
        restart(world_.controller());
        restart(world_.coordinator("g"));
        ASSERT_EQ(end(later_commits_first ? later : earlier, true), ErrorCode::kNone);
        ASSERT_EQ(end(later_commits_first ? earlier : later, true), ErrorCode::kNone);
        EXPECT_EQ(offset_in("a"), later_offset);
    }
}

TEST_P(PendingOffsetsTest, AnAbortedTransactionSupersedesNothing) {
    const Transactor earlier = pending("z", 5);
    ASSERT_EQ(end(pending("y", 9), false), ErrorCode::kNone);
    ASSERT_EQ(end(earlier, true), ErrorCode::kNone);
    EXPECT_EQ(offset_in("a"), 5U);
}

TEST_P(PendingOffsetsTest, ADeletedGroupIsNotRevived) {
    ASSERT_TRUE(commit(1));
    const Transactor who = pending("p", 5);
    ASSERT_EQ(add_offset(who, "g", "b", 6), ErrorCode::kNone);
    ASSERT_TRUE(wait_for([&](const auto& done) { store().forget_group("g", done); }));
    EXPECT_FALSE(store().has_pending_offsets("g"));
    restart(world_.controller());
    restart(world_.coordinator("g"));
    ASSERT_EQ(end(who, true), ErrorCode::kNone);
    EXPECT_TRUE(store().of_group("g").empty());
}

TEST_P(PendingOffsetsTest, ADeletedOffsetIsNotRevived) {
    const Transactor who = pending("p", 5);
    ASSERT_EQ(add_offset(who, "g", "b", 6), ErrorCode::kNone);
    coordinator().reset();
    ASSERT_TRUE(wait_for([&](const auto& done) { store().forget_offsets("g", {{"a", 0}}, done); }));
    ASSERT_EQ(end(who, true), ErrorCode::kNone);
    EXPECT_EQ(offset_in("a"), std::nullopt);
    EXPECT_EQ(offset_in("b"), 6U);
}

TEST_P(PendingOffsetsTest, ACommitWinsAtEveryStepOfTheTransactionsEnd) {
    for (std::uint64_t delay_ms = 0; delay_ms < 50; ++delay_ms) {
        const Transactor who = pending("p", 1'000);
        write(who, "b", "x");
        std::optional<ErrorCode> ended;
        coordinator().end(who, true, [&](ErrorCode error, const auto&) { ended = error; });
        world_.run_for(delay_ms);
        ASSERT_TRUE(commit(delay_ms));
        ASSERT_TRUE(world_.run_until([&] { return ended.has_value(); }));
        ASSERT_EQ(ended, ErrorCode::kNone);
        ASSERT_EQ(offset_in("a"), delay_ms);
    }
}

// Each of these transactions fills a command by itself.
TEST_P(PendingOffsetsTest, LargeTransactionsAreRewrittenInSeveralCommands) {
    for (const bool is_transactional : {true, false}) {
        std::vector<Transactor> earlier;
        for (const std::string name : {"p", "q", "r"}) {
            const Transactor& who = earlier.emplace_back(pending(name, 5));
            for (const char* group : {"1", "2", "3"})
                ASSERT_EQ(add_large_offset(who, name + group), ErrorCode::kNone);
        }
        ASSERT_TRUE(is_transactional ? end(pending("s", 9), true) == ErrorCode::kNone
                                     : commit(9).has_value());
        for (const Transactor& who : earlier) ASSERT_EQ(end(who, true), ErrorCode::kNone);
        EXPECT_EQ(offset_in("a"), 9U);
    }
}

// The WAL files of this cluster allow commands of 128 KiB.
TEST_P(PendingOffsetsTest, OnlyTheMetadataLimitsTheOffsetsOfATransactionToOneCommand) {
    const Transactor who = pending("p", 5);
    for (const char* group : {"1", "2", "3", "4"})
        ASSERT_EQ(add_large_offset(who, group), ErrorCode::kNone);
    EXPECT_EQ(add_large_offset(who, "5"),
              GetParam() ? ErrorCode::kInvalidCommitOffsetSize : ErrorCode::kNone);
    ASSERT_EQ(end(who, true), ErrorCode::kNone);
    EXPECT_EQ(offset_in("a"), 5U);
}

INSTANTIATE_TEST_SUITE_P(Stores, PendingOffsetsTest, ::testing::Bool());

}  // namespace
}  // namespace walrus::broker
