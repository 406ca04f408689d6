#include "harness/resilience/availability/availability.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cmath>
#include <nlohmann/json.hpp>

#include "harness/resilience/outages/outage_picture.h"
#include "harness/resilience/run_page.h"

namespace walrus::harness {
namespace {

using ::testing::HasSubstr;

// A run from second 1 to second 60 with a fault of n1 from second 10 to 50.  Each of two partitions
// gets ten records per second, which are acknowledged, read and committed after 10, 20 and 30 ms.
class AvailabilityTest : public ::testing::Test {
protected:
    using Measure = AvailabilityMeasure;
    static constexpr std::uint64_t kS = 1'000'000'000;

    AvailabilityTest() {
        history.header = {.topics = 2, .writers = 2, .begin_ns = kS, .partitions = 2, .groups = 1};
        history.phases = {
            {"steady", kS}, {"fault", 10 * kS}, {"healed", 50 * kS}, {"final", 60 * kS}};
        history.complete = true;
        history.end_ns = 90 * kS;
        add_fault(FaultKind::kPause, "n1", 10, 50);
        for (const std::uint32_t partition : {0U, 1U}) {
            for (std::uint64_t i = 0; i < 590; ++i) add_record(partition, i, kS + i * kS / 10);
            history.polls.push_back({.topic = partition,
                                     .begin_ns = 89 * kS,
                                     .end_ns = 89 * kS,
                                     .runs = {{0, partition, 0, 590}},
                                     .final_read = true,
                                     .reached_end = true});
        }
    }

    void add_record(std::uint32_t partition, std::uint64_t offset, std::uint64_t due_ns) {
        history.appends.push_back({partition, offset, 1, partition, due_ns, due_ns,
                                   due_ns + kS / 100, Outcome::kAcknowledged, offset});
        history.polls.push_back({.topic = partition,
                                 .begin_ns = due_ns,
                                 .end_ns = due_ns + kS / 50,
                                 .runs = {{offset, partition, offset, 1}},
                                 .group = 0});
        history.commits.push_back({0, partition, offset + 1, due_ns + 3 * kS / 100});
    }

    void add_fault(FaultKind kind, const std::string& node, std::uint64_t from_s,
                   std::uint64_t to_s) {
        history.faults.push_back({static_cast<std::uint32_t>(history.faults.size()),
                                  std::string(fault_name(kind)), node, from_s * kS, from_s * kS,
                                  to_s * kS, to_s * kS});
    }

    // Holds up a service of partition 0, and the services that depend on it.
    void stall(Service service, std::uint64_t from_s, std::uint64_t to_s) {
        const auto delay = [&](Service own, std::uint32_t partition, std::uint64_t& at_ns) {
            if (own >= service && partition == 0 && at_ns >= from_s * kS)
                at_ns = std::max(at_ns, to_s * kS);
        };
        for (AppendOp& append : history.appends)
            delay(Service::kWrites, append.topic, append.done_ns);
        for (PollOp& poll : history.polls) delay(Service::kReads, poll.topic, poll.end_ns);
        for (CommitOp& commit : history.commits)
            delay(Service::kCommits, commit.topic, commit.at_ns);
    }

    // Adds a node's view, in which broker 2 leads partition 1.
    void see(std::uint32_t node, std::uint64_t at_s, PartitionLeader first,
             std::uint64_t epoch = 1) {
        history.leaders.push_back({node, at_s * kS, {node + 1, {first, {2, 0}}, true, epoch, 3}});
    }

    void see_stable_leaders() {
        for (const std::uint64_t at_s : {1U, 61U}) {
            for (const std::uint32_t node : {0U, 1U}) see(node, at_s, {1, 0});
        }
    }

    // Each leader needs 2,000 bytes per second for its records of 100 bytes.
    void send_bytes_per_s(std::uint64_t rate) {
        limits.record_bytes = 100;
        history.traffic.clear();
        for (std::uint64_t s = 1; s <= 60; ++s)
            history.traffic.push_back({s * kS, {s * rate, s * rate}});
    }

    double value(Measure measure) const {
        return judge_availability(history, limits).values.at(measure).value.value_or(-1);
    }

    ProofOutcome outcome(Measure measure, std::uint64_t limit) {
        limits.limits = {{measure, limit}};
        return judge(history, {.availability = limits}).outcome;
    }

