#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>

#include "harness/driver/null_driver.h"
#include "harness/sweep/sweep_report.h"
#include "harness/workload/load.h"
#include "harness/workload/session.h"
#include "walrus/base/random.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kMs = 1'000'000;
constexpr const char* kSimulatedScenario = R"(
name = "simulated"
system = [{ name = "model", driver = "null" }]
[[row]]
name = "search"
durability = "none"
measure = "max-rate"
p99 = "20ms"
workload = { load = "open" }
)";

Result<SweepPlan> plan_of(const std::vector<std::string>& vary) {
    Registry registry;
    registry.add(make_null_driver());
    const auto parameters = parse_sweep_parameters(vary);
    if (!parameters) return parameters.error();
    const auto cells = plan_sweep_cells(
        *parameters,
        [](const auto& overrides) { return parse_scenario(kSimulatedScenario, "s", overrides); },
        registry);
    if (!cells) return cells.error();
    return SweepPlan{.parameters = *parameters, .cells = *cells};
}

std::string problem_of(const std::vector<std::string>& vary) {
    const auto plan = plan_of(vary);
    return plan ? "" : plan.error().message;
}

// Returns one second of a queue that serves `capacity` records per second.  Its latency is 2 ms
// when it is idle, and 20 ms at 90 % of its capacity.  Consumers see twice that latency.
PhaseReport queue_step(std::uint64_t rate_per_s, double capacity) {
    const auto rate = static_cast<double>(rate_per_s);
    const auto latency_ns = static_cast<std::uint64_t>(2e6 / std::max(0.001, 1 - rate / capacity));
    PhaseReport report;
    report.write.window_ns = 1'000 * kMs;
    report.write.records = static_cast<std::uint64_t>(std::min(rate, capacity));
    report.write.latency_ns.record(latency_ns);
    report.read.latency_ns.record(2 * latency_ns);
    for (int interval = 1; interval <= 10; ++interval) {
        report.write.series.push_back(report.write.records / 10);
        report.backlog.push_back(
            static_cast<std::int64_t>(std::max(0.0, rate - capacity) * interval / 10));
    }
    return report;
}

// Runs the real search against `step`, and returns the result as the runner would.
RunResult simulate_cell(const SweepCell& cell, int searches,
                        const std::function<PhaseReport(std::uint64_t)>& step) {
    RunResult result;
    result.complete = true;
    result.scenario = cell.scenario;
    result.rows.push_back({cell.row(), {SystemResult{}}});
    SystemResult& system = result.rows[0].systems[0];
    system.system = cell.system().name;
    for (int i = 0; i < searches; ++i) {
        const auto report = search_max_rate(
            cell.row(), 1'000,
            [&](std::uint64_t rate, bool) -> Result<PhaseReport> { return step(rate); });
        system.repetitions.emplace_back().write = report->write;
    }
    return result;
}

double capacity_of(const SweepCell& cell) {
    const Workload& workload = cell.row().workload;
    return workload.writers * workload.batch * 37e6 /
           static_cast<double>(workload.payload_bytes + 700);
}

// In each step, the capacity varies by up to 3 %, and one step in twenty has a stall.
TEST(Sweep, EveryRangeContainsTheLimitOfANoisySystem) {
    const auto plan = plan_of({"payload_bytes=100,1000,10000", "writers=1,3", "batch=1,5"});
    ASSERT_TRUE(plan) << plan.error().message;
    ASSERT_EQ(plan->cells.size(), 12U);
    for (std::uint64_t seed = 1; seed <= 10; ++seed) {
        SeededRandom random(seed);
        for (const SweepCell& cell : plan->cells) {
            SCOPED_TRACE(fmt::format("seed {}, {}", seed, cell.row().name));
            const CellResult result =
                summarise_cell(simulate_cell(cell, 5, [&](std::uint64_t rate) {
                    const double jitter = 0.97 + static_cast<double>(random.below(601)) / 10'000;
                    return queue_step(rate,
                                      capacity_of(cell) * (random.below(20) == 0 ? 0.5 : jitter));
                }));
            const double limit = 0.9 * capacity_of(cell);
            EXPECT_LE(static_cast<double>(result.range.held_per_s), limit);
            EXPECT_GE(static_cast<double>(result.range.failed_per_s), limit);
            EXPECT_GT(static_cast<double>(result.range.held_per_s), 0.2 * limit);
            EXPECT_LT(static_cast<double>(result.range.failed_per_s), 1.15 * limit);
        }
    }
}

