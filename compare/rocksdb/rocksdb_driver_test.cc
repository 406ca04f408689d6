#include "compare/rocksdb/rocksdb_driver.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <string>
#include <vector>

#include "compare/rocksdb/log_recycling.h"
#include "harness/driver/in_short.h"
#include "harness/driver/preallocation.h"
#include "harness/driver/scratch_directory.h"
#include "harness/driver/test_records.h"

namespace walrus::compare {
namespace {

using harness::Durability;
using harness::Settings;
using namespace harness::test_records;

// Every profile, in both classes.
class RocksDriverTest
    : public ::testing::TestWithParam<std::tuple<const char*, harness::Durability>> {
protected:
    std::unique_ptr<harness::System> open() {
        const auto [profile, durability] = GetParam();
        auto system = driver_->open({.directory = directory_.path(),
                                     .durability = durability,
                                     .settings = {{"profile", profile}},
                                     .writers = 2});
        EXPECT_TRUE(system) << system.error().message;
        return std::move(*system);
    }

    const std::unique_ptr<harness::Driver> driver_ = make_rocksdb_driver();
    harness::ScratchDirectory directory_;
};

TEST_P(RocksDriverTest, ReadsBackWhatItWroteInOrderAlsoAfterReopening) {
    {
        auto system = open();
        ASSERT_TRUE(system->create_topics(1));
        const auto producer = system->producer(0);
        ASSERT_TRUE(producer);
        append(**producer, {"one", "two"});
        append(**producer, {"three"});
        ASSERT_TRUE(system->stop());
    }
    auto system = open();
    EXPECT_EQ(read_all(*system), (std::vector<std::string>{"one", "two", "three"}));
    // What a reader leaves behind does not show up in the next one.
    EXPECT_EQ(read_all(*system), (std::vector<std::string>{"one", "two", "three"}));
}

TEST_P(RocksDriverTest, AppendsAfterReopeningKeepTheEarlierRecords) {
    const std::vector<std::string> records = {"one", "two", "three"};
    for (const std::string& record : records) {
        auto system = open();
        const auto producer = system->producer(0);
        ASSERT_TRUE(producer);
        append(**producer, {record});
    }
    EXPECT_EQ(read_all(*open()), records);
}

TEST(RocksWalOnly, TheFillerOfAnInterruptedFirstStartIsNotARecord) {
    const harness::ScratchDirectory directory;
    const auto driver = make_rocksdb_driver();
    const harness::OpenRequest request{
        .directory = directory.path(),
        .durability = Durability::kDisk,
        .settings = {{"profile", "wal-only"}, {"recycled_log", "0"}}};
    {
        const auto system = driver->open(request);
        ASSERT_TRUE(system);
        const auto producer = (*system)->producer(0);
        ASSERT_TRUE(producer);
        append(**producer, {std::string(1 << 20, 'x'), "x"});
    }
    const auto reopened = driver->open(request);
    ASSERT_TRUE(reopened);
    EXPECT_EQ(read_all(**reopened), std::vector<std::string>{"x"});
}

// Where the new records end, a recycled log goes on with old ones, cut off somewhere.
TEST_P(RocksDriverTest, ReadsBackManyRecordsOfAnyLength) {
    std::vector<std::string> records;
    for (std::size_t i = 0; i < 700; ++i) records.emplace_back(700 + i, 'r');
    {
        auto system = open();
        const auto producer = system->producer(0);
        ASSERT_TRUE(producer);
        for (const std::string& record : records) append(**producer, {record});
    }
    EXPECT_EQ(read_all(*open()), records);
}

TEST_P(RocksDriverTest, AReaderFollowsWritersWhereThatIsOffered) {
    const auto [profile, durability] = GetParam();
    if (!make_rocksdb_driver()->capabilities({{"profile", profile}})->live_read) {
        EXPECT_STREQ(profile, "wal-only");
        return;
    }
    auto system = open();
    const auto first = std::move(*system->producer(0));
    const auto second = std::move(*system->producer(1));
    const auto reader = std::move(*system->reader(0));
    std::vector<std::string> records;
    const auto read = [&] {
        records.clear();
        return *reader->read([&](Bytes record) { records.emplace_back(as_text(record)); });
    };
    EXPECT_EQ(read(), 0u);
    append(*second, {"b1", "b2"});
    EXPECT_EQ(read(), 2u);
    append(*first, {"a1"});  // Its key comes before those that were read.
    append(*second, {"b3"});
    EXPECT_EQ(read(), 2u);
    EXPECT_EQ(records, (std::vector<std::string>{"a1", "b3"}));
    EXPECT_EQ(read(), 0u);
}

TEST_P(RocksDriverTest, TellsItsLiveOptions) {
    auto system = open();
    const Settings config = system->effective_config();
    const auto [profile, durability] = GetParam();
    EXPECT_EQ(config.at("profile"), profile);
    EXPECT_EQ(config.at("write_options.sync"), durability == Durability::kDisk ? "true" : "false");
    // As Debian builds it, RocksDB has no fast checksum.
    EXPECT_EQ(config.at("crc32c"), "ISA-L, as Walrus's");
    // Options, and what RocksDB made of them in its LOG.
    const bool recycles = std::string(profile) != "default";
    EXPECT_EQ(config.at("recycle_log_file_num"), recycles ? "4" : "0");
    EXPECT_EQ(config.at("preallocation").find("reusing log") != std::string::npos, recycles);
    EXPECT_EQ(config.at(harness::kInShort).find("a recycled log file") != std::string::npos,
              recycles);
    EXPECT_TRUE(config.contains("write_buffer_size"));
    // A memtable that is never filled is never left, and its log neither.
    EXPECT_EQ(config.contains("rollover_bytes"), std::string(profile) == "wal-only");
}

INSTANTIATE_TEST_SUITE_P(Profiles, RocksDriverTest,
                         ::testing::Combine(::testing::Values("default", "tuned", "wal-only"),
                                            ::testing::Values(Durability::kProcess,
                                                              Durability::kDisk)),
                         [](const auto& test) {
                             std::string name = std::get<0>(test.param);
                             std::erase(name, '-');
                             return name + "_" +
                                    std::string(harness::durability_name(std::get<1>(test.param)));
                         });

TEST(RocksDriver, TheRecycledLogHasRoomForTheLoadAndBothAreSettings) {
    const auto driver = make_rocksdb_driver();
    const auto largest_log = [&](const Settings& settings, Settings& config) {
        const harness::ScratchDirectory directory;
        const auto system = driver->open(
            {.directory = directory.path(), .durability = Durability::kDisk, .settings = settings});
        EXPECT_TRUE(system) << system.error().message;
        config = (*system)->effective_config();
        std::uintmax_t largest = 0;
        for (const auto& entry : std::filesystem::directory_iterator(directory.path())) {
            if (entry.path().extension() == ".log") largest = std::max(largest, entry.file_size());
        }
        return largest;
    };
    Settings config;
    EXPECT_GE(largest_log({{"profile", "wal-only"}, {"recycled_log", "8MiB"}}, config), 8u << 20);
    EXPECT_EQ(config.at("enable_write_thread_adaptive_yield"), "true");
    EXPECT_EQ(config.at("max_write_batch_group_size_bytes"), "8388608");
    EXPECT_LT(largest_log({{"profile", "wal-only"},
                           {"recycled_log", "0"},
                           {"adaptive_yield", "false"},
                           {"write_group", "1MiB"}},
                          config),
              8u << 20);
    EXPECT_EQ(config.at("recycle_log_file_num"), "0");
    EXPECT_EQ(config.at("enable_write_thread_adaptive_yield"), "false");
    EXPECT_EQ(config.at("max_write_batch_group_size_bytes"), "1048576");
}

TEST(RocksDriver, TheRecycledLogIsSizedForTheLoadUnlessTheUserSetsItsSize) {
    const auto driver = make_rocksdb_driver();
    const harness::ScratchDirectory directory;
    harness::OpenRequest request{.directory = directory.path(),
                                 .settings = {{"profile", "wal-only"}}};
    const auto size_for = [&](std::uint64_t seconds, std::uint64_t rate_per_s) {
        const harness::PlannedLoad load{
            .record_bytes = 800, .duration_ns = seconds * 1'000'000'000, .rate_per_s = rate_per_s};
        const auto& sizing = dynamic_cast<const harness::PreallocatingDriver&>(*driver);
        return std::stoull(sizing.settings_for(request, load)->at("recycled_log"));
    };
    EXPECT_EQ(size_for(1, 10'000), 128u << 20);
    EXPECT_GT(size_for(30, 10'000), 30u * 10'000 * 800);
    EXPECT_GE(size_for(1, 0), 128u << 20);
    EXPECT_TRUE(std::filesystem::is_empty(directory.path()));
    request.settings["recycled_log"] = "4096";
    EXPECT_EQ(size_for(30, 10'000), 4096u);
}

// Appends about 10 MB to a new database, and returns true if it then reports a grown log.
bool outgrows_its_log(const Settings& settings) {
    const harness::ScratchDirectory directory;
    const auto system = make_rocksdb_driver()->open(
        {.directory = directory.path(), .durability = Durability::kProcess, .settings = settings});
    const auto producer = (*system)->producer(0);
    const std::string record(1'000, 'r');
    const std::vector<Bytes> batch(10, walrus::as_bytes(record));
    for (int i = 0; i < 1'000; ++i) EXPECT_TRUE((*producer)->append(0, batch));
    const Settings config = (*system)->effective_config();
    const bool has_grown = config.contains(harness::kPreallocationWarning);
    EXPECT_EQ(config.at(harness::kInShort).find("a recycled log") == std::string::npos, has_grown);
    return has_grown;
}

TEST(RocksDriver, ALogIsCalledRecycledOnlyIfItHeldTheWholeLoad) {
    for (const char* profile : {"wal-only", "tuned"}) {
        Settings settings = {{"profile", profile}, {"write_buffer_size", "4MiB"}};
        settings["recycled_log"] = "2MiB";
        EXPECT_TRUE(outgrows_its_log(settings)) << profile;
        settings["recycled_log"] = "16MiB";
        EXPECT_FALSE(outgrows_its_log(settings)) << profile;
    }
}

TEST(RocksDriver, WithManualWalFlushAnAcknowledgedRecordIsInTheFile) {
    const harness::ScratchDirectory directory;
    const auto system = make_rocksdb_driver()->open(
        {.directory = directory.path(),
         .durability = Durability::kProcess,
         .settings = {
             {"profile", "wal-only"}, {"recycled_log", "0"}, {"manual_wal_flush", "true"}}});
    ASSERT_TRUE(system);
    EXPECT_EQ((*system)->effective_config().at("manual_wal_flush"), "true");
    const std::string record(100, 'r');
    ASSERT_TRUE((*(*system)->producer(0))->append(0, std::vector{walrus::as_bytes(record)}));
    EXPECT_GT(log_file_bytes(directory.path()), record.size());
}

TEST(RocksDriver, RefusesUnknownProfilesAndWhatALogWithoutTopicsCannotDo) {
    const auto driver = make_rocksdb_driver();
    EXPECT_FALSE(driver->capabilities({{"profile", "wal-onyl"}}));
    const auto log = driver->capabilities({{"profile", "wal-only"}});
    EXPECT_FALSE(harness::check_supported(*log, Durability::kDisk, 2, false));
    EXPECT_FALSE(harness::check_supported(*log, Durability::kDisk, 1, true));
    EXPECT_TRUE(harness::check_supported(*log, Durability::kDisk, 1, false));
}

}  // namespace
}  // namespace walrus::compare
