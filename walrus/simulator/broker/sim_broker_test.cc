// Random faults against clusters of real brokers.  README.md describes the environment variables.
#include <gtest/gtest.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <ctime>
#include <set>
#include <vector>

#include "walrus/base/clock.h"
#include "walrus/base/coverage_mark.h"
#include "walrus/node/admin/admin_server.h"
#include "walrus/protocol/kafka/api.h"
#include "walrus/simulator/broker/broker_simulation.h"
#include "walrus/simulator/sim_shrink.h"
#include "walrus/testing/seed.h"

namespace walrus::broker_sim {
namespace {

using testing::test_number;
using testing::test_switch;

// The command that replays the seed that is running.
std::string replay_command;

struct sigaction previous_abort_action;
struct sigaction previous_fault_action;

void restore_signal_actions() {
    sigaction(SIGABRT, &previous_abort_action, nullptr);
    sigaction(SIGSEGV, &previous_fault_action, nullptr);
}

// A failed WALRUS_ASSERT or an invalid access ends the process, so the test cannot report its seed
// in the usual way.  Both signals are raised again when this returns.
void print_replay_command(int) {
    std::fflush(stdout);
    std::fprintf(stderr, "replay: %s\n", replay_command.c_str());
    restore_signal_actions();
}

std::string invariant_of(const std::string& violation) {
    return violation.substr(0, violation.find(':'));
}

// Returns the smallest set of faults with which the run violates the same invariant.
std::string necessary_faults(SimulationOptions options, const SimulationResult& failed) {
    options.traces = false;
    return testing::join(testing::shrink_faults(failed.planned_faults, [&](const auto& only) {
        options.only_faults = only;
        const auto violation = simulate(options).violation;
        return violation && invariant_of(*violation) == invariant_of(*failed.violation);
    }));
}

class SimBroker : public ::testing::Test {
protected:
    SimBroker() {
        struct sigaction action = {};
        action.sa_handler = print_replay_command;
        sigaction(SIGABRT, &action, &previous_abort_action);
        sigaction(SIGSEGV, &action, &previous_fault_action);
    }
    ~SimBroker() override { restore_signal_actions(); }

    SimulationResult replayable_run(const SimulationOptions& options) {
        replay_command = fmt::format(
            "{}WALRUS_SIM_SEEDS=1 WALRUS_SEED={} WALRUS_LOOPS={} '{}' --gtest_filter='*EveryFault'",
            test_switch("WALRUS_SIM_OBJECT_STORE") ? "WALRUS_SIM_OBJECT_STORE=1 "
            : test_switch("WALRUS_SIM_QUEUE")      ? "WALRUS_SIM_QUEUE=1 "
                                                   : "",
            options.seed, options.loops, program_invocation_name);
        return simulate(options);
    }

