// A log of format 3, compared with a model through crashes, rewrites and lost indexes.
#include "walrus/wal/catalog/topic_catalog.h"

#include <gtest/gtest.h>

#include <atomic>
#include <map>
#include <thread>

#include "walrus/base/test_hex.h"
#include "walrus/testing/seed.h"
#include "walrus/wal/format.h"
#include "walrus/wal/log_files.h"
#include "walrus/wal/many_topics.h"
#include "walrus/wal/testing/test_log.h"
#include "walrus/wal/verify.h"

namespace walrus::wal {
namespace {

using testing::CrashKind;
using testing::SimOperation;
using testing::Unsynced;

// Maps each topic to its number of records.
using Lengths = std::map<std::string, std::uint64_t>;

const std::string kCatalogPath = std::string(TestLog::kShard) + "catalog";

std::string record_of(const std::string& topic, std::uint64_t offset) {
    return topic + ":" + std::to_string(offset) + std::string(offset * 977 % 3'000, '.');
}

// Appends to and deletes topics at random.  Every call that succeeds is durable.
class Workload {
public:
    explicit Workload(std::uint64_t seed) : random_(seed) {}

    Status append(Wal& wal, const std::string& topic) {
        attempted_ = lengths_;
        const std::string record = record_of(topic, attempted_[topic]++);
        if (const Result<Offset> at = wal.append(topic, as_bytes(record)); !at) return at.error();
        lengths_ = attempted_;
        return {};
    }
    Status erase(Wal& wal, const std::string& topic) {
        attempted_ = lengths_;
        attempted_.erase(topic);
        WALRUS_RETURN_IF_ERROR(delete_topics(wal, {&topic, 1}));
        lengths_ = attempted_;
        return {};
    }
    Status run(Wal& wal, int steps) {
        for (int step = 0; step < steps; ++step) {
            // The topics with high numbers are written rarely, so they skip many files.
            const std::string topic = "t" + std::to_string(random_.below(1 + random_.below(40)));
            const bool deletes = topic != "t0" && topic != "t30" && random_.chance(1, 6);
            WALRUS_RETURN_IF_ERROR(deletes ? erase(wal, topic) : append(wal, topic));
            if (!random_.chance(1, 20)) continue;
            if (const auto recycled = wal.run_retention(); !recycled) return recycled.error();
        }
        return {};
    }

    // Compares the log with the model.  The last call may or may not have taken effect.
    void check(Wal& wal) {
        Lengths found;
        for (const TopicInfo& topic : wal.topics()) {
            ASSERT_TRUE(found.emplace(topic.name, topic.high_watermark.value).second);
        }
        // A crash can keep the creation of a topic and lose its first record.
        std::erase_if(found, [](const auto& topic) { return topic.second == 0; });
        if (found != attempted_) {
            ASSERT_EQ(found, lengths_);
        }
        attempted_ = lengths_ = found;
        for (const auto& [topic, length] : found) {
            ASSERT_NO_FATAL_FAILURE(check_records(wal, topic, 0, length));
            const std::uint64_t offset = random_.below(length);
            ASSERT_NO_FATAL_FAILURE(check_records(wal, topic, offset, offset + 1));
        }
    }
    const Lengths& lengths() const { return lengths_; }

private:
    static void check_records(Wal& wal, const std::string& topic, std::uint64_t at,
                              std::uint64_t end) {
        while (at < end) {
            const Result<RecordBatch> batch = wal.read_at(topic, Offset{at}, 8'000);
            ASSERT_TRUE(batch) << topic << " at " << at << ": " << batch.error().to_string();
            ASSERT_FALSE(batch->empty());
            for (const Record& record : *batch)
                ASSERT_EQ(as_text(record.data), record_of(topic, at++));
        }
    }

    SeededRandom random_;
    Lengths lengths_;
    Lengths attempted_;
};

class TopicCatalogTest : public ::testing::Test {
protected:
    void SetUp() override { ASSERT_TRUE(log_.open()); }
    void use_catalog() {
        request_topic_catalog(log_.wal());
        ASSERT_TRUE(has_topic_catalog(log_.wal()));
    }
    void add_topics(int from, int to) {
        for (int i = from; i < to; ++i) {
            const Bytes record = as_bytes(std::string_view("record"));
            ASSERT_TRUE(log_.wal().append_async("small" + std::to_string(i), {&record, 1}));
            if (i % 100 == 99) {
                ASSERT_TRUE(log_.wal().sync() && log_.wal().run_retention());
            }
        }
    }
    // Returns the number of operations of one kind on matching files while `work` runs.
    std::uint64_t count(SimOperation::Kind kind, std::string_view suffix, const auto& work) {
        std::uint64_t operations = 0;
        log_.env().fail_when(
            [&](const SimOperation& each) {
                operations += each.kind == kind && each.path.ends_with(suffix) ? 1 : 0;
                return false;
            },
            Errc::kIo);
        work();
        log_.env().clear_faults();
        return operations;
    }

    TestLog log_;
    Workload workload_{testing::test_seed()};
};

TEST_F(TopicCatalogTest, TheFormatChangesOnlyOnRequest) {
    ASSERT_TRUE(workload_.run(log_.wal(), 200));
    EXPECT_FALSE(as_text(*log_.env().read_file("log/FORMAT")).starts_with("walrus-wal 3"));
    EXPECT_FALSE(log_.env().exists(kCatalogPath));
    use_catalog();
    ASSERT_TRUE(workload_.run(log_.wal(), 200));
    EXPECT_TRUE(as_text(*log_.env().read_file("log/FORMAT")).starts_with("walrus-wal 3\n"));
    EXPECT_EQ(log_.wal().commit("t0", "", Offset{1}).error().code, Errc::kUnsupported);
    EXPECT_EQ(log_.wal().truncate_head("t0", Offset{1}).error().code, Errc::kUnsupported);
}

TEST_F(TopicCatalogTest, TheRingDoesNotLimitTheNumberOfTopics) {
    use_catalog();
    log_.options().limits.max_topics = 5'000;
    ASSERT_NO_FATAL_FAILURE(add_topics(0, 5'000));
    ASSERT_TRUE(log_.open());
    EXPECT_EQ(log_.wal().topics().size(), 5'000U);
    EXPECT_LE(log_.wal().stats().recovered_bytes, 2 * TestLog::kFileSize);
    for (const char* topic : {"small0", "small2500", "small4999"})
        EXPECT_EQ(as_text(log_.wal().read_at(topic, Offset{}, 1).value().front().data), "record");
    EXPECT_EQ(log_.wal().create_topic("further").error().code, Errc::kResourceExhausted);
    ASSERT_TRUE(log_.wal().delete_topic("small0"));
    EXPECT_TRUE(log_.wal().create_topic("further"));
}

TEST_F(TopicCatalogTest, IdleTopicsAddNothingToTheWorkOfAFileSwitch) {
    use_catalog();
    ASSERT_NO_FATAL_FAILURE(add_topics(0, 3'000));
    const auto switch_files = [&] {
        for (int i = 0; i < 64; ++i) ASSERT_TRUE(log_.append() && log_.wal().run_retention());
    };
    switch_files();
    const std::uint64_t written = log_.wal().stats().written_bytes;
    EXPECT_LT(count(SimOperation::Kind::kOpen, ".idx", switch_files), 16U);
    EXPECT_LT(log_.wal().stats().written_bytes - written, 6 * TestLog::kFileSize);
    EXPECT_LE(count(SimOperation::Kind::kRename, "catalog.tmp", switch_files), 1U);
}

TEST_F(TopicCatalogTest, ASearchSkipsTheFilesThatLackTheTopic) {
    use_catalog();
    for (int i = 0; i < 900; ++i) {
        ASSERT_TRUE(i % 300 == 20 ? workload_.append(log_.wal(), "rare") : log_.append());
    }
    ASSERT_TRUE(log_.close() && log_.open());
    const auto read = [&] { ASSERT_TRUE(log_.wal().read_at("rare", Offset{}, 1)); };
    EXPECT_EQ(count(SimOperation::Kind::kOpen, ".idx", read), 3U);
}

TEST_F(TopicCatalogTest, OldAndNewFilesStayReadableThroughRewritesAndLostIndexes) {
    ASSERT_TRUE(workload_.run(log_.wal(), 300));
    use_catalog();
    for (int round = 0; round < 6; ++round) {
        ASSERT_TRUE(workload_.run(log_.wal(), 500));
        ASSERT_NO_FATAL_FAILURE(workload_.check(log_.wal()));
        ASSERT_TRUE(log_.close());
        const VerifyReport report = verify(log_.options()).value();
        ASSERT_TRUE(report.damage.empty()) << report.damage[0].file << report.damage[0].what;
        EXPECT_EQ(report.topics, workload_.lengths().size());
        for (const std::string& path : log_.env().files())
            if (round % 3 == 2 && path.ends_with(".idx")) log_.env().remove_file(path);
        ASSERT_TRUE(log_.open());
        ASSERT_NO_FATAL_FAILURE(workload_.check(log_.wal()));
    }
    for (const auto& [topic, length] : Lengths(workload_.lengths()))
        ASSERT_TRUE(workload_.erase(log_.wal(), topic));
    ASSERT_TRUE(log_.wal().run_retention());
    EXPECT_LT(log_.env().used_bytes(), 8 * TestLog::kFileSize);
}

TEST_F(TopicCatalogTest, NoIdIsUsedAgainIfACrashRemovesTheSnapshotAfterTheCatalog) {
    use_catalog();
    log_.options().limits.max_topics = 5'000;
    ASSERT_NO_FATAL_FAILURE(add_topics(0, 1'500));
    const std::string last = "small1499";
    ASSERT_TRUE(delete_topics(log_.wal(), {&last, 1}));
    const std::string filler(3'000, 'x');
    for (int i = 0; i < 500; ++i)
        ASSERT_TRUE(log_.wal().append("small0", as_bytes(filler)) && log_.wal().run_retention());
    ASSERT_TRUE(log_.wal().close());
    TopicCatalog catalog(log_.env(), std::string(TestLog::kShard));
    ASSERT_TRUE(catalog.load(true));
    EXPECT_EQ(catalog.highest_id(), 1'500U);
    const std::string path = std::string(TestLog::kShard) + log_file_name(catalog.next_file());
    auto bytes = log_.env().read_file(path).value();
    std::fill(bytes.begin() + kFileHeaderSize, bytes.end(), std::byte{0});
    log_.env().write_file(path, bytes);

    ASSERT_TRUE(log_.open());
    EXPECT_EQ(log_.wal().topics().size(), 1'499U);
    ASSERT_NO_FATAL_FAILURE(add_topics(2'000, 2'010));
    ASSERT_TRUE(log_.wal().sync() && log_.open());
    EXPECT_EQ(log_.wal().topics().size(), 1'509U);
}

TEST_F(TopicCatalogTest, TheCatalogKnowsTheIdOfATopicThatWasDeletedBeforeItsFirstFile) {
    use_catalog();
    ASSERT_NO_FATAL_FAILURE(add_topics(0, 2));
    const std::string last = "small1";
    ASSERT_TRUE(delete_topics(log_.wal(), {&last, 1}));
    const std::string filler(3'000, 'x');
    for (int i = 0; i < 100; ++i)
        ASSERT_TRUE(log_.wal().append("small0", as_bytes(filler)) && log_.wal().run_retention());
    ASSERT_TRUE(log_.wal().close());
    TopicCatalog catalog(log_.env(), std::string(TestLog::kShard));
    ASSERT_TRUE(catalog.load(true));
    ASSERT_GT(catalog.first_file(), 0U);
    EXPECT_EQ(catalog.size(), 1U);
    EXPECT_EQ(catalog.highest_id(), 2U);
}

TEST_F(TopicCatalogTest, ARewrittenCatalogKeepsTheHighestIdOfADeletedTopic) {
    use_catalog();
    ASSERT_NO_FATAL_FAILURE(add_topics(0, 2));
    const std::string filler(7'000, 'x');
    const auto append = [&] {
        EXPECT_TRUE(log_.wal().append("small0", as_bytes(filler)) && log_.wal().run_retention());
    };
    const auto append_until_rewritten = [&] {
        for (int i = 0; i < 5'000 && !HasFailure(); ++i)
            if (count(SimOperation::Kind::kRename, "catalog.tmp", append) > 0) return true;
        return false;
    };
    ASSERT_TRUE(append_until_rewritten());
    const std::string last = "small1";
    ASSERT_TRUE(delete_topics(log_.wal(), {&last, 1}));
    ASSERT_TRUE(append_until_rewritten());  // This rewrite can still contain the deletion itself.
    ASSERT_TRUE(append_until_rewritten());
    TopicCatalog catalog(log_.env(), std::string(TestLog::kShard));
    ASSERT_TRUE(catalog.load(true));
    ASSERT_FALSE(catalog.contains(2));
    EXPECT_EQ(catalog.highest_id(), 2U);
}

TEST_F(TopicCatalogTest, NoFileIsDeletedWhileTheCatalogCannotBeWritten) {
    use_catalog();
    for (const auto kind : {SimOperation::Kind::kWrite, SimOperation::Kind::kSync}) {
        log_.env().fail_when(testing::fault_on(kind, "catalog"), Errc::kNoSpace);
        ASSERT_TRUE(workload_.run(log_.wal(), 200));
        const auto survivor = log_.copy(CrashKind::kPower);
        ASSERT_TRUE(survivor->open());
        ASSERT_NO_FATAL_FAILURE(workload_.check(survivor->wal()));
        log_.env().clear_faults();
        ASSERT_TRUE(workload_.run(log_.wal(), 200));
    }
    ASSERT_TRUE(log_.open());
    workload_.check(log_.wal());
}

TEST_F(TopicCatalogTest, ACorruptCatalogIsReportedAndNeverLosesTopics) {
    use_catalog();
    ASSERT_TRUE(workload_.run(log_.wal(), 400));
    ASSERT_TRUE(log_.close());
    const std::uint64_t size = log_.env().read_file(kCatalogPath)->size();
    int rejected = 0;
    for (std::uint64_t byte = 0; byte < size; byte += size / 20) {
        const auto damaged = log_.copy();
        damaged->env().flip_bit(kCatalogPath, byte * 8);
        const Status opened = damaged->open();
        if (opened) {
            ASSERT_NO_FATAL_FAILURE(workload_.check(damaged->wal()));
            continue;
        }
        ++rejected;
        EXPECT_EQ(opened.error().code, Errc::kCorruption);
        EXPECT_FALSE(verify(damaged->options()).value().ok());
    }
    EXPECT_GT(rejected, 0);
}

TEST_F(TopicCatalogTest, ReadersFindEveryRecordWhileTheMaintenanceThreadWorks) {
    log_.options().threading = Threading::kBackground;
    log_.options().retention_interval_ms = 1;
    log_.options().clock = nullptr;
    log_.options().random = nullptr;
    ASSERT_TRUE(log_.open() && workload_.append(log_.wal(), "t0"));
    request_topic_catalog(log_.wal());
    std::atomic<bool> stops = false;
    std::thread reader([&] {
        for (std::uint64_t i = 0; !stops && !HasFailure(); i += 37) {
            const Offset at{i % log_.wal().topic("t0").value().high_watermark.value};
            const Result<RecordBatch> batch = log_.wal().read_at("t0", at, 8'000);
            ASSERT_TRUE(batch) << batch.error().to_string();
            ASSERT_EQ(as_text(batch->front().data), record_of("t0", at.value));
            std::this_thread::yield();
        }
    });
    EXPECT_TRUE(workload_.run(log_.wal(), 1'000));
    stops = true;
    reader.join();
    EXPECT_TRUE(has_topic_catalog(log_.wal()));
    ASSERT_TRUE(log_.open());
    workload_.check(log_.wal());
}

TEST(TopicCatalogFile, HasItsGoldenBytes) {
    testing::SimEnv env;
    ASSERT_TRUE(env.create_dirs("shard"));
    TopicCatalog catalog(env, "shard");
    const FileIndex index(2, 0, 0, {{7, 0, 0, Offset{5}, 300}}, {}, true);
    const CatalogTopic topic{.id = 7, .name = "ab", .first_file = 2, .last_file = 2};
    ASSERT_TRUE(catalog.commit(index, {.created = {topic}, .deleted = {3}}));
    EXPECT_EQ(to_hex(as_text(*env.read_file("shard/catalog"))),
              "02000000c8b474c50203"                  // Deleted.
              "0a0000009fbfcb7a01070000020203026162"  // Topics.
              "060000009967f5f903070205ac02"          // Appended.
              "030000007ac4afca040203"                // Commit.
    );
}

class TopicCatalogCrash : public ::testing::TestWithParam<Unsynced> {};

// The workload changes the format, and its later part rewrites files.  After the crash the log is
// used further and opened again, which shows that recovery has left a consistent catalog.
TEST_P(TopicCatalogCrash, AtEveryOperationKeepsAllTopicsAndRecords) {
    const std::uint64_t seed = testing::test_seed();
    bool survived = false;
    for (std::uint64_t cut = 0; !survived; ++cut) {
        SCOPED_TRACE("cut after operation " + std::to_string(cut));
        TestLog log;
        Workload workload(seed);
        ASSERT_TRUE(log.open() && workload.run(log.wal(), 20));
        log.env().cut_after(log.env().operation_count() + cut);
        request_topic_catalog(log.wal());
        survived = workload.run(log.wal(), 80) && log.wal().run_retention() && !log.env().dead();
        TestLog after(log.env().after_crash({CrashKind::kPower, GetParam(), seed + cut}));
        const Status opened = after.open();
        ASSERT_TRUE(opened) << opened.error().to_string();
        ASSERT_NO_FATAL_FAILURE(workload.check(after.wal()));
        ASSERT_TRUE(workload.run(after.wal(), 20) && after.wal().run_retention() && after.open());
        ASSERT_NO_FATAL_FAILURE(workload.check(after.wal()));
        if (survived) {
            EXPECT_TRUE(log.env().exists(kCatalogPath));
        }
    }
}

INSTANTIATE_TEST_SUITE_P(Unsynced, TopicCatalogCrash,
                         ::testing::Values(Unsynced::kKeep, Unsynced::kDrop, Unsynced::kTorn512));

}  // namespace
}  // namespace walrus::wal
