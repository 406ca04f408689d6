// A topic with one copy and a weaker class, whose batches take the short way; and its readers.
#include <gtest/gtest.h>

#include <optional>

#include "walrus/broker/testing/test_world.h"
#include "walrus/testing/seed.h"

namespace walrus::broker {
namespace {

class OnlyCopyTest : public ::testing::TestWithParam<const char*> {
protected:
    void SetUp() override {
        world_.shards = {};  // Only the main shard can respond within the call.
        world_.make(1);
        ASSERT_TRUE(
            world_.create(1, {.name = "t", .configs = {{"walrus.durability", GetParam()}}}));
        ASSERT_EQ(world_.produce(1, "t", {"first"}).outcome, AppendOutcome::kAppended);
        world_.run_for(100);
    }
    // The answer, if it comes without a turn of the loop.
    std::optional<AppendResult> at_once(const std::string& value,
                                        records::BatchProducer producer = {}) {
        const auto answer = std::make_shared<std::optional<AppendResult>>();
        world_.produce_later(1, "t", {value}, producer,
                             [answer](const AppendResult& result) { *answer = result; });
        return *answer;
    }
    static bool is_appended(const std::optional<AppendResult>& result) {
        return result && result->outcome == AppendOutcome::kAppended;
    }
    // Appends until one is not taken at once; those before it.
    std::vector<Consumed> fill() {
        std::vector<Consumed> answered = {{0, "first"}};
        while (answered.size() < 1000) {
            std::string value = std::to_string(answered.size()) + std::string(20'000, 'x');
            if (!is_appended(at_once(value))) break;
            answered.push_back({answered.size(), std::move(value)});
        }
        EXPECT_GT(answered.size(), 1U);
        EXPECT_LT(answered.size(), 1000U);
        return answered;
    }
    // What was not answered may be there, behind them.
    void expect_after_a_restart(const std::vector<Consumed>& answered) {
        world_.kill(1);
        world_.start(1);
        std::vector<Consumed> found = world_.consume("t");
        ASSERT_GE(found.size(), answered.size());
        found.resize(answered.size());
        EXPECT_TRUE(found == answered);
    }
    std::string fetched(std::uint64_t from) {
        const FetchedBatches batches = world_.fetch(1, "t", Offset{from});
        std::string all;
        for (const Bytes piece : batches.pieces) all += as_text(piece);
        return all;
    }

    World world_{testing::test_seed()};
};

TEST_P(OnlyCopyTest, WhatIsAnsweredAtOnceSurvivesTheProcessWithItsProducer) {
    const records::BatchProducer producer{.id = 5, .epoch = 0, .base_sequence = 0};
    EXPECT_EQ(at_once("a", producer).value().base_offset, Offset{1});
    EXPECT_EQ(at_once("b").value().base_offset, Offset{2});
    EXPECT_EQ(world_.produce(1, "t", {"a"}, producer).outcome, AppendOutcome::kDuplicate);
    world_.kill(1);
    world_.start(1);
    EXPECT_EQ(world_.consume("t"), (std::vector<Consumed>{{0, "first"}, {1, "a"}, {2, "b"}}));
    EXPECT_EQ(world_.produce(1, "t", {"a"}, producer).outcome, AppendOutcome::kDuplicate);
}

TEST_P(OnlyCopyTest, ABatchDoesNotOvertakeOneThatTakesTheLongWay) {
    world_.member(1).roll_over(world_.member(1).state().find_topic("t")->id);
    EXPECT_FALSE(at_once("a"));
    for (const char* value : {"b", "c", "d"}) {
        world_.run_for(1);
        at_once(value);
    }
    world_.run_for(1000);
    std::string order;
    for (const Consumed& record : world_.consume("t"))
        if (record.value.size() == 1) order += record.value;
    EXPECT_EQ(order, "abcd");
    EXPECT_TRUE(at_once("e"));
}

TEST_P(OnlyCopyTest, AFullDiskRefusesAndLosesNothingThatWasAnswered) {
    world_.disk(1).set_capacity(world_.disk(1).used_bytes());
    const std::vector<Consumed> answered = fill();
    world_.disk(1).set_capacity(1 << 30);
    world_.run_for(1000);
    ASSERT_EQ(world_.produce(1, "t", {"last"}).outcome, AppendOutcome::kAppended);
    expect_after_a_restart(answered);
}

TEST_P(OnlyCopyTest, ADiskThatFailsEndsTheAnswersAndLosesNoneOfThem) {
    world_.disk(1).fail_operation(world_.disk(1).operation_count() + 1, Errc::kIo,
                                  testing::Repeat::kFromThenOn);
    const std::vector<Consumed> answered = fill();
    world_.disk(1).clear_faults();
    EXPECT_FALSE(is_appended(at_once("later")));
    expect_after_a_restart(answered);
}

TEST_P(OnlyCopyTest, WhoWaitsIsWokenOnceForAllOfATurn) {
    std::vector<Offset> ends;
    Partition& partition = *world_.partition(1, "t");
    partition.watch(Offset{1},
                    [&] { ends.push_back(partition.readable_offsets().high_watermark); });
    const std::string batch = records::one_record_batch({}, 0);
    for (int i = 0; i < 2; ++i) partition.append(as_bytes(batch), Acks::kAll, {});
    EXPECT_EQ(partition.readable_offsets().high_watermark, Offset{3});
    world_.run_for(1);
    EXPECT_EQ(ends, std::vector{Offset{3}});
}

TEST_P(OnlyCopyTest, WhoKeepsUpIsServedTheBytesThatTheLogHas) {
    EXPECT_EQ(fetched(1), "");
    ASSERT_TRUE(at_once("a"));
    ASSERT_TRUE(at_once("b"));
    const std::string at_the_tail = fetched(1);
    const std::string of_the_log = fetched(0);
    EXPECT_GT(at_the_tail.size(), 100U);
    EXPECT_TRUE(of_the_log.ends_with(at_the_tail));
}

TEST_P(OnlyCopyTest, WhoKeepsUpIsNotServedWhatWasDeleted) {
    fetched(1);
    ASSERT_TRUE(at_once("a"));
    ASSERT_TRUE(at_once("b"));
    bool is_deleted = false;
    world_[1].find("t", 0)->delete_records(Offset{2},
                                           [&](const Status& s) { is_deleted = s.has_value(); });
    ASSERT_TRUE(world_.run_until([&] { return is_deleted; }));
    EXPECT_EQ(world_.fetch(1, "t", Offset{1}).status.error().code, Errc::kOutOfRange);
}

INSTANTIATE_TEST_SUITE_P(Classes, OnlyCopyTest, ::testing::Values("process", "os-interval"),
                         [](const auto& each) {
                             return each.index == 0 ? "Process" : "OsInterval";
                         });

}  // namespace
}  // namespace walrus::broker
