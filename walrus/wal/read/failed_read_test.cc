// A read that fails in the middle of a frame is neither the end of the log nor corruption.
#include <gtest/gtest.h>

#include "walrus/testing/sim_env.h"
#include "walrus/wal/rewrite/sorter.h"
#include "walrus/wal/wal.h"

namespace walrus::wal {
namespace {

// A log that has acknowledged large records and has then stopped without a further write.
struct CrashedLog {
    explicit CrashedLog(int records) {
        options.data_dir = "log";
        options.backend = Backend::kDirect;
        options.file_size = options.ring_size = 2 * LogWindow::kRead;
        options.limits.max_record_bytes = options.limits.max_batch_bytes = record.size();
        options.spare_files = 0;
        options.threading = Threading::kInline;
        options.env = &env;
        options.random = &random;
        std::unique_ptr<Wal> wal = Wal::open(options).value();
        for (int i = 0; i < records; ++i) EXPECT_TRUE(wal->append("t", as_bytes(record)));
        env.fail_when([](const testing::SimOperation&) { return true; }, Errc::kIo);
        wal.reset();
        env.clear_faults();
    }

    // The third record crosses the end of recovery's first read.
    const std::string record = std::string(LogWindow::kRead * 3 / 8, 'x');
    testing::SimEnv env;
    SeededRandom random{1};
    Options options;
};

TEST(FailedRead, NoSingleReadErrorDuringRecoveryLosesAnAcknowledgedRecord) {
    for (int failing = 1, reads = 1; failing <= reads + 1; ++failing) {
        CrashedLog crashed(3);
        reads = 0;
        const auto is_failing = [&](const testing::SimOperation& operation) {
            return operation.kind == testing::SimOperation::Kind::kRead && ++reads == failing;
        };
        crashed.env.fail_when(is_failing, Errc::kIo);
        static_cast<void>(Wal::open(crashed.options));
        crashed.env.clear_faults();
        const auto wal = Wal::open(crashed.options);
        ASSERT_TRUE(wal) << "read " << failing << ": " << wal.error().to_string();
        const auto last = (*wal)->read_at("t", Offset{2}, 1);
        EXPECT_TRUE(last && last->size() == 1) << "read " << failing;
    }
}

TEST(FailedRead, AFileThatRetentionDeletesDuringItsRewriteIsNotReportedAsCorrupt) {
    for (const bool has_begun_reading : {false, true}) {
        CrashedLog crashed(7);
        const auto files = LogFiles::open({.env = &crashed.env,
                                           .random = &crashed.random,
                                           .directory = "log/shard-000",
                                           .file_size = crashed.options.file_size})
                               .value();
        SortJob job;
        job.to_read = {0};
        job.memory_bytes = crashed.options.file_size;
        std::vector<std::byte> memory;
        const auto sorter = Sorter::begin(*files, std::move(job), memory).value();
        ASSERT_TRUE(!has_begun_reading || sorter->step());
        ASSERT_TRUE(files->recycle_first());
        const Result<bool> stepped = sorter->step();
        ASSERT_FALSE(stepped);
        EXPECT_EQ(stepped.error().code, Errc::kNotFound) << stepped.error().to_string();
    }
}

}  // namespace
}  // namespace walrus::wal
