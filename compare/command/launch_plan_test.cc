#include "compare/command/launch_plan.h"

#include <gtest/gtest.h>

namespace walrus::compare {
namespace {

using Words = std::vector<std::string>;

// Plans two nodes.  Ports count up from 100, and a proxy in front of each node adds 1000.
Result<LaunchPlan> plan_with(harness::Settings settings) {
    settings.insert({{"nodes", "2"},
                     {"start", "server {port.client}"},
                     {"client", "client {addresses}"},
                     {"durability.disk", "--sync 'at once'"}});
    const auto options = parse_command_options(settings);
    if (!options) return options.error();
    const harness::NodePlace place{.door = [](std::uint16_t port) -> Result<std::uint16_t> {
        return static_cast<std::uint16_t>(port + 1000);
    }};
    std::uint16_t next = 100;
    return make_launch_plan(*options,
                            {.directory = "/a b;c", .settings = {}, .places = {place, place}},
                            [&] { return next++; });
}

std::string problem_with(const harness::Settings& settings) {
    const auto plan = plan_with(settings);
    return plan ? "" : plan.error().message;
}

TEST(LaunchPlan, ANodeListensOnItsOwnPortsAndReachesItsPeersThroughTheirProxies) {
    const auto plan =
        plan_with({{"start",
                    "server {name} {data} {port.client} {advertised.client} {port.peer} "
                    "{peers:x://{host}:{port.peer}} {durability}"}});
    ASSERT_TRUE(plan) << plan.error().message;
    EXPECT_EQ(plan->nodes[0].arguments, (Words{"server", "n1", "/a b;c/n1/data", "100", "1100",
                                               "102", "x://127.0.0.1:1103", "--sync", "at once"}));
    EXPECT_EQ(plan->client, (Words{"client", "127.0.0.1:1100,127.0.0.1:1101"}));
    EXPECT_EQ(plan->node_clients[1], (Words{"client", "127.0.0.1:1101"}));
}

TEST(LaunchPlan, OneNodeCanHaveItsOwnCommandAndFilesHavePlaceholders) {
    const auto plan = plan_with({{"start_of.n2", "replica {n1:{port.client}}"},
                                 {"config.a.conf", "store { id: {id}, all: [{all:{name}}] }"},
                                 {"env.HOME", "{dir}"}});
    ASSERT_TRUE(plan) << plan.error().message;
    EXPECT_EQ(plan->nodes[1].arguments, (Words{"replica", "1100"}));
    EXPECT_EQ(plan->nodes[1].config_files.at("a.conf"), "store { id: 2, all: [n1,n2] }");
    EXPECT_EQ(plan->nodes[1].environment, Words{"HOME=/a b;c/n2"});
}

TEST(LaunchPlan, AMistakeIsReportedWithItsSetting) {
    const std::vector<std::pair<harness::Settings, std::string>> cases = {
        {{{"start", "server {port.client} {dta}"}}, "setting start: unknown placeholder {dta}"},
        {{{"start", "server 6379"}}, "no node is told to listen on {port.client}"},
        {{{"start", "server {port.client} > log"}}, "setting start: the command has the shell"},
        {{{"client", "client {host}"}}, "setting client: unknown placeholder {host}"},
        {{{"client", "client {all:{port.clinet}}"}}, "setting client: no node listens"},
        {{{"start_of.n3", "server"}}, "setting start_of.n3: there is no such node"},
        {{{"config.../x", ""}}, "setting config.../x: must be a file name"},
        {{{"durability.dsk", ""}}, "setting durability.dsk: unknown durability class"},
    };
    for (const auto& [settings, expected] : cases) {
        EXPECT_EQ(problem_with(settings).substr(0, expected.size()), expected);
    }
}

}  // namespace
}  // namespace walrus::compare
