#include "harness/resilience/power_cut_section.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "harness/resilience/history/loss_explanation.h"
#include "harness/resilience/history/test_history.h"

namespace walrus::harness {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

// Four records were acknowledged, and the last two are lost.
class LossExplanationTest : public ::testing::Test {
protected:
    ProofRun judged(std::uint64_t surviving = 2) {
        History history =
            HandWritten(1, 0).ok(0).ok(1).ok(2).ok(3).final_read({{0, 0, 0, surviving}}).done();
        history.power_cuts = {*decode_power_cut(encode_power_cut(cut_))};
        return judge_run("log", std::move(history), {});
    }
    std::string text() {
        const ProofRun run = judged();
        return power_cut_text(run.history, run.judgement.verdict);
    }

    PowerCutRecord cut_{
        .node = "n1", .at_ns = 1'000'000'000, .disk_states = "disks/log/fault-0-n1"};
};

TEST_F(LossExplanationTest, TheFileWithTheLostRecordsIsNamedAndNotALargerOne) {
    cut_.files = {{.path = "index", .size_before = 9000, .discarded = {{0, 9000}}},
                  {.path = "wal",
                   .size_before = 300,
                   .discarded = {{100, 300}},
                   .sync = {.ago_ns = 2'000'000'000, .was_interrupted = true}}};
    cut_.discarded_records = {{"wal", {{0, 2, 50}}}};
    EXPECT_THAT(text(), AllOf(HasSubstr("On n1, wal held 2 of the 2 lost records"),
                              HasSubstr("(bytes 100 to 300)"), HasSubstr("last synced 2.00 s"),
                              HasSubstr("had not returned"), Not(HasSubstr("index"))));
}

TEST_F(LossExplanationTest, ARevertedDirectoryExplainsTheFilesBelowIt) {
    cut_.changes = {{.operation = "mkdir", .path = "t", .directory = "."},
                    {.operation = "mkdir", .path = "t-1", .directory = "."}};
    cut_.discarded_records = {{"t/0.log", {{0, 2, 2}}}};
    EXPECT_THAT(text(), AllOf(HasSubstr("reverted the creation of t,"),
                              HasSubstr("the data directory was never synced")));
}

TEST_F(LossExplanationTest, DiscardedRecordsThatWereNotLostBlameNoFile) {
    cut_.discarded_records = {{"copy", {{0, 0, 2}, {1, 2, 2}}}};
    cut_.newest_file = "wal";
    EXPECT_THAT(text(),
                AllOf(HasSubstr("did not find 2 of the lost records"),
                      HasSubstr("the newest record on n1 was in wal"), Not(HasSubstr("copy"))));
}

TEST_F(LossExplanationTest, AnUnsyncedFileWithoutRecordsIsListedIfTheLossIsUnexplained) {
    cut_.newest_file = "wal";
    cut_.files = {{.path = "count", .discarded = {{0, 9}}},
                  {.path = "trace", .discarded = {{0, 99}}}};
    EXPECT_THAT(text(), HasSubstr("by discarded bytes: trace, count."));
}

TEST_F(LossExplanationTest, APowerCutDoesNotExplainLaterRecords) {
    cut_.at_ns = 1;
    cut_.newest_file = "wal";
    cut_.changes = {{.operation = "mkdir", .path = "t", .directory = "."}};
    EXPECT_THAT(text(), AllOf(Not(HasSubstr("wal")),
                              HasSubstr("The oldest reverted change is the creation of t.")));
}

TEST_F(LossExplanationTest, ARunWithoutAnomaliesHasNoExplanation) {
    EXPECT_EQ(power_cut_section(judged(4)), "");
}

TEST_F(LossExplanationTest, AFileNameStaysText) {
    const std::string name = "<script>\x1b[2J\n\xff";
    cut_.files = {{.path = name, .size_before = 1, .discarded = {{0, 1}}}};
    cut_.changes = {{.operation = "rename", .path = name, .new_path = name, .directory = name}};
    cut_.discarded_records = {{name, {{0, 2, 2}}}};
    EXPECT_THAT(text(), HasSubstr("<script>\\x1b[2J\\x0a"));
    EXPECT_THAT(power_cut_section(judged()),
                AllOf(HasSubstr("&lt;script&gt;"), Not(HasSubstr("<script>"))));
}

}  // namespace
}  // namespace walrus::harness
