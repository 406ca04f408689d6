#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "harness/resilience/clients/run_builder.h"
#include "harness/resilience/clients/writer_records.h"
#include "harness/resilience/ending/checked_promises.h"
#include "harness/resilience/ending/final_crash_plan.h"
#include "harness/resilience/history/test_history.h"
#include "harness/resilience/run_headline.h"
#include "harness/resilience/run_page.h"

namespace walrus::harness {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// Four records, which member 0 of a group receives.  It commits offset 3.
class Promises : public ::testing::Test {
protected:
    Promises() {
        written_.ok(0).ok(1).ok(2).ok(3).group_poll({{0, 0, 0, 4}}, 0).final_read({{0, 0, 0, 4}});
        history_.header.has_record_fields = true;
        history_.commits.push_back(commit_of(3));
    }

    std::uint64_t now_ns() { return written_.done().end_ns; }
    CommitOp commit_of(std::uint64_t offset) {
        return {.offset = offset, .at_ns = now_ns(), .assignment = 1};
    }
    void resume_at(std::uint64_t offset) {
        history_.assignments.push_back({.member = 1, .at_ns = now_ns(), .partitions = {0}});
        written_.group_poll({{offset, 0, offset, 1}}, 1);
    }
    void store(std::int64_t offset) { history_.stored_offsets = {{0, now_ns(), {offset}}}; }
    void recover(std::uint64_t records) {
        history_.final_crash = {.kind = "kill", .limitation = "no <FUSE>"};
        history_.read_backs = {{.end_ns = now_ns(),
                                .runs = {{0, 0, 0, records}},
                                .reached_end = true,
                                .read_back = true}};
    }
    std::vector<AnomalyKind> found() const { return judge_history(history_).found(); }
    std::string text() const { return promises_text(history_, judge_history(history_)); }

