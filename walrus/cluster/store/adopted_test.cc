// Logs of a server that ran alone, as copies of a cluster's segments.
#include "walrus/cluster/store/adopted.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "walrus/cluster/store/test_store.h"
#include "walrus/testing/seed.h"
#include "walrus/testing/sim_clock.h"

namespace walrus::replica_store {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr const char* kLog = "user_data/disk";
constexpr const char* kTopic = "1:0:orders";

// A batch "5:text" is of producer 5.
cluster::ProducerStamp stamp_of(std::string_view data) {
    return {.id = static_cast<std::uint64_t>(data[0] - '0')};
}

class AdoptedTest : public ::testing::Test {
protected:
    AdoptedTest() {
        options_ = inline_options(env_, clock_, random_);
        options_.adopted_directory = "node";
        options_.stamp_of = &stamp_of;
    }

    wal::Options log_options() {
        wal::Options log;
        log.data_dir = std::string("node/") + kLog;
        log.file_size = log.ring_size = 64 << 10;
        log.limits.max_batch_bytes = log.limits.max_record_bytes = 16 << 10;
        log.backend = wal::Backend::kDirect;
        log.threading = wal::Threading::kInline;
        log.env = &env_;
        log.clock = &clock_;
        log.random = &random_;
        return log;
    }
    // Batches of so many records each, whose text is the producer and the offset.
    void write_log(const std::vector<std::uint32_t>& records) {
        auto log = *wal::Wal::open(log_options());
        std::uint64_t at = 0;
        for (const std::uint32_t count : records) {
            const std::string data = "5:" + std::to_string(at);
            ASSERT_TRUE(log->append_opaque(kTopic, {as_bytes(data), count}));
            at += count;
        }
        ASSERT_TRUE(log->truncate_head(kTopic, Offset{first_kept_}));
        ASSERT_TRUE(log->close());
    }
    static AdoptedStretch stretch(std::uint64_t first, std::uint64_t end) {
        cluster::ProducerTable producers;
        producers.record({.id = 5, .first_sequence = 7}, 1, Offset{first});
        return {.log = kLog,
                .topic = kTopic,
                .first = Offset{first},
                .kept = Offset{first},
                .end = {.length = end - first, .bytes = 1000},
                .producers = producers.encode(),
                .index = CopyIndex().encode()};
    }
    void adopt(Adoption adoption) {
        adoption.directories = {kLog, "offsets"};
        auto store = *ReplicaStore::open(options_);
        ASSERT_TRUE(store->adopt(adoption));
        ASSERT_TRUE(store->close());
    }
    // Of the copy's batches, with the record at which each begins.
    static std::vector<std::string> texts(const Result<Found>& found) {
        std::vector<std::string> all;
        if (!found) return {found.error().to_string()};
        for (const cluster::Batch& each : found->batches) all.emplace_back(each.data.text());
        return all;
    }
    static Result<Found> read(const ReplicaStore& store, const cluster::SegmentKey& key,
                              std::uint64_t first, bool containing = false) {
        auto plan = store.plan(key, first, 1 << 20);
        if (!plan) return plan.error();
        plan->containing = containing;
        return store.read(*plan);
    }
    std::vector<std::string> files(const std::string& directory) {
        const auto names = env_.list(directory);
        return names ? *names : std::vector<std::string>();
    }

