#include "harness/scenario/fault_toml.h"

#include <gmock/gmock.h>

#include "harness/scenario/gray_fault_toml.h"
#include "harness/scenario/without_faults.h"

namespace walrus::harness {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

std::string three_nodes_with(const std::string& more) {
    return "name = 'x'\nnetwork = 'proxy'\n[[system]]\nname = 's'\ndriver = 'd'\n"
           "settings = { nodes = 3 }\n" +
           more;
}

// Returns the problem that the parser or the check against the system finds in a fault.
std::string fault_problem(const std::string& keys) {
    const auto scenario = parse_resilience(three_nodes_with("[[fault]]\n" + keys), "x.toml");
    if (!scenario) return scenario.error().message;
    Status checked = check_fault_against(scenario->faults[0], scenario->systems[0]);
    if (checked) checked = check_gray_faults_against(*scenario, scenario->systems[0]);
    return checked ? "" : checked.error().message;
}

TEST(FaultToml, TargetsOffsetsAndPatternsAreRead) {
    const auto scenario = parse_resilience(
        three_nodes_with("[[fault]]\nkind = 'clock-jump'\ntarget = ['n3', 'n1']\noffset = '-1.5s'\n"
                         "[[fault]]\nkind = 'delay-connection'\ntarget = 'n2'\nmatch = '?\? 1a'\n"),
        "x.toml");
    ASSERT_TRUE(scenario) << scenario.error().message;
    EXPECT_THAT(scenario->faults[0].nodes, ElementsAre("n3", "n1"));
    EXPECT_EQ(scenario->faults[0].clock_offset_ns, -1'500'000'000);
    EXPECT_THAT(scenario->faults[1].nodes, ElementsAre("n2"));
    EXPECT_THAT(scenario->faults[1].match, ElementsAre(std::nullopt, std::uint8_t{0x1a}));
}

TEST(FaultToml, MistakesAreFoundBeforeTheRun) {
    EXPECT_THAT(fault_problem("kind = 'kill'\ntarget = 'n4'"), HasSubstr("the nodes are n1 to n3"));
    EXPECT_THAT(fault_problem("kind = 'kill'\ntarget = ['n1', 'n1']"), HasSubstr("twice"));
    EXPECT_THAT(fault_problem("kind = 'kill'\ntarget = []"), HasSubstr("at least one"));
    EXPECT_THAT(fault_problem("kind = 'partition-halves'\ntarget = ['n1', 'n2', 'n3']"),
                HasSubstr("all nodes on one side"));
    EXPECT_THAT(fault_problem("kind = 'clock-skew'"), HasSubstr("must be a duration"));
    EXPECT_THAT(fault_problem("kind = 'delay-connection'\nmatch = '1g'"), HasSubstr("hexadecimal"));
    EXPECT_THAT(fault_problem("kind = 'command'\ninject = 'a'"), HasSubstr("heal"));
    EXPECT_THAT(fault_problem("kind = 'command'\ninject = 'a {pid}'\nheal = 'b'"),
                HasSubstr("unknown placeholder {pid}"));
    EXPECT_EQ(fault_problem("kind = 'command'\ntarget = 'n1'\ninject = 'a {pid}'\nheal = 'b'"), "");
}

TEST(FaultToml, ASystemHasItsOwnDurabilityClassAndAnomalies) {
    const auto scenario = parse_resilience(
        three_nodes_with("durability = 'process'\nexpect = ['lost-write']\n"
                         "[[system]]\nname = 't'\ndriver = 'd'\n[check]\nallow = ['duplicate']\n"),
        "x.toml");
    ASSERT_TRUE(scenario) << scenario.error().message;
    EXPECT_EQ(durability_of(*scenario, scenario->systems[0]), Durability::kProcess);
    EXPECT_EQ(durability_of(*scenario, scenario->systems[1]), Durability::kDisk);
    EXPECT_THAT(check_of(scenario->check, "s").expect, ElementsAre("lost-write"));
    EXPECT_THAT(check_of(scenario->check, "t").expect, ElementsAre());
    EXPECT_THAT(check_of(scenario->check, "t").allow, ElementsAre("duplicate"));
}

TEST(FaultToml, AScenarioWithoutFaultsKeepsTheLoadAndExpectsNothing) {
    ProofTask task{.scenario = {},
                   .text = three_nodes_with("durability = 'process'\nexpect = ['lost-write']\n"
                                            "allow = ['unseen']\n[[fault]]\nkind = 'kill'\n"),
                   .overrides = {"load.rate_per_s=7"}};
    task.scenario = *parse_resilience(task.text, "x.toml", task.overrides);
    const auto base =
        parse_resilience(*scenario_without_faults(task, task.scenario.systems[0]), "y.toml");
    ASSERT_TRUE(base) << base.error().message;
    EXPECT_TRUE(base->faults.empty());
    EXPECT_EQ(base->load.rate_per_s, 7U);
    EXPECT_EQ(base->load.durability, Durability::kProcess);
    EXPECT_EQ(base->systems[0].settings, task.scenario.systems[0].settings);
    EXPECT_THAT(check_of(base->check, "s").expect, ElementsAre());
    EXPECT_THAT(check_of(base->check, "s").allow, ElementsAre());
}

TEST(FaultToml, GrayFailuresThatCannotWorkAreRejected) {
    EXPECT_THAT(fault_problem("kind = 'throttle-disk'"), HasSubstr("needs delay, iops or"));
    EXPECT_THAT(fault_problem("kind = 'hung-disk'\ndisk = 2"), HasSubstr("set disks = 2"));
    EXPECT_THAT(fault_problem("kind = 'throttle-link'"), HasSubstr("must be a size"));
    EXPECT_THAT(fault_problem("kind = 'close-port'"), HasSubstr("needs network = \"namespaces\""));
    const std::string replicated = "\n[load]\ndurability = 'quorum-disk'";
    EXPECT_THAT(fault_problem("kind = 'corrupt'\ntarget = 'all'" + replicated),
                HasSubstr("every replica"));
    EXPECT_THAT(fault_problem("kind = 'destroy'\ntarget = 'follower'" + replicated),
                HasSubstr("no majority"));
    EXPECT_EQ(fault_problem("kind = 'destroy'\ntarget = 'follower'\nmost = 1" + replicated), "");
}

TEST(FaultToml, ARunningClusterTakesOnlyFaultsThatNeedNoBroker) {
    const SystemSpec system{.name = "s", .driver = "kafka", .settings = {{"address", "b:9092"}}};
    EXPECT_THAT(check_fault_against({.kind = FaultKind::kPause}, system).error().message,
                HasSubstr("cannot inject the pause"));
    EXPECT_TRUE(check_fault_against({.kind = FaultKind::kLoadBurst}, system));
}

TEST(FaultToml, DuringMustNameOneOtherStep) {
    const std::string named = "kind = 'kill'\nname = 'a'\n";
    EXPECT_EQ(fault_problem("kind = 'kill'\nduring = 'a'\n[[fault]]\n" + named), "");
    EXPECT_THAT(fault_problem(named + "during = 'b'"), HasSubstr("no fault is called \"b\""));
    EXPECT_THAT(fault_problem(named + "during = 'a'"), HasSubstr("cycle"));
    EXPECT_THAT(fault_problem(named + "[[fault]]\n" + named), HasSubstr("already called"));
}

}  // namespace
}  // namespace walrus::harness
