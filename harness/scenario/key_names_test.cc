#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "harness/scenario/resilience.h"
#include "harness/scenario/scenario.h"

namespace walrus::harness {
namespace {

std::string on_three_brokers(const std::string& tables) {
    return "name = 'n'\nsystem = [{ name = 's', driver = 'walrusd', settings.nodes = 3 }]\n" +
           tables;
}

std::string fault_file_error(const std::string& tables) {
    const auto scenario = parse_resilience(on_three_brokers(tables), "x.toml", {});
    return scenario ? "" : scenario.error().message;
}

TEST(KeyNames, OneLoadTableFitsBenchmarksAndFaultScenarios) {
    for (const std::string table :
         {"[workload]\nproducers = 4\nrate = '1.1k/s'\npayload-bytes = '200-1KiB'\ngroups = 2\n"
          "compressible = '50%'\nwarm_up = '2s'\nduration = '1min'\n",
          "[load]\nwriters = 4\nrate_per_s = 1100\npayload_bytes = '200B'\nreaders = 2\n"
          "payload_bytes_max = '1KiB'\ncompressible_percent = 50\nwarmup = '2s'\nduration = "
          "'1m'\n"}) {
        const auto faults = parse_resilience(on_three_brokers(table), "x.toml", {});
        const auto benchmark =
            parse_scenario(on_three_brokers(table + "[[row]]\nname = 'r'"), "x.toml");
        ASSERT_TRUE(faults) << faults.error().message;
        ASSERT_TRUE(benchmark) << benchmark.error().message;
        const Row& row = benchmark->rows.at(0);
        for (const Workload* load : {&row.workload, static_cast<const Workload*>(&faults->load)}) {
            EXPECT_EQ(load->writers, 4u);
            EXPECT_EQ(load->readers, 2u);
            EXPECT_EQ(load->rate_per_s, 1100u);
            EXPECT_EQ(load->payload_bytes, 200u);
            EXPECT_EQ(load->payload_bytes_max, 1024u);
            EXPECT_EQ(load->stream.compressible_percent, 50u);
        }
        EXPECT_EQ(faults->phases.warm_up_ns, row.workload.warmup_ns);
        EXPECT_EQ(faults->phases.fault_ns, row.workload.duration_ns);
        EXPECT_EQ(row.systems.size(), 1u);
        EXPECT_EQ(row.durability, Durability::kQuorumDisk);
        EXPECT_EQ(durability_of(*faults, faults->systems[0]), Durability::kQuorumDisk);
    }
}

TEST(KeyNames, AnOverrideReplacesAKeyOfAnotherSpelling) {
    const auto scenario = parse_resilience(on_three_brokers("[workload]\nproducers = 4"), "x.toml",
                                           {"load.writers=7", "load.durability=disk"});
    ASSERT_TRUE(scenario) << scenario.error().message;
    EXPECT_EQ(scenario->load.writers, 7u);
    EXPECT_EQ(durability_of(*scenario, scenario->systems[0]), Durability::kDisk);
}

TEST(KeyNames, ProducersSelectAKafkaWorkloadOnlyForKafkaSystems) {
    const std::string text = on_three_brokers(
        "[[row]]\nname = 'r'\nexpect = 'p99<2ms'\nload = { producers = 2, rate = 'auto' }");
    EXPECT_TRUE(parse_scenario(text, "x.toml")->rows.at(0).workload.stream.enabled());
    const Row row = parse_scenario(text, "x.toml", {"system.0.driver=file"})->rows.at(0);
    EXPECT_FALSE(row.workload.stream.enabled());
    EXPECT_EQ(row.measure, Measure::kMaxRate);
    EXPECT_EQ(row.p99_ns, 2'000'000u);
}

TEST(KeyNames, AFaultScenarioExpectsLimitsBesideAnomalies) {
    using enum AvailabilityMeasure;
    const auto scenario = parse_resilience(
        on_three_brokers("[check]\nexpect = ['duplicate', 'p99<2ms', 'max<3ms', 'elections<2']"),
        "x.toml", {});
    ASSERT_TRUE(scenario) << scenario.error().message;
    EXPECT_THAT(scenario->check.expect, ::testing::ElementsAre("duplicate"));
    const AvailabilityLimits& limits = *scenario->check.availability;
    EXPECT_EQ(limits.late_after_ns, 2'000'000u);
    EXPECT_EQ(limits.limits.at(kLateShare), 1u);
    EXPECT_EQ(limits.limits.at(kWait), 3'000'000u);
    EXPECT_EQ(limits.limits.at(kElections), 1u);
}

TEST(KeyNames, AmbiguousValuesAreRejected) {
    for (const auto& [tables, message] :
         {std::pair{"[load]\n[workload]", "set only one"},
          {"[load]\nwriters = 1\nproducers = 2", "set only one"},
          {"[load]\nrate = '1.5'", "x.toml:4: [load] rate: must be a whole number"},
          {"[load]\nrate = 1k", "needs quotes, as in \"1k\""},
          {"[load]\npayload_bytes = '900-100'", "is not a range"},
          {"[check]\nexpect = 'p99>1s'", "needs < or <="},
          {"[check]\nexpect = ['p99<1s', 'p50<1s']", "is the second limit"}}) {
        EXPECT_THAT(fault_file_error(tables), ::testing::HasSubstr(message));
    }
}

}  // namespace
}  // namespace walrus::harness
