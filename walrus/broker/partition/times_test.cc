// Seeking by time, and records that expire by theirs, against a list of all of them.
#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "walrus/base/random.h"
#include "walrus/broker/partition/expiry.h"
#include "walrus/broker/testing/test_world.h"
#include "walrus/testing/seed.h"

namespace walrus::broker {
namespace {

constexpr std::uint64_t kIntervalMs = 100;

class TimesTest : public ::testing::Test {
protected:
    void SetUp() override { world_.make(1); }
    void create(const std::string& topic, std::vector<ConfigEntry> configs = {}) {
        ASSERT_TRUE(world_.create(1, {.name = topic, .configs = std::move(configs)}));
    }
    // One batch with a record for each time.
    void append(const std::string& topic, const std::vector<std::int64_t>& times,
                std::size_t value_bytes = 1, std::int64_t base_offset = 0) {
        const std::string value(value_bytes, 'x');
        records::RecordBatchBuilder builder;
        for (const std::int64_t time : times)
            builder.add({.timestamp_ms = time, .value = as_bytes(value)});
        std::string batch = std::move(builder).finish();
        records::place_batch(std::as_writable_bytes(std::span(batch)), base_offset, -1);
        AppendResult result{.outcome = AppendOutcome::kFailed};
        world_.leader(topic);
        world_.partition(1, topic, 0)
            ->append(
                as_bytes(batch), Acks::kAll,
                {[](void* to, const AppendResult& told) { *static_cast<AppendResult*>(to) = told; },
                 &result});
        ASSERT_TRUE(world_.run_until([&] { return result.outcome == AppendOutcome::kAppended; }));
        if (topic == "t") times_.insert(times_.end(), times.begin(), times.end());
    }
    void trim(std::uint64_t offset) {
        std::optional<Status> done;
        world_[1].find("t", 0)->delete_records(Offset{offset}, [&](Status told) { done = told; });
        ASSERT_TRUE(world_.run_until([&] { return done.has_value(); }));
        ASSERT_TRUE(*done);
        start_ = offset;
    }
    TimedOffset expected(std::int64_t time) const {
        for (std::uint64_t i = start_; i < times_.size(); ++i)
            if (times_[i] >= time) return {Offset{i}, times_[i]};
        return {Offset{times_.size()}, {}};
    }
    void check(std::int64_t time) {
        EXPECT_EQ(world_.offset_at(1, "t", time).value(), expected(time)) << time;
    }
    std::uint64_t start_of(const std::string& topic) {
        return world_[1].find(topic, 0)->info().log_start_offset.value;
    }
    bool wait_for_start(const std::string& topic, std::uint64_t start) {
        return world_.run_until([&] { return start_of(topic) == start; });
    }
    std::int64_t now_ms() { return static_cast<std::int64_t>(world_.loop().wall_ms()); }

