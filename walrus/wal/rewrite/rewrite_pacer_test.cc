#include "walrus/wal/rewrite/rewrite_pacer.h"

#include <gtest/gtest.h>

#include "walrus/wal/testing/test_log.h"

namespace walrus::wal {
namespace {

TEST(RewritePacer, DemandsNothingBelowTheLimitOrWithoutAppends) {
    RewritePacer pacer(1000, 10, 0);
    pacer.update(5000, {.backlog_bytes = 999});
    EXPECT_FALSE(pacer.is_behind());
    pacer.update(5000, {.backlog_bytes = 1'000'000});
    EXPECT_FALSE(pacer.is_behind());
}

TEST(RewritePacer, ASuddenBacklogCostsFourBytesPerAppendedByte) {
    RewritePacer pacer(1000, 10, 0);
    pacer.update(100, {.processed_bytes = 0, .backlog_bytes = 1'000'000});
    EXPECT_TRUE(pacer.delays_appends());
    pacer.update(100, {.processed_bytes = 380, .backlog_bytes = 1'000'000});
    EXPECT_FALSE(pacer.delays_appends());
    EXPECT_TRUE(pacer.is_behind());
    pacer.update(100, {.processed_bytes = 400, .backlog_bytes = 1'000'000});
    EXPECT_FALSE(pacer.is_behind());
}

// Fills about 170 files with short-lived records, and puts a few lasting ones into each.  The clock
// stands still, so the rewrite never gets its share of the time.  Returns the peak number of files.
std::ptrdiff_t peak_files_under_load(TestLog& log, std::uint64_t limit_files) {
    log.options().threading = Threading::kBackground;
    log.options().durability = DurabilityClass::kProcess;
    log.options().rewrite_backlog_bytes = limit_files * TestLog::kFileSize;
    EXPECT_TRUE(log.open());
    const std::string record(7000, 'x');
    std::ptrdiff_t peak = 0;
    for (int round = 0; round < 300; ++round) {
        log.append_many(1);
        for (int i = 0; i < 4; ++i) EXPECT_TRUE(log.wal().append("brief", as_bytes(record)));
        EXPECT_TRUE(log.wal().delete_topic("brief"));
        const auto is_wal = [](const std::string& path) { return path.ends_with(".log"); };
        peak = std::max(peak, std::ranges::count_if(log.env().files(), is_wal));
    }
    EXPECT_TRUE(log.read_all());
    return peak;
}

TEST(RewritePacer, BoundsTheFilesOfALogThatIsWrittenWithoutAPause) {
    TestLog unlimited;
    EXPECT_GT(peak_files_under_load(unlimited, 0), 130);
    TestLog limited;
    EXPECT_LT(peak_files_under_load(limited, 4), 50);
}

TEST(RewritePacer, AFailingRewriteDoesNotBlockAppends) {
    TestLog log;
    log.env().fail_when(
        [](const testing::SimOperation& operation) {
            return operation.path.find("sort") != std::string::npos;
        },
        Errc::kNoSpace);
    EXPECT_GT(peak_files_under_load(log, 4), 130);
}

}  // namespace

}  // namespace walrus::wal