    // Returns false, after reporting how to replay the seed, if the run violates an invariant.
    bool run_seed(std::uint64_t seed) {
        const std::uint64_t loops = test_number("WALRUS_LOOPS", 0);
        SimulationOptions options = options_for_seed(seed);
        if (test_switch("WALRUS_SIM_SPACE") && !options.workloads.contains(WorkloadKind::kSpace))
            return true;
        if (loops != 0) options.loops = static_cast<std::uint32_t>(loops);
        if (test_switch("WALRUS_SIM_OBJECT_STORE")) {
            using enum WorkloadKind;
            constexpr std::array kWriters = {kTransactions, kCompaction, kTransactions, kPurges};
            std::erase_if(options.workloads, [](auto kind) { return kind != kClusterOperator; });
            options.workloads.insert({kTopicOperator, kWriters.at(seed % kWriters.size())});
            add_object_store(options);
        } else if (test_switch("WALRUS_SIM_QUEUE")) {
            options.gray_failure.reset();
            options.has_object_store = false;
            options.first_cluster_version = 0;
            options.workloads = {WorkloadKind::kQueue};
        }
        options.only_faults = testing::test_numbers("WALRUS_SIM_FAULTS");
        options.traces = test_switch("WALRUS_SIM_TRACE");
        const SimulationResult result = replayable_run(options);
        for (const std::uint32_t fault : options.only_faults.value_or(std::vector<std::uint32_t>()))
            if (!result.violation && fault >= result.planned_faults)
                ADD_FAILURE() << "WALRUS_SIM_FAULTS: seed " << seed << " has no fault " << fault;
        ++seeds_;
        simulated_ms_ += result.simulated_ms;
        for (const auto& [event, count] : result.counts) counts_[event] += count;
        if (!result.violation) return true;
        const bool continues = test_switch("WALRUS_SIM_KEEP_GOING");
        const bool shrinks =
            !options.only_faults && !options.traces && !options.gray_failure && !continues;
        ADD_FAILURE() << fmt::format(
            "seed {} ({}): {}\nreplay: {}{}", seed, describe(options), *result.violation,
            replay_command,
            shrinks ? "\n  fewest faults: WALRUS_SIM_FAULTS=" + necessary_faults(options, result)
                    : "");
        return continues;
    }

    std::uint64_t cpu_s() const {
        return static_cast<std::uint64_t>((std::clock() - began_cpu_) / CLOCKS_PER_SEC);
    }
    std::uint64_t elapsed_s() const {
        return (system_clock().monotonic_ns() - began_ns_) / testing::kSecondNs;
    }