    testing::SimEnv env_;
    testing::SimClock clock_;
    SeededRandom random_{testing::test_seed()};
    Options options_;
    std::uint64_t first_kept_ = 0;
};

TEST_F(AdoptedTest, AStretchIsACopyOfItsSegment) {
    write_log({3, 2, 4, 1});
    adopt({.copies = {{kKey, stretch(0, 5)}, {kOther, stretch(5, 10)}}});
    const auto store = *ReplicaStore::open(options_);
    auto restored = store->take_restored();
    ASSERT_EQ(restored.size(), 2U);
    EXPECT_EQ(restored[kOther].trusted, (cluster::Mark{.length = 5, .bytes = 1000}));
    EXPECT_EQ(restored[kOther].producers.producers().size(), 1U);

    EXPECT_THAT(texts(read(*store, kKey, 0)), ElementsAre("5:0", "5:3"));
    EXPECT_THAT(texts(read(*store, kOther, 0)), ElementsAre("5:5", "5:9"));
    EXPECT_THAT(texts(read(*store, kOther, 4)), ElementsAre("5:9"));
    EXPECT_EQ(read(*store, kOther, 5).error().code, Errc::kOutOfRange);
    // Peers ask for boundaries, readers for what holds an offset.
    EXPECT_EQ(read(*store, kOther, 2).error().code, Errc::kOutOfRange);
    const auto inside = read(*store, kOther, 2, true);
    EXPECT_THAT(texts(inside), ElementsAre("5:5", "5:9"));
    EXPECT_EQ(inside->first, 0U);
    EXPECT_EQ(inside->next.length, 5U);
    EXPECT_EQ(inside->batches[0].producer.id, 5U);
    EXPECT_GT(inside->batches[0].preamble.size(), 0U) << "what came before";
    EXPECT_EQ(inside->batches[1].preamble.size(), 0U);
}

TEST_F(AdoptedTest, TheFirstBatchIsWholeAlsoWhereItsBeginningWasDeleted) {
    first_kept_ = 2;
    write_log({3, 2});
    AdoptedStretch kept = stretch(0, 5);
    kept.kept = Offset{2};
    adopt({.copies = {{kKey, kept}}});
    const auto store = *ReplicaStore::open(options_);
    EXPECT_THAT(texts(read(*store, kKey, 0)), ElementsAre("5:0", "5:3"));
}

TEST_F(AdoptedTest, ItStaysThroughEveryKindOfStart) {
    write_log({3, 2});
    adopt({.copies = {{kKey, stretch(0, 5)}}});
    WriteMaker other(kOther);
    for (int start = 0; start < 3; ++start) {
        auto store = *ReplicaStore::open(options_);
        EXPECT_THAT(texts(read(*store, kKey, 0)), ElementsAre("5:0", "5:3"));
        store->write(other.store({batch("new")}));
        if (start != 1) continue;
        ASSERT_TRUE(store->close(other.trusted()));
    }
}

TEST_F(AdoptedTest, WhatIsNotNeededGoes) {
    write_log({3, 2, 4, 1});
    env::OpenFlags create;
    create.create = true;
    ASSERT_TRUE(env_.create_dirs("node/offsets"));
    ASSERT_TRUE(env_.open("node/offsets/log", create));
    adopt({.copies = {{kKey, stretch(0, 5)}, {kOther, stretch(5, 10)}}});
    EXPECT_THAT(files("node/offsets"), ElementsAre("log"));

    auto store = *ReplicaStore::open(options_);
    EXPECT_THAT(files("node/offsets"), IsEmpty());
    const auto log_start = [&] {
        EXPECT_TRUE(store->close());
        store.reset();
        const auto log = *wal::Wal::open(log_options());
        const auto topic = log->topic(kTopic);
        const std::uint64_t start = topic ? topic->log_start_offset.value : 99;
        EXPECT_TRUE(log->close());
        store = *ReplicaStore::open(options_);
        return start;
    };
    EXPECT_EQ(log_start(), 0U);
    store->write({.key = kKey, .ticket = 1, .operation = cluster::RemoveCopy{}});
    ASSERT_TRUE(store->flush());
    ASSERT_TRUE(store->maintain());
    EXPECT_EQ(log_start(), 5U);
    EXPECT_EQ(read(*store, kKey, 0).error().code, Errc::kNotFound);
    EXPECT_THAT(texts(read(*store, kOther, 0)), ElementsAre("5:5", "5:9"));
    // What a crash kept from being given back is found by the next start.
    store->write({.key = kOther, .ticket = 1, .operation = cluster::RemoveCopy{}});
    ASSERT_TRUE(store->flush());
    store.reset();
    store = *ReplicaStore::open(options_);
    EXPECT_THAT(files(std::string("node/") + kLog), ElementsAre("shard-000"));
    EXPECT_THAT(files(std::string("node/") + kLog + "/shard-000"), IsEmpty());
}

TEST_F(AdoptedTest, ALogThatHasLessIsNoCopy) {
    write_log({3});
    adopt({.copies = {{kKey, stretch(0, 5)}}});
    const auto store = ReplicaStore::open(options_);
    ASSERT_FALSE(store);
    EXPECT_EQ(store.error().code, Errc::kCorruption);
    EXPECT_NE(store.error().message.find("has lost records"), std::string::npos);
}

}  // namespace
}  // namespace walrus::replica_store
