#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "harness/driver/secrets.h"
#include "harness/scenario/expectation.h"
#include "harness/scenario/scale.h"
#include "harness/scenario/scenario.h"
#include "harness/scenario/toml_text.h"

namespace walrus::harness {
namespace {

Result<Scenario> stream_scenario(const std::string& workload, const std::string& row = "",
                                 const std::string& settings = "") {
    return parse_scenario("name = 'n'\n[[system]]\nname = 's'\ndriver = 'kafka'\nsettings = {" +
                              settings +
                              "}\n[[row]]\nname = 'r'\ndurability = 'process'\nsystems = ['s']\n" +
                              row + "\nworkload = {" + workload + "}\n",
                          "s.toml");
}

std::string stream_problems(const std::string& workload, const std::string& row = "") {
    const auto scenario = stream_scenario(workload, row);
    return scenario ? "" : scenario.error().message;
}

TEST(StreamToml, AKafkaKeyMakesAKafkaWorkloadWithItsOwnDefaults) {
    const Row row = stream_scenario("groups = 2, rate_per_s = 10")->rows.front();
    EXPECT_EQ(row.workload.stream.partitions, 1u);
    EXPECT_EQ(row.measure, Measure::kTail);
    EXPECT_EQ(row.workload.load, Load::kOpen);
    EXPECT_GT(row.workload.outstanding, 1u);
    EXPECT_EQ(stream_scenario("partitions = 4")->rows.front().workload.load, Load::kWindow);
    EXPECT_FALSE(stream_scenario("writers = 2")->rows.front().workload.stream.enabled());
}

TEST(StreamToml, RejectsWhatAKafkaWorkloadCannotRun) {
    using testing::HasSubstr;
    EXPECT_THAT(stream_problems("partitions = 2, batch = 5"), HasSubstr("linger_ms"));
    EXPECT_THAT(stream_problems("consumers = 2"), HasSubstr("need groups"));
    EXPECT_THAT(stream_problems("topic = 'a', topics = 2"), HasSubstr("one existing topic"));
    EXPECT_THAT(stream_problems("payload_file = 'none'"), HasSubstr("there is no file none"));
    EXPECT_THAT(stream_problems("keys = 1", "expect = ['lag<5']"), HasSubstr("with consumers"));
    EXPECT_THAT(stream_problems("keys = 1", "ending = 'keep'\nsettings = { tls = true }"),
                HasSubstr("must be set on the [[system]]"));
}

TEST(StreamToml, NestedSettingsAreJoinedWithDotsAndTheirSecretsAreMasked) {
    const Scenario scenario = *stream_scenario(
        "keys = 1", "", "client.sasl.password = 'x', topic = { 'segment.ms' = 5 }");
    EXPECT_EQ(scenario.systems[0].settings,
              (Settings{{"client.sasl.password", "x"}, {"topic.segment.ms", "5"}}));
    EXPECT_EQ(without_secrets(scenario).systems[0].settings.at("client.sasl.password"), "[hidden]");
    EXPECT_EQ(mask_secret_argument("-Xsasl.password=a=b"), "-Xsasl.password=[hidden]");
    EXPECT_EQ(mask_secret_argument("s={ a = 1, 'ssl.key.password' = 'x' }"),
              "s={ a = 1, 'ssl.key.password' = '[hidden]");
    EXPECT_EQ(mask_secret_argument("linger.ms=5"), "linger.ms=5");
}

TEST(StreamToml, GeneratedTextKeepsEveryCharacter) {
    const SystemSpec system{
        .name = "a\"\\\n[x]", .driver = "kafka", .settings = {{"a.b\"", "\t#"}}};
    const auto scenario =
        parse_scenario("name = 'n'" + system_toml(system) +
                           "[[row]]\nname = 'r'\ndurability = 'disk'\nsystems = [" +
                           toml_string(system.name) + "]",
                       "s.toml");
    ASSERT_TRUE(scenario) << scenario.error().message;
    EXPECT_EQ(scenario->systems[0].name, system.name);
    EXPECT_EQ(scenario->systems[0].settings, system.settings);
}

TEST(Expectations, HaveUnitsAndADirection) {
    EXPECT_TRUE(parse_expectation("p99<20ms")->is_met_by(19e6));
    EXPECT_FALSE(parse_expectation("p99 < 20ms")->is_met_by(20e6));
    EXPECT_TRUE(parse_expectation("rate>=1.5k")->is_met_by(1'500));
    EXPECT_FALSE(parse_expectation("throughput>50MB/s")->is_met_by(49e6));
    for (const char* text : {"", "p99", "p99<", "p99<20", "p98<1s", "rate>nan", "throughput>5"}) {
        EXPECT_FALSE(parse_expectation(text)) << text;
    }
}

TEST(Scale, TheAdvisedFactorIsTheSmallestThatFits) {
    const MachineCapacity capacity{.clients = 80, .partitions = 1'000, .disk_bytes = 1ULL << 40};
    Scenario scenario = *stream_scenario(
        "topics = 1000, clients_per_topic = true, producers = 4, groups = 1, consumers = 4, "
        "rate_per_s = 9100");
    EXPECT_THAT(check_capacity(scenario, capacity).error().message,
                testing::AllOf(testing::HasSubstr("8,000 clients"), testing::EndsWith("down 91")));
    scale_down(scenario, 91);
    EXPECT_TRUE(check_capacity(scenario, capacity));
    EXPECT_EQ(scenario.title, "n (scaled down 91 times)");
    EXPECT_EQ(scenario.rows[0].workload.topics, 10u);
    EXPECT_EQ(scenario.rows[0].workload.writers, 4u);
    EXPECT_EQ(scenario.rows[0].workload.rate_per_s, 100u);
}

TEST(Scale, OnlyLocalBrokersAreLimitedByThisMachinesDisk) {
    const MachineCapacity capacity{.clients = 80, .partitions = 1'000, .disk_bytes = 1'000};
    EXPECT_FALSE(check_capacity(*stream_scenario("keys = 1, rate_per_s = 9"), capacity));
    EXPECT_TRUE(check_capacity(*stream_scenario("keys = 1, rate_per_s = 9", "", "address = 'a:1'"),
                               capacity));
}

}  // namespace
}  // namespace walrus::harness
