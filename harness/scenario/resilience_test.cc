#include "harness/scenario/resilience.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/file_driver.h"
#include "harness/driver/scratch_directory.h"
#include "harness/scenario/resilience_secrets.h"

namespace walrus::harness {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;

constexpr const char* kSmallProof = R"(name = "small"
kind = "resilience"
[[system]]
name = "a"
driver = "file"
[load]
durability = "process"
topics = 2
rate_per_s = 100
[phases]
steady = "1s"
[[fault]]
kind = "kill"
target = "leader"
at = "1s"
every = "2s"
times = 3
duration = "250ms"
[[fault]]
kind = "pause"
target = "all"
at = "2s"
most = 2
in_turn = true
[check]
allow = ["lost-write"]
recovered_within = "5s"
)";

// As kSmallProof, of three nodes with a network of their own.
std::string of_network(const std::string& kind, const std::string& more = "",
                       const std::string& network = "auto") {
    return "network = \"" + network + "\"\n" +
           "name = \"cut\"\nkind = \"resilience\"\n"
           "[[system]]\nname = \"a\"\ndriver = \"file\"\nsettings = { nodes = 2 }\n"
           "[[fault]]\nkind = \"" +
           kind + "\"\n" + more;
}

std::string edited_proof(const std::string& from, const std::string& to) {
    std::string text = kSmallProof;
    return text.replace(text.find(from), from.size(), to);
}

std::string proof_problems_of(const std::string& text) {
    const auto scenario = parse_resilience(text, "x.toml");
    return scenario ? "none" : scenario.error().message;
}