TEST(Sweep, WithoutNoiseOneSearchGivesANarrowRangeForEitherLatency) {
    SweepCell cell = plan_of({})->cells.front();
    for (const auto& [is_end_to_end, limit] : {std::pair{false, 45'000U}, {true, 40'000U}}) {
        cell.scenario.rows[0].limits_end_to_end = is_end_to_end;
        const CellResult result = summarise_cell(
            simulate_cell(cell, 1, [](std::uint64_t rate) { return queue_step(rate, 50'100); }));
        EXPECT_EQ(result.status, CellStatus::kOk);
        EXPECT_LE(result.range.held_per_s, limit);
        EXPECT_GT(result.range.failed_per_s, limit);
        EXPECT_LE(result.range.failed_per_s, limit * 21 / 20);
        EXPECT_EQ(result.limited_by, "latency");
    }
}

TEST(Sweep, NoStepExceedsTheMaxRate) {
    SweepCell cell = plan_of({})->cells.front();
    cell.scenario.rows[0].max_rate_per_s = 3'000;
    const CellResult result = summarise_cell(simulate_cell(cell, 1, [](std::uint64_t rate) {
        EXPECT_LE(rate, 3'000U);
        return queue_step(rate, 50'000);
    }));
    EXPECT_EQ(describe_cell(result), "3,000 records/s held (max-rate)");
}

TEST(Sweep, AMaxRateThatPassesOnlyOnceHasNotHeld) {
    SweepCell cell = plan_of({})->cells.front();
    cell.scenario.rows[0].max_rate_per_s = 4'000;
    int steps = 0;
    const CellResult result = summarise_cell(simulate_cell(cell, 1, [&](std::uint64_t rate) {
        return queue_step(rate, ++steps <= 3 ? 50'000 : 3'000);
    }));
    EXPECT_EQ(result.status, CellStatus::kInconclusive);
    EXPECT_EQ(result.limited_by, "noise");
    EXPECT_LE(result.range.held_per_s, 2'700U);
}

TEST(Sweep, ASaturatedClientMakesTheCellInconclusive) {
    const SweepPlan plan = *plan_of({});
    const CellResult result =
        summarise_cell(simulate_cell(plan.cells[0], 1, [](std::uint64_t rate) {
            PhaseReport report = queue_step(rate, 10'000);
            const std::uint64_t cpu_ns = std::min<std::uint64_t>(rate / 10, 1'000) * kMs;
            report.write.clients = {{.name = "harness",
                                     .elapsed_ns = 1'000 * kMs,
                                     .cpu_ns = cpu_ns,
                                     .threads = {{.name = "producer", .cpu_ns = cpu_ns}}}};
            return report;
        }));
    EXPECT_EQ(result.status, CellStatus::kInconclusive);
    EXPECT_EQ(result.limited_by, "client");
    EXPECT_NE(render_sweep_text({plan, {result}}).find(">="), std::string::npos);
}

TEST(Sweep, AnErrorIsRepeatedButAnUnreachableLimitIsAResult) {
    RunResult run = simulate_cell(plan_of({})->cells.front(), 1,
                                  [](std::uint64_t rate) { return queue_step(rate, 0.5); });
    std::string& error = run.rows[0].systems[0].repetitions[0].error;
    error = "no rate was sustained with p99 within 20.0 ms, after 20 steps";
    EXPECT_EQ(describe_cell(summarise_cell(run)), "no rate held, 1 failed (latency)");
    EXPECT_TRUE(summarise_cell(run).is_finished());
    error = "the broker exited";
    EXPECT_EQ(describe_cell(summarise_cell(run)), "error: the broker exited");
    EXPECT_FALSE(summarise_cell(run).is_finished());
}

TEST(Sweep, NamesSelectTheWorkloadTheClientOrTheBrokers) {
    EXPECT_EQ(scenario_key_of("record-bytes"), "row.*.workload.payload_bytes");
    EXPECT_EQ(scenario_key_of("linger.ms"), "system.*.settings.client.linger.ms");
    EXPECT_EQ(scenario_key_of("acks"), "system.*.settings.client.acks");
    EXPECT_EQ(scenario_key_of("broker.num.io.threads"), "system.*.settings.broker.num.io.threads");
    EXPECT_EQ(scenario_key_of("brokers"), "system.*.settings.nodes");
}

TEST(Sweep, EveryCellIsCheckedInAdvance) {
    const std::string ten = "=101,102,103,104,105,106,107,108,109,110";
    for (const auto& [vary, expected] :
         std::vector<std::pair<std::vector<std::string>, const char*>>{
             {{"writers=1,0"}, "cannot run writers=0"},
             {{"payload_bytes=1024,1KiB"}, "the same measurement"},
             {{"writers=1,"}, "a value is empty"},
             {{"writers"}, "must be NAME=VALUE"},
             {{"writers=1", "writers=2"}, "given twice"},
             {{"rate=1,2"}, "searches for the rate"},
             {{"sasl.password=first-secret,second-secret"}, "a secret cannot vary"},
             {{"writers" + ten, "batch" + ten, "topics" + ten}, "limit of 500 cells"}}) {
        EXPECT_NE(problem_of(vary).find(expected), std::string::npos) << problem_of(vary);
    }
}

TEST(Sweep, TheExpectedTimeFollowsTheFinishedCells) {
    const SweepPlan plan = *plan_of({"writers=1,2,3"});
    std::vector<CellResult> results(3);
    results[0] = {.status = CellStatus::kOk, .took_s = 700};
    EXPECT_NEAR(static_cast<double>(expected_seconds(plan, results, 0)), 1'400, 1);
}

TEST(Sweep, ValuesStayTextInEveryFormat) {
    Sweep sweep{*plan_of({"writers=1,2"}), std::vector<CellResult>(2)};
    sweep.plan.cells[0].values = {"=<b>|"};
    sweep.plan.cells[1].values = {"-1"};
    EXPECT_EQ(render_sweep_page(sweep).find("=<b>"), std::string::npos);
    EXPECT_EQ(render_sweep_markdown(sweep).find("<b>|"), std::string::npos);
    const std::string csv = render_sweep_csv(sweep);
    EXPECT_TRUE(csv.starts_with("writers,system,"));
    EXPECT_NE(csv.find("\n'=<b>|,model,"), std::string::npos);
    EXPECT_NE(csv.find("\n-1,model,"), std::string::npos);
}

}  // namespace
}  // namespace walrus::harness