    void print_progress(std::uint64_t first) const {
        if (seeds_ == 0) return;
        const double cpu_ms = 1e3 * static_cast<double>(std::clock() - began_cpu_) / CLOCKS_PER_SEC;
        fmt::print("{} seeds from {} in {} s: {:.0f} ms of CPU time and {} simulated s per seed\n",
                   seeds_, first, elapsed_s(), cpu_ms / static_cast<double>(seeds_),
                   simulated_ms_ / seeds_ / 1'000);
        std::fflush(stdout);
    }

    static void print_unreached_marks() {
        for (const auto& [name, count] : coverage_marks())
            if (count == 0) fmt::print("never reached: {}\n", name);
    }

    std::uint64_t seeds() const { return seeds_; }
    EventCounts& counts() { return counts_; }

private:
    const std::uint64_t began_ns_ = system_clock().monotonic_ns();
    const std::clock_t began_cpu_ = std::clock();
    std::uint64_t seeds_ = 0;
    std::uint64_t simulated_ms_ = 0;
    EventCounts counts_;
};

TEST_F(SimBroker, BrokersKeepTheirInvariantsUnderEveryFault) {
    const std::uint64_t first = test_number("WALRUS_SEED", 1);
    const std::uint64_t max_seeds = test_number("WALRUS_SIM_SEEDS", 300);
    // scripts/check.sh sets WALRUS_SIM_SECONDS for the longer simulations of Raft and of segments,
    // so the variable extends this test only together with a number of seeds.
    const std::uint64_t max_s =
        test_switch("WALRUS_SIM_SEEDS")
            ? test_number("WALRUS_SIM_SECONDS", UINT64_MAX)
            : std::min<std::uint64_t>(test_number("WALRUS_SIM_SECONDS", 12), 12);
    for (std::uint64_t count = 1;
         run_seed(first + count - 1) && count < max_seeds && cpu_s() < max_s; ++count)
        if (count % 500 == 0) print_progress(first);
    EXPECT_GT(seeds(), 0U) << "WALRUS_SIM_SPACE has skipped every seed";
    print_progress(first);
    for (const auto& [event, count] : counts()) fmt::print("{:>10} {}\n", count, event);
    print_unreached_marks();
}

// Either the operations of a route that the seeds must draw, or the reason why they draw none.
struct AdminRoute {
    std::vector<std::string_view> drawn;
    std::string_view omission = {};
};

const std::map<std::string, AdminRoute> kAdminRoutes = {
    {"/v1/nodes/*/*", {{"drain", "undrain", "remove", "scrub"}}},
    {"/v1/topics/*/*",
     {{"transfer", "deleted topics restored"}, "unclean-seal and advance-cursor give up records"}},
    {"/v1/controller/transfer", {{"transfer"}}},
    {"/v1/cluster/version/hold", {{"version-hold"}}},
    {"/v1/cluster/version/release", {{"version-release"}}},
    {"/v1/repair", {{"repair"}}},
    {"/v1/object-store/check", {{"object-store-check"}}},
    {"/v1/object-store/checkpoint", {{"object-store-checkpoint"}}},
    {"/v1/object-store/release-earlier", {{"object-store-release-earlier"}}},
    {"/v1/object-store/reinitialize", {{}, "no fault empties the bucket"}},
    {"/v1/object-store/take-back", {{}, "only one cluster runs at a time"}},
    {"/v1/checkpoints/*/verify", {{"checkpoint-verify"}}},
    {"/v1/access", {{}, "it edits the same metadata entry in the same way as CreateAcls"}},
};

TEST(SimOperator, EveryAdminRouteThatChangesStateIsDrawnOrHasAReason) {
    const std::vector<std::string> routes = node::AdminServer::changing_routes();
    for (const std::string& route : routes) {
        ASSERT_TRUE(kAdminRoutes.contains(route)) << route;
        EXPECT_FALSE(kAdminRoutes.at(route).drawn.empty() &&
                     kAdminRoutes.at(route).omission.empty())
            << route;
    }
    EXPECT_EQ(routes.size(), kAdminRoutes.size());
}

// They include a successful request of every Kafka API.
std::set<std::string_view> required_events() {
    std::set<std::string_view> events = {"reads from followers",
                                         "limited links",
                                         "disk stalls",
                                         "epochs bumped by EndTxn",
                                         "transactions committed",
                                         "transactions aborted",
                                         "zombies fenced",
                                         "transactional offsets read",
                                         "aborted records found hidden",
                                         "a retried batch is recognized",
                                         "classic assignments",
                                         "KIP-848 assignments",
                                         "offset commits acknowledged",
                                         "stale commits rejected",
                                         "superseded records found removed",
                                         "tombstones found removed",
                                         "offsets expired",
                                         "producer ids expired",
                                         "transactional ids expired",
                                         "queue records confirmed",
                                         "dead letters",
                                         "audited records found",
                                         "audited records found deleted",
                                         "incremental fetches",
                                         "text records taken",
                                         "pipelined batches compared",
                                         "writes rejected by a full disk",
                                         "admin pages",
                                         "reported replicas read",
                                         "reported ends compared",
                                         "ends reported as unknown",
                                         "reported lags compared",
                                         "reported configs compared",
                                         "stops refused",
                                         "disks replaced after may-stop",
                                         "brokers added",
                                         "brokers lost",
                                         "brokers decommissioned",
                                         "clusters recovered",
                                         "clusters restored",
                                         "checkpoints restored",
                                         "partial checkpoints restored",
                                         "group offsets compared with a log start",
                                         "topics restored under a new name",
                                         "restored topics found in checkpoints",
                                         "tiering turned off",
                                         "tiering turned on",
                                         "buckets found free of deleted records",
                                         "partitions with remote history",
                                         "conversions of older data",
                                         "rollbacks accepted",
                                         "rollbacks rejected",
                                         "frames checked for an older release"};
    for (const protocol::kafka::Api& api : protocol::kafka::kApis) events.insert(api.name);
    for (const auto& [path, route] : kAdminRoutes)
        events.insert(route.drawn.begin(), route.drawn.end());
    return events;
}

// A run in which nothing happens proves nothing.  The seeds here depend neither on the environment
// nor on the speed of the machine, and the test ends as soon as every event has occurred.
TEST_F(SimBroker, TheSeedsProduceEveryRequiredEvent) {
    constexpr std::uint64_t kLastSeed = 300;
    // The seeds that have produced the rare events run first, which only saves time.
    std::vector<std::uint64_t> seeds = {20, 26, 44, 46, 55, 92, 137};
    for (std::uint64_t seed = 1; seed <= kLastSeed; ++seed)
        if (std::ranges::count(seeds, seed) == 0) seeds.push_back(seed);
    std::set<std::string_view> missing = required_events();
    for (const std::uint64_t seed : seeds) {
        if (missing.empty()) break;
        const SimulationResult result = replayable_run(options_for_seed(seed));
        ASSERT_EQ(result.violation.value_or(""), "") << "replay: " << replay_command;
        for (const auto& [event, count] : result.counts)
            if (missing.erase(event) > 0) fmt::print("first at seed {}: {}\n", seed, event);
        for (const auto& [name, count] : coverage_marks())
            if (count > 0 && missing.erase(name) > 0)
                fmt::print("first at seed {}: {}\n", seed, name);
    }
    for (const std::string_view event : missing)
        ADD_FAILURE() << "no seed up to " << kLastSeed << " has the event: " << event;
}

TEST_F(SimBroker, AShareGroupWithoutFaultsRedeliversNothingAcrossSegmentRolls) {
    const std::uint64_t seed = testing::test_seed();
    SimulationResult result =
        simulate({.seed = seed, .workloads = {WorkloadKind::kQueue}, .mean_fault_interval_ms = 0});
    EXPECT_EQ(result.violation.value_or(""), "") << "seed " << seed;
    EXPECT_GT(result.counts["queue records confirmed"], 200U) << "seed " << seed;
    EXPECT_EQ(result.counts["queue records redelivered after a fault"], 0U) << "seed " << seed;
}

TEST_F(SimBroker, TheSameSeedIsTheSameRun) {
    const std::uint64_t first = testing::test_seed();
    std::uint64_t previous = 0;
    for (std::uint64_t i = 0; i < test_number("WALRUS_SIM_SEEDS", 8); ++i) {
        const SimulationOptions options = options_for_seed(first + i);
        const std::uint64_t fingerprint = replayable_run(options).fingerprint;
        EXPECT_EQ(simulate(options).fingerprint, fingerprint) << "seed " << options.seed;
        EXPECT_NE(std::exchange(previous, fingerprint), fingerprint);
    }
}

TEST_F(SimBroker, ARecoveryRepeatsItsTrace) {
    const SimulationOptions options = [] {
        SimulationOptions made{.seed = testing::test_seed(),
                               .workloads = {WorkloadKind::kCompaction}};
        made.ends_in_disaster = made.traces = true;
        return made;
    }();
    const auto trace = [&] {
        ::testing::internal::CaptureStdout();
        simulate(options);
        const std::string text = ::testing::internal::GetCapturedStdout();
        return text.substr(text.find("operator: recover"));
    };
    const std::string first = trace();
    EXPECT_EQ(trace(), first);
}

// Runs until the first failure, or for WALRUS_SIM_SEEDS seeds.
TEST_F(SimBroker, Soak) {
    if (!test_switch("WALRUS_SIM_SOAK")) GTEST_SKIP() << "scripts/soak.sh runs this test";
    const std::uint64_t first = testing::test_seed();
    const std::uint64_t max_seeds = test_number("WALRUS_SIM_SEEDS", UINT64_MAX);
    std::uint64_t print_at_s = 30;
    for (std::uint64_t seed = first; run_seed(seed) && seeds() < max_seeds; ++seed) {
        if (elapsed_s() < print_at_s) continue;
        print_progress(first);
        print_at_s += 30;
    }
    print_progress(first);
    print_unreached_marks();
}

}  // namespace
}  // namespace walrus::broker_sim