TEST(Resilience, IsReadWithItsFaultsInOrderOfTime) {
    const auto scenario = parse_resilience(kSmallProof, "x.toml", {"load.topics=3"});
    ASSERT_TRUE(scenario) << scenario.error().message;
    EXPECT_EQ(scenario->load.topics, 3u);
    EXPECT_EQ(scenario->load.durability, Durability::kProcess);
    EXPECT_EQ(scenario->phases.steady_ns, 1'000'000'000u);
    EXPECT_EQ(scenario->check.recovered_within_ns, 5'000'000'000u);
    EXPECT_THAT(scenario->check.allow, ElementsAre("lost-write"));
    ASSERT_EQ(scenario->faults.size(), 2u);
    EXPECT_EQ(scenario->faults[0].duration_ns, 250'000'000u);
    EXPECT_EQ(scenario->faults[1].target, Role::kAll);
    EXPECT_EQ(scenario->faults[0].most, 0u);
    EXPECT_EQ(scenario->faults[1].most, 2u);
    EXPECT_TRUE(scenario->faults[1].in_turn);
    std::vector<std::string> order;
    for (const DueFault& due : due_faults(*scenario)) {
        order.push_back(std::to_string(due.at_ns / 1'000'000) + " " +
                        std::string(fault_name(due.plan->kind)));
    }
    EXPECT_THAT(order, ElementsAre("1000 kill", "2000 pause", "3000 kill", "5000 kill"));
}

TEST(Resilience, PatienceMultipliesTheTimeLimits) {
    const auto scenario = parse_resilience(kSmallProof, "x.toml", {"check.patience=3"});
    ASSERT_TRUE(scenario) << scenario.error().message;
    EXPECT_EQ(scenario->check.recovered_within_ns, 15'000'000'000u);
    EXPECT_EQ(scenario->check.first_ack_within_ns, 0u);  // None was asked for.
    EXPECT_EQ(scenario->check.timeout_multiplier, 3u);
}

TEST(Resilience, EveryProblemIsNamedWithItsLine) {
    EXPECT_THAT(proof_problems_of(edited_proof("\"kill\"", "\"kil\"")),
                HasSubstr("x.toml:13: [[fault]] kind: unknown value \"kil\" (did you mean "
                          "\"kill\"?)"));
    EXPECT_THAT(proof_problems_of(edited_proof("\"leader\"", "\"boss\"")),
                HasSubstr("target: unknown value"));
    EXPECT_THAT(proof_problems_of(edited_proof("every = \"2s\"\n", "")),
                HasSubstr("every: is required"));
    EXPECT_THAT(proof_problems_of(edited_proof("\"lost-write\"", "\"lost\"")),
                HasSubstr("no anomaly is called \"lost\""));
    EXPECT_THAT(proof_problems_of(edited_proof("steady = \"1s\"", "steady = \"0s\"")),
                HasSubstr("must be more than 0"));
    EXPECT_THAT(proof_problems_of(edited_proof("\"kill\"", "\"disk-full\"")),
                HasSubstr("for example disk ="));
    EXPECT_THAT(proof_problems_of(edited_proof("topics = 2", "topic = 2")),
                HasSubstr("did you mean"));
    EXPECT_THAT(proof_problems_of("name = \"x\""), HasSubstr("at least one [[system]]"));
}

TEST(Resilience, ReadsAKafkaWorkload) {
    const auto scenario = parse_resilience(
        kSmallProof, "x.toml",
        {"load.partitions=16", "load.keys=100", "load.key_distribution=zipf", "load.groups=2",
         "load.consumers=3", "load.rebalance_every=750ms", "load.compressible_percent=40"});
    ASSERT_TRUE(scenario) << scenario.error().message;
    const ResilienceLoad& load = scenario->load;
    EXPECT_EQ(load.partition_count(), 32u);
    EXPECT_EQ(load.stream.keys, 100u);
    EXPECT_EQ(load.stream.key_distribution, KeyDistribution::kZipf);
    EXPECT_EQ(load.readers, 2u);
    EXPECT_EQ(load.stream.rebalance_every_ns, 750'000'000u);
    EXPECT_EQ(load.stream.compressible_percent, 40u);
    EXPECT_FALSE(parse_resilience(kSmallProof, "x.toml")->load.needs_streams());
}

TEST(Resilience, RejectsAKafkaWorkloadThatCannotRun) {
    const auto problems = [](const std::string& keys) {
        return proof_problems_of(edited_proof("topics = 2", "topics = 2\n" + keys));
    };
    EXPECT_THAT(problems("partitions = 1001"), HasSubstr("exceed the limit of 2,000 partitions"));
    EXPECT_THAT(problems("groups = 1\nconsumers = 0"), HasSubstr("must be at least 1"));
    EXPECT_THAT(problems("groups = 20\nconsumers = 20"), HasSubstr("limit of 256 consumers"));
    EXPECT_THAT(problems("key_distribution = 'zipf'"), HasSubstr("needs keys"));
    EXPECT_THAT(problems("payload_file = 'a'\ncompressible_percent = 5"),
                HasSubstr("cannot be combined"));

    Registry registry;
    registry.add(make_file_driver());
    const auto scenario =
        parse_resilience(kSmallProof, "x.toml", {"load.groups=1", "load.payload_file=absent.txt"});
    ASSERT_TRUE(scenario) << scenario.error().message;
    const std::string message = check_against(*scenario, registry).error().message;
    EXPECT_THAT(message, HasSubstr("does not support partitions, keys or consumer groups"));
    EXPECT_THAT(message, HasSubstr("there is no file absent.txt"));
}

TEST(Resilience, MaskedTextAndOverridesAreTheSameScenarioWithoutItsSecrets) {
    EXPECT_EQ(mask_scenario_text(kSmallProof), kSmallProof);
    const std::string text = mask_scenario_text(
        edited_proof("[load]",
                     "[system.settings]\nnodes = 3\n'client.sasl.password' = 'hunter1'\n"
                     "client.ssl.key.password = 'hunter2'  # hunter2\n[load]"));
    EXPECT_THAT(text, Not(HasSubstr("hunter")));
    const auto from_file = parse_resilience(text, "x.toml");
    ASSERT_TRUE(from_file) << from_file.error().message;
    EXPECT_EQ(from_file->systems[0].settings.at("client.sasl.password"), "[hidden]");
    EXPECT_EQ(nodes_of(from_file->systems[0]), 3u);
    EXPECT_EQ(from_file->faults.size(), 2u);

    const std::vector<Override> overrides =
        mask_overrides({"system.0.settings={ 'client.sasl.password' = 'hunter3', nodes = 5 }",
                        "system.0.settings.client.ssl.key.password=hunter=4", "title=token=1"});
    for (const Override& change : overrides) EXPECT_THAT(change, Not(HasSubstr("hunter")));
    const auto changed = parse_resilience(text, "x.toml", overrides);
    ASSERT_TRUE(changed) << changed.error().message;
    EXPECT_EQ(nodes_of(changed->systems[0]), 5u);
    EXPECT_EQ(changed->title, "token=1");
}

TEST(Resilience, FaultsOfADiskNeedADiskThatHasThem) {
    EXPECT_FALSE(needs_fault_disk(*parse_resilience(kSmallProof, "x.toml")));
    const auto cut = parse_resilience(
        edited_proof("kind = \"kill\"", "kind = \"power-loss\"\ntorn = \"512\""), "x");
    ASSERT_TRUE(cut) << cut.error().message;
    EXPECT_TRUE(needs_fault_disk(*cut));
    EXPECT_EQ(cut->faults[0].torn_bytes, 512u);
    const auto slow = parse_resilience(
        edited_proof("kind = \"kill\"", "kind = \"slow-disk\"\ndelay = \"7ms\""), "x");
    ASSERT_TRUE(slow) << slow.error().message;
    EXPECT_EQ(slow->faults[0].delay_ns, 7'000'000u);

    EXPECT_THAT(
        proof_problems_of(edited_proof("kind = \"kill\"", "kind = \"kill\"\ntorn = \"512\"")),
        HasSubstr("torn"));
    EXPECT_THAT(
        proof_problems_of(edited_proof("kind = \"kill\"", "kind = \"power-loss\"\ntorn = \"100\"")),
        HasSubstr("torn: must be a sector size, 512 or 4096"));
}

TEST(Resilience, ExpectationsOfOneSystemNeedThatSystem) {
    const auto scenario = parse_resilience(
        edited_proof("allow = [\"lost-write\"]", "allow = [\"stale-read\"]\nexpect_of = \"a\""),
        "x");
    ASSERT_TRUE(scenario) << scenario.error().message;
    EXPECT_EQ(scenario->check.expect_of, "a");
    EXPECT_THAT(proof_problems_of(edited_proof("allow = [\"lost-write\"]", "expect_of = \"b\"")),
                HasSubstr("expect_of: no system is called \"b\""));
}

TEST(Resilience, AnEngineHasNoProcessToBreak) {
    Registry registry;
    registry.add(make_file_driver());
    const auto scenario = parse_resilience(kSmallProof, "x.toml");
    ASSERT_TRUE(scenario);
    EXPECT_THAT(check_against(*scenario, registry).error().message,
                HasSubstr("x.toml:3: system a: is an embedded engine"));
    std::string without = kSmallProof;
    without = without.substr(0, without.find("[[fault]]"));
    EXPECT_TRUE(check_against(*parse_resilience(without, "x.toml"), registry));
}

TEST(Resilience, ASuiteNamesFilesFromItsOwnPlace) {
    const ScratchDirectory directory;
    const std::string path = directory.path() + "/suite.toml";
    ASSERT_TRUE(write_whole_file(directory.path() + "/a.toml", kSmallProof));
    ASSERT_TRUE(write_whole_file(
        path, "kind = \"suite\"\nname = \"s\"\nscenarios = [\"a.toml\", \"../b.toml\"]\n"));
    EXPECT_EQ(document_kind(path).value_or(DocumentKind::kMeasure), DocumentKind::kSuite);
    EXPECT_EQ(document_kind(directory.path() + "/a.toml").value_or(DocumentKind::kMeasure),
              DocumentKind::kResilience);
    const auto suite = load_suite(path);
    ASSERT_FALSE(suite);
    EXPECT_THAT(suite.error().message, HasSubstr("b.toml does not exist"));
}

TEST(Resilience, AMemberThatGoesLeavesAMajority) {
    EXPECT_EQ(least_nodes(FaultKind::kRecycle), 3u);
    EXPECT_EQ(least_nodes(FaultKind::kWipedFirst), 3u);
    EXPECT_EQ(least_nodes(FaultKind::kRing), 3u);
    EXPECT_EQ(least_nodes(FaultKind::kWipe), 1u);
    const auto scenario = parse_resilience(edited_proof("\"kill\"", "\"recycle\""), "x.toml");
    ASSERT_TRUE(scenario) << scenario.error().message;
    EXPECT_EQ(scenario->faults[0].kind, FaultKind::kRecycle);
}

TEST(Resilience, ReadsFaultsOfTheNetwork) {
    const auto scenario = parse_resilience(of_network("one-way", "direction = \"out\""), "x.toml");
    ASSERT_TRUE(scenario) << scenario.error().message;
    EXPECT_EQ(scenario->network, NetworkKind::kAuto);
    EXPECT_EQ(nodes_of(scenario->systems[0]), 2u);
    EXPECT_TRUE(scenario->faults[0].outwards);
    const auto slow = parse_resilience(
        of_network("slow-network", "delay = \"50ms\"\nbytes_per_s = 100_000", "proxy"), "x.toml");
    ASSERT_TRUE(slow) << slow.error().message;
    EXPECT_EQ(slow->faults[0].delay_ns, 50'000'000u);
    EXPECT_EQ(slow->faults[0].bytes_per_s, 100'000u);
}

TEST(Resilience, SaysWhatAFaultOfTheNetworkNeeds) {
    EXPECT_THAT(proof_problems_of(of_network("isolate", "", "none")), HasSubstr("set network ="));
    EXPECT_THAT(proof_problems_of(of_network("isolate", "", "namespace")),
                HasSubstr("did you mean \"namespaces\""));
    EXPECT_THAT(proof_problems_of(of_network("isolate", "direction = \"out\"")),
                HasSubstr("direction"));
    EXPECT_THAT(proof_problems_of(of_network("one-way", "direction = \"up\"")), HasSubstr("up"));
    EXPECT_THAT(proof_problems_of(of_network("partition-halves", "target = \"all\"")),
                HasSubstr("must select one node"));
    EXPECT_THAT(proof_problems_of(of_network("slow-network", "delay = \"1ms\"")),
                HasSubstr("needs network = \"proxy\""));
    EXPECT_THAT(proof_problems_of(of_network("slow-network", "", "proxy")),
                HasSubstr("needs delay or bytes_per_s"));
    EXPECT_THAT(proof_problems_of(of_network("slow-network", "bytes_per_s = 1", "proxy")),
                HasSubstr("at least 1000"));
}

}  // namespace
}  // namespace walrus::harness