    History history;
    AvailabilityLimits limits;
};

TEST_F(AvailabilityTest, TheTimeBetweenRecordsIsNoGap) {
    EXPECT_EQ(value(Measure::kWriteGap), 10e6);
    EXPECT_EQ(value(Measure::kReadGap), 20e6);
    EXPECT_EQ(value(Measure::kCommitGap), 30e6);
    EXPECT_EQ(outcome(Measure::kLateShare, 0), ProofOutcome::kPassed);
}

TEST_F(AvailabilityTest, AStallOfOnePartitionLongAfterTheFirstAcknowledgementIsAViolation) {
    stall(Service::kWrites, 20, 26);
    for (const Measure measure :
         {Measure::kWriteGap, Measure::kReadGap, Measure::kCommitGap, Measure::kWait}) {
        EXPECT_EQ(outcome(measure, 6 * kS), ProofOutcome::kPassed);
        EXPECT_EQ(outcome(measure, 6 * kS - 1), ProofOutcome::kLiveness);
    }
    EXPECT_EQ(value(Measure::kLateShare), 5);
}

TEST_F(AvailabilityTest, ReadsAndCommitsCanStallWhileWritesSucceed) {
    stall(Service::kReads, 20, 23);
    stall(Service::kCommits, 30, 38);
    for (AppendOp& append : history.appends) append.offset.reset();
    EXPECT_EQ(value(Measure::kWriteGap), 10e6);
    EXPECT_EQ(value(Measure::kReadGap), 3e9);
    EXPECT_EQ(value(Measure::kCommitGap), 8e9);
}

TEST_F(AvailabilityTest, CommittingTheSameOffsetAgainIsNoProgress) {
    for (CommitOp& commit : history.commits)
        commit.offset = std::min<std::uint64_t>(commit.offset, 390);
    EXPECT_EQ(value(Measure::kCommitGap), 20e9);
}

TEST_F(AvailabilityTest, AGapCountsFromTheFaultPhaseAndBeyondTheEndOfTheLoad) {
    stall(Service::kWrites, 2, 11);
    EXPECT_EQ(value(Measure::kWriteGap), 1e9);
    stall(Service::kWrites, 59, 70);
    EXPECT_EQ(value(Measure::kWriteGap), 11e9);
}

TEST_F(AvailabilityTest, PromptErrorsAreAnOutageToo) {
    for (AppendOp& append : history.appends) {
        if (!TimeSpan{20 * kS, 30 * kS}.contains(append.due_ns)) continue;
        append.outcome = Outcome::kFailed;
        append.offset.reset();
    }
    EXPECT_EQ(value(Measure::kWriteGap), 10.01e9);
    EXPECT_EQ(value(Measure::kLateShare), 20);
    EXPECT_TRUE(std::isinf(value(Measure::kWait)));
    EXPECT_EQ(covered_ns(judge_availability(history, limits).outages.front()), 10 * kS + kS / 100);
}

TEST_F(AvailabilityTest, ABusyHostExcusesANearMissButNotALongStall) {
    stall(Service::kWrites, 20, 27);
    history.busy = {"warm-up: other processes used 2 CPUs"};
    EXPECT_EQ(outcome(Measure::kWriteGap, 5 * kS), ProofOutcome::kLiveness);
    history.busy = {"fault: other processes used 2 CPUs"};
    EXPECT_EQ(outcome(Measure::kWriteGap, 5 * kS), ProofOutcome::kTooBusy);
    EXPECT_EQ(outcome(Measure::kWriteGap, 7 * kS), ProofOutcome::kPassed);
    stall(Service::kWrites, 20, 40);
    EXPECT_EQ(outcome(Measure::kWriteGap, 5 * kS), ProofOutcome::kLiveness);
    EXPECT_EQ(outcome(Measure::kLateShare, 1), ProofOutcome::kLiveness);
}

TEST_F(AvailabilityTest, APauseOfTheHarnessExcusesOnlyTheStallThatItOverlaps) {
    stall(Service::kWrites, 20, 40);
    history.host_pauses = {{21 * kS, 39 * kS}};
    EXPECT_EQ(outcome(Measure::kWait, kS), ProofOutcome::kTooBusy);
    history.host_pauses = {{41 * kS, 59 * kS}};
    EXPECT_EQ(outcome(Measure::kWait, kS), ProofOutcome::kLiveness);
}

TEST_F(AvailabilityTest, ALimitThatWasNotMeasuredIsNeverMet) {
    history.commits.clear();
    for (const std::uint32_t node : {0U, 1U}) see(node, 1, {1, 0});  // No node responds later.
    for (const Measure measure :
         {Measure::kCommitGap, Measure::kCatchUp, Measure::kLeaderChanges, Measure::kElections,
          Measure::kNewSegments, Measure::kReplicationBytes, Measure::kReplicationShare,
          Measure::kLinkUse}) {
        EXPECT_EQ(outcome(measure, 0), ProofOutcome::kInvalid);
    }
    history.phases.pop_back();
    EXPECT_EQ(outcome(Measure::kWriteGap, kS), ProofOutcome::kInvalid);
}

TEST_F(AvailabilityTest, AStaleViewOrATimeWithoutALeaderIsNoLeaderChange) {
    see(0, 1, {1, 4});
    see(1, 1, {1, 4});
    see(1, 20, {-1, 5}, 3);
    see(1, 21, {2, 6}, 3);
    see(1, 30, {2, 7}, 3);
    see(0, 61, {1, 4});
    EXPECT_EQ(value(Measure::kLeaderChanges), 1);
    EXPECT_EQ(value(Measure::kNewSegments), 3);
    EXPECT_EQ(value(Measure::kElections), 2);
}

TEST_F(AvailabilityTest, LimitsCanLeaveOutThePartitionsThatTheFaultyNodeLed) {
    stall(Service::kWrites, 20, 30);
    limits.only_healthy_leaders = true;
    EXPECT_EQ(outcome(Measure::kWait, kS), ProofOutcome::kInvalid);
    see_stable_leaders();
    EXPECT_EQ(outcome(Measure::kWait, kS), ProofOutcome::kPassed);
    history.faults[0].node = "n2";
    EXPECT_EQ(outcome(Measure::kWait, kS), ProofOutcome::kLiveness);
}

TEST_F(AvailabilityTest, ResentBytesCountAsTrafficButNotAsUseOfTheLink) {
    see_stable_leaders();
    add_fault(FaultKind::kThrottleLink, "n1", 10, 50);
    limits.link_bytes_per_s = 8'000;
    limits.offered_per_s = 160;
    send_bytes_per_s(8'000);
    EXPECT_EQ(value(Measure::kReplicationBytes), 800'000);
    EXPECT_EQ(value(Measure::kReplicationShare), 400);
    EXPECT_EQ(outcome(Measure::kLinkUse, 25), ProofOutcome::kPassed);
    EXPECT_EQ(outcome(Measure::kLinkUse, 26), ProofOutcome::kLiveness);
    send_bytes_per_s(1'000);  // Only one of the two followers receives the records.
    EXPECT_EQ(value(Measure::kLinkUse), 12.5);
    limits.offered_per_s = 20;
    EXPECT_EQ(outcome(Measure::kLinkUse, 85), ProofOutcome::kInvalid);
}

TEST_F(AvailabilityTest, ASystemMustCatchUpBeforeTheOtherFaultsAreHealed) {
    add_fault(FaultKind::kLoadBurst, "the cluster", 12, 14);
    EXPECT_EQ(value(Measure::kCatchUp), 0);
    EXPECT_EQ(outcome(Measure::kCatchUp, 40 * kS), ProofOutcome::kInvalid);
    stall(Service::kWrites, 13, 18);
    EXPECT_EQ(outcome(Measure::kCatchUp, 4 * kS), ProofOutcome::kPassed);
    EXPECT_EQ(outcome(Measure::kCatchUp, 3 * kS), ProofOutcome::kLiveness);
    stall(Service::kWrites, 13, 51);
    EXPECT_TRUE(std::isinf(value(Measure::kCatchUp)));
}

TEST_F(AvailabilityTest, TheReportsShowTheOutageUnlessTheFaultHadNoEffect) {
    const auto scenario = parse_resilience(R"(name = "a <b>"
system = [{ name = "s", driver = "file" }]
availability = { max_write_gap = "2s" }
check = { timeout_multiplier = 2 })",
                                           "s.toml");
    ASSERT_TRUE(scenario) << scenario.error().message;
    stall(Service::kWrites, 20, 27);
    ProofResult result;
    result.runs = {judge_run("s", history, scenario->check)};
    EXPECT_THAT(result_text(result),
                HasSubstr("7.00 s (topic 0 partition 0, at 19.0 s), but max_write_gap is 4.00 s"));
    EXPECT_EQ(runs_json(result)[0]["availability"]["measures"]["write_gap_ns"]["value"], 7 * kS);
    EXPECT_THAT(render_run_page(result), HasSubstr("Availability of s over time"));
    const std::string picture = outage_picture(outage_bars(*scenario, result));
    EXPECT_THAT(picture, HasSubstr(">7.0 s<"));
    EXPECT_THAT(picture, HasSubstr("a &lt;b&gt;"));
    result.runs[0].history.faults[0].witnessed_ns = 0;
    EXPECT_FALSE(outage_bars(*scenario, result).at(0).unavailable_ns);
}

TEST(AvailabilityTable, ALimitThatTheScenarioCannotMeasureIsRejected) {
    for (const char* limit : {"max_commit_gap = '1s'", "max_catch_up = '1s'",
                              "max_replication_bytes = 1", "min_link_use_percent = 85"}) {
        const auto scenario = parse_resilience(
            fmt::format("name = 'n'\n[[system]]\nname = 's'\ndriver = 'file'\n[availability]\n{}",
                        limit),
            "s.toml");
        ASSERT_FALSE(scenario) << limit;
        EXPECT_THAT(scenario.error().message, HasSubstr("needs"));
    }
}

}  // namespace
}  // namespace walrus::harness