    HandWritten written_;
    History& history_ = written_.history();
};

TEST_F(Promises, AnUncommittedRecordMayBeDeliveredAgain) {
    resume_at(3);
    EXPECT_THAT(found(), IsEmpty());
    EXPECT_EQ(judge_history(history_).checked_positions, 1U);
}

TEST_F(Promises, ResumingBelowACommitIsALossExceptInAnOlderBundle) {
    resume_at(2);
    EXPECT_THAT(found(), ElementsAre(AnomalyKind::kLostCommit));
    EXPECT_EQ(judge(history_, {}).outcome, ProofOutcome::kSafety);
    EXPECT_EQ(judge(history_, {.allow = {"lost-write"}}).outcome, ProofOutcome::kPassed);
    history_.header.rules = 3;
    EXPECT_THAT(found(), IsEmpty());
    EXPECT_EQ(text(), "");
}

TEST_F(Promises, ACommitThatIsConfirmedAfterTheAssignmentDoesNotBindIt) {
    resume_at(3);
    history_.commits.push_back(commit_of(4));
    EXPECT_THAT(found(), IsEmpty());
}

TEST_F(Promises, ACommitThatTimedOutExplainsOnlyItsOwnOffset) {
    resume_at(2);
    history_.failed_commits = {commit_of(1)};
    EXPECT_THAT(found(), ElementsAre(AnomalyKind::kLostCommit));
    history_.failed_commits = {commit_of(2)};
    EXPECT_THAT(found(), IsEmpty());
}

TEST_F(Promises, ACommitMustSurviveOnlyTheFaultsOfItsDurabilityClass) {
    written_.begun().witnessed().healing().healed();
    resume_at(0);
    history_.header.durability = Durability::kProcess;
    EXPECT_THAT(found(), ElementsAre(AnomalyKind::kLostCommit));
    history_.faults[0].kind = "power-loss";
    EXPECT_THAT(found(), IsEmpty());
    EXPECT_THAT(text(), HasSubstr("1 fell back"));
    history_.header.durability = Durability::kDisk;
    EXPECT_THAT(found(), ElementsAre(AnomalyKind::kLostCommit));
}

TEST_F(Promises, TheStoredOffsetLiesBetweenTheLastCommitAndTheLastDelivery) {
    store(-1);
    EXPECT_THAT(found(), ElementsAre(AnomalyKind::kLostCommit));
    store(4);
    EXPECT_THAT(found(), IsEmpty());
    store(5);
    EXPECT_THAT(found(), ElementsAre(AnomalyKind::kPhantomCommit));
}

TEST_F(Promises, AChangedHeaderMeetsTheExpectationOfCorruption) {
    history_.polls[0].wrong_headers = {1};
    EXPECT_EQ(judge(written_.done(), {}).outcome, ProofOutcome::kSafety);
    EXPECT_EQ(judge(history_, {.expect = {"corrupt"}}).outcome, ProofOutcome::kPassed);
}

TEST_F(Promises, OutputsMustMatchTheCommittedInputs) {
    const auto with_output = [&](std::vector<RecordRun> runs) {
        history_.outputs = {{.runs = std::move(runs), .reached_end = true, .group = 0}};
        return found();
    };
    store(3);
    EXPECT_THAT(with_output({{0, 0, 0, 2}}), ElementsAre(AnomalyKind::kLostOutput));
    EXPECT_THAT(with_output({{0, 0, 0, 4}}), ElementsAre(AnomalyKind::kHalfTransaction));
    EXPECT_THAT(with_output({{0, 0, 0, 3}, {5, 0, 2, 1}}),
                ElementsAre(AnomalyKind::kDuplicateOutput));
    EXPECT_THAT(with_output({{0, 0, 0, 3}}), IsEmpty());
    EXPECT_EQ(judge(history_, {}).outcome, ProofOutcome::kLiveness) << "one record is unprocessed";
}

TEST_F(Promises, ARecordMustSurviveTheFinalCrashUnlessItExpires) {
    recover(4);
    EXPECT_THAT(found(), IsEmpty());
    EXPECT_THAT(text(), HasSubstr("not checked: survival of a final power cut (no <FUSE>)"));
    recover(3);
    EXPECT_EQ(judge_history(history_).lost_acknowledged(), 1U);
    history_.header.retention_ns = 60'000'000'000;
    written_.after_ms(60'000);
    recover(0);
    EXPECT_THAT(found(), IsEmpty());
}

TEST_F(Promises, TheFinalCrashMayTakeARecordThatWasNeverAcknowledged) {
    history_.appends.back().outcome = Outcome::kUnknown;
    recover(3);
    EXPECT_THAT(found(), IsEmpty());
}

TEST_F(Promises, AFailedReadAfterTheFinalCrashIsNeitherAPassNorALoss) {
    recover(1);
    history_.read_backs[0].reached_end = false;
    EXPECT_EQ(judge(history_, {}).outcome, ProofOutcome::kLiveness);
}

TEST_F(Promises, ThePageOfAStoreThatCannotReopenStartsWithItsError) {
    history_.final_crash = {.kind = "kill", .limitation = "no <FUSE>"};
    history_.crashes = {std::string("n1") + kExitedInRecovery + "invalid <database>"};
    ProofResult result;
    result.runs.push_back(judge_run("store", written_.done(), {}));
    EXPECT_EQ(headline_of(result.runs[0]).sentence,
              "store could not reopen its data after the final kill");
    const std::string page = render_run_page(result);
    EXPECT_LT(page.find("invalid &lt;database&gt;"), page.find("<figure"));
    EXPECT_THAT(page, HasSubstr("not checked</i><small>no &lt;FUSE&gt;"));
}

TEST_F(Promises, ThePageMarksOnlyTheBrokenPromises) {
    resume_at(2);
    recover(3);
    ProofResult result;
    result.runs.push_back(judge_run("store", written_.done(), {}));
    const std::string page = render_run_page(result);
    using ::testing::ContainsRegex;
    EXPECT_THAT(page, ContainsRegex("committed offsets</b></td><td[^<]*broken<small>lost-commit<"));
    EXPECT_THAT(page, ContainsRegex("final kill</b></td><td[^<]*broken<small>lost-write<"));
    EXPECT_THAT(page, HasSubstr("headers</b></td><td>checked"));
}

TEST(RecordFields, EachChangedFieldIsNamed) {
    ResilienceLoad load;
    load.stream.keys = 1;
    const ValuePool no_payloads;
    WriterRecords source(load, no_payloads, {.run_id = 5}, 1);
    const std::string other_header(as_text(source.next(0, 1000).record.stamp));
    const OutgoingRecord sent = source.next(0, 1000).record;
    std::vector<IncomingRecord> records(6, {.key = sent.key,
                                            .value = sent.value,
                                            .stamp = sent.stamp,
                                            .timestamp_type = TimestampType::kCreateTime,
                                            .timestamp_ms = 1000});
    records[1].key = {};
    records[2].stamp = {};
    records[3].stamp = as_bytes(other_header);
    records[4].timestamp_ms = records[5].timestamp_ms = 1001;
    records[5].timestamp_type = TimestampType::kLogAppendTime;
    PollOp poll;
    for (IncomingRecord& record : records) {
        record.offset = &record - records.data();
        RunBuilder(5, poll).add(record);
    }
    EXPECT_THAT(poll.wrong_keys, ElementsAre(1U));
    EXPECT_THAT(poll.wrong_headers, ElementsAre(2U, 3U));
    EXPECT_THAT(poll.wrong_timestamps, ElementsAre(4U));
    EXPECT_TRUE(poll.has_log_append_time);
}

TEST(FinalCrash, FollowsTheDurabilityClass) {
    ResilienceScenario scenario;
    const auto planned = [&] { return final_crash_name(plan_final_crash(scenario, {}).kind); };
    scenario.check.availability.emplace();
    scenario.sample_every_ns = scenario.disk_bytes = 1;
    scenario.faults = {{.kind = FaultKind::kCommand}, {.kind = FaultKind::kHungDisk}};
    EXPECT_EQ(planned(), "power-loss");
    EXPECT_EQ(disk_model_of(scenario), DiskModel::kExt4);
    scenario.load.durability = Durability::kOsInterval;
    EXPECT_EQ(planned(), "kill");
    scenario.check.expect = {"lost-write"};
    EXPECT_EQ(planned(), "none");
}

TEST(FinalCrash, OnlyTheScenarioCanWaiveThePowerCutOfASyncedClass) {
    ResilienceScenario scenario;
    SystemSpec existing;
    existing.settings["address"] = "elsewhere";
    const auto objection = [&] {
        return why_syncs_are_unproven(plan_final_crash(scenario, existing));
    };
    EXPECT_THAT(objection(), HasSubstr("--set check.final_crash=none"));
    scenario.check.final_crash = FinalCrashKind::kNone;
    EXPECT_EQ(objection(), "");
    EXPECT_THAT(plan_final_crash(scenario, existing).limitation,
                HasSubstr("syncs were not checked"));
    scenario.check.final_crash = FinalCrashKind::kAuto;
    scenario.load.durability = Durability::kProcess;
    EXPECT_EQ(objection(), "");
}

}  // namespace

}  // namespace walrus::harness