    World world_{1};
    std::vector<std::int64_t> times_;  // Of the topic "t", by offset.
    std::uint64_t start_ = 0;
};

TEST_F(TimesTest, TheRecordIsFoundAndNotItsBatch) {
    create("t");
    append("t", {10, 20, 30}, 5'000);
    append("t", {5});
    append("t", {25, 15, 40});
    for (std::int64_t time = 0; time < 45; ++time) check(time);
}

TEST_F(TimesTest, ASearchReadsOneBatchOfWhatWasAppendedOrSearchedBefore) {
    create("t");
    for (std::int64_t time = 0; time < 40; ++time) append("t", {time}, 20'000);
    const auto bytes_read_for = [&](std::int64_t time) {
        const std::uint64_t before = world_[1].counters().fetched_bytes;
        check(time);
        return world_[1].counters().fetched_bytes - before;
    };
    EXPECT_LT(bytes_read_for(20), 21'000U);
    world_.kill(1);
    world_.start(1);
    world_.leader("t");
    EXPECT_GT(bytes_read_for(20), 21'000U);
    EXPECT_LT(bytes_read_for(19), 21'000U);
}

TEST_F(TimesTest, TheBaseOffsetThatAProducerSentDoesNotAffectASearch) {
    create("t");
    append("t", {10, 11, 12, 13}, 1, INT64_MAX - 1);
    append("t", {20, 20, 20, 21}, 1, -2);
    for (std::uint64_t start = 0; start < 8; ++start) {
        trim(start);
        for (std::int64_t time = 9; time < 23; ++time) check(time);
    }
}

TEST_F(TimesTest, WhatWasDeletedIsNotNamed) {
    create("t");
    append("t", {100, 50, 60, 70});
    append("t", {10, 65});
    trim(1);
    for (std::int64_t time = 45; time < 105; ++time) check(time);
    trim(6);
    check(0);
}

TEST_F(TimesTest, SeeksAreRightWhateverTheTimesAndAcrossStarts) {
    SeededRandom random(testing::test_seed());
    create("t", {{"walrus.segment.records", "100"}});
    std::int64_t now = 1'000;
    for (int round = 0; round < 20; ++round) {
        for (std::size_t batches = random.below(30); batches > 0; --batches) {
            now += static_cast<std::int64_t>(random.below(20));
            std::vector<std::int64_t> times(1 + random.below(6));
            for (std::int64_t& time : times)
                time =
                    now - static_cast<std::int64_t>(random.below(random.chance(1, 9) ? 900 : 30));
            append("t", times, random.below(random.chance(1, 5) ? 10'000 : 200));
        }
        if (random.chance(1, 4))
            trim(start_ + random.below(std::min<std::size_t>(times_.size() - start_, 50) + 1));
        if (random.chance(1, 4)) {
            world_.kill(1);
            world_.start(1);
            world_.leader("t");
        }
        for (int asked = 0; asked < 10; ++asked)
            check(now + 20 -
                  static_cast<std::int64_t>(random.below(static_cast<std::uint64_t>(now))));
    }
}

// --- expiry ---

TEST_F(TimesTest, RecordsGoWhenAllUpToThemAreTooOldAndNothingIsWritten) {
    create("old", {{"retention.ms", "60000"}});
    create("unlimited", {{"retention.ms", "-1"}});
    for (const char* topic : {"old", "unlimited"}) {
        append(topic, {now_ms() - 100'000, now_ms() - 100'000});
        append(topic, {now_ms() - 30'000});
        append(topic, {now_ms() - 100'000});
    }
    const Expiry expiry(world_[1], world_.loop(), kIntervalMs);
    EXPECT_TRUE(wait_for_start("old", 2));
    EXPECT_TRUE(wait_for_start("old", 4));
    EXPECT_EQ(start_of("unlimited"), 0U);
}

TEST_F(TimesTest, RetentionReadsNoRecordsEvenAfterARestart) {
    create("t", {{"retention.ms", "60000"}});
    for (int i = 0; i < 40; ++i) append("t", {now_ms() - 100'000}, 10'000);
    world_.kill(1);
    world_.start(1);
    append("t", {now_ms() - 100'000});
    append("t", {now_ms()});
    const Expiry expiry(world_[1], world_.loop(), kIntervalMs);
    EXPECT_TRUE(wait_for_start("t", 41));
    EXPECT_TRUE(wait_for_start("t", 42));
    EXPECT_EQ(world_[1].counters().fetches, 0U);
}

TEST_F(TimesTest, ASlowPartitionKeepsRecordsLittleLongerThanItsRetention) {
    create("t", {{"retention.ms", "64000"}});
    for (std::int64_t age_s = 100; age_s > 0; --age_s) append("t", {now_ms() - 1000 * age_s});
    const Expiry expiry(world_[1], world_.loop(), kIntervalMs);
    ASSERT_TRUE(world_.run_until([&] { return start_of("t") > 0; }));
    EXPECT_LT(times_[start_of("t") - 1], now_ms() - 64'000);
    EXPECT_GT(times_[start_of("t")], now_ms() - 69'000);
}

TEST_F(TimesTest, ABatchFromTheFutureDoesNotHideAYoungBatchFromRetention) {
    constexpr std::int64_t kDayMs = 86'400'000;
    create("t", {{"retention.ms", "86400000"}, {"message.timestamp.after.max.ms", "864000000"}});
    for (const std::int64_t age_ms : {2 * kDayMs, -kDayMs, std::int64_t{0}, -kDayMs, 2 * kDayMs})
        append("t", {now_ms() - age_ms}, 100);
    for (int run = 0; run < 2; ++run) {
        {
            const Expiry expiry(world_[1], world_.loop(), kIntervalMs);
            world_.run_for(5'000);
        }
        EXPECT_EQ(start_of("t"), 1U);
        world_.kill(1);
        world_.start(1);
        append("t", {now_ms() - 2 * kDayMs});
    }
}

TEST_F(TimesTest, RecordsWithoutATimestampAreAsOldAsThoseBeforeThem) {
    create("behind", {{"retention.ms", "60000"}});
    create("unknown", {{"retention.ms", "60000"}});
    append("unknown", {-1, -1});
    append("behind", {now_ms() - 100'000});
    append("behind", {-1});
    const Expiry expiry(world_[1], world_.loop(), kIntervalMs);
    EXPECT_TRUE(wait_for_start("behind", 2));
    EXPECT_EQ(start_of("unknown"), 0U);
}

TEST_F(TimesTest, ASegmentWithRecordsIsRolledAfterSevenDaysByDefault) {
    constexpr std::int64_t kEightDaysMs = 8 * 86'400'000LL;
    create("usual", {{"retention.ms", "-1"}});
    create("unlimited", {{"retention.ms", "-1"}, {"segment.ms", "-1"}});
    create("empty");
    append("usual", {now_ms()});
    append("unlimited", {now_ms()});
    world_.loop().shift_wall_ms(kEightDaysMs);  // The broker trusts it after an hour.
    const auto segments = [&](const char* topic) {
        return world_.member(1).state().find_topic(topic)->last().number;
    };
    EXPECT_TRUE(world_.run_until([&] { return segments("usual") == 2; }, 3'700'000));
    world_.run_for(5'000);
    EXPECT_EQ(segments("usual"), 2U);
    EXPECT_EQ(segments("unlimited"), 1U);
    EXPECT_EQ(segments("empty"), 1U);
}

TEST_F(TimesTest, ACalendarThatIsYearsAheadForOneLookDeletesNothing) {
    constexpr std::int64_t kTenYearsMs = 3650 * 86'400'000LL;
    create("old", {{"retention.ms", "60000"}});
    create("young", {{"retention.ms", "60000"}});
    append("old", {now_ms() - 100'000});
    append("young", {now_ms()});
    const Expiry expiry(world_[1], world_.loop(), kIntervalMs);
    world_.loop().shift_wall_ms(kTenYearsMs);
    EXPECT_TRUE(wait_for_start("old", 1));
    EXPECT_EQ(start_of("young"), 0U);
    world_.loop().shift_wall_ms(-kTenYearsMs);
    EXPECT_TRUE(wait_for_start("young", 1));
}

}  // namespace
}  // namespace walrus::broker
