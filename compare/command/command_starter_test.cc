#include <gtest/gtest.h>

#include "compare/command/command_driver.h"
#include "harness/driver/file_descriptor.h"
#include "harness/driver/nodes.h"
#include "harness/driver/scratch_directory.h"

namespace walrus::compare {
namespace {

TEST(CommandStarter, AChangeAppliesToOneNodeFromItsNextStartAndKeepsItsPortAndOtherFiles) {
    const harness::ScratchDirectory directory;
    const auto driver = make_command_driver("/usr/bin:/bin", nullptr);
    const auto system = driver->open(
        {.directory = directory.path(),
         .settings = {{"nodes", "2"},
                      {"start", "python3 node.py {host} {port.client}"},
                      {"config.node.py",
                       "import os, signal, socket, sys\n"
                       "print(os.environ['COLOR'], open('own').read(), flush=True)\n"
                       "listener = socket.create_server((sys.argv[1], int(sys.argv[2])))\n"
                       "signal.pause()\n"},
                      {"config.own", "first"},
                      {"env.COLOR", "red"},
                      {"client", "true"},
                      {"durability.disk", ""}}});
    ASSERT_TRUE(system) << system.error().message;
    harness::Nodes& nodes = *(*system)->nodes();
    const auto restart = [&](std::uint32_t node) {
        ASSERT_TRUE(nodes.start(node));
        ASSERT_TRUE(nodes.wait_ready(node, 120'000));
    };
    const std::string address = nodes.facts(1).address;
    ASSERT_TRUE(harness::write_whole_file(directory.path() + "/n2/own", "rewritten"));
    ASSERT_TRUE(nodes.change_settings(1, {{"env.COLOR", "blue"}}));
    restart(0);
    restart(1);
    ASSERT_TRUE(nodes.change_settings(1, {{"config.own", "second"}}));
    restart(1);
    EXPECT_EQ(nodes.facts(1).address, address);
    EXPECT_EQ(*harness::read_whole_file(nodes.facts(0).log), "red first\nred first\n");
    EXPECT_EQ(*harness::read_whole_file(nodes.facts(1).log),
              "red first\nblue rewritten\nblue second\n");
}

TEST(CommandStarter, OnlyTheSettingsOfANodesProcessCanChange) {
    const auto driver = make_command_driver("/usr/bin:/bin", nullptr);
    const harness::Settings settings = {
        {"start", "true {port.client}"}, {"client", "true"}, {"durability.disk", ""}};
    EXPECT_TRUE(driver->check_changes(settings, {{"start", "false {port.client}"}}));
    EXPECT_FALSE(driver->check_changes(settings, {{"start", "no-such-program {port.client}"}}));
    const Status rejected = driver->check_changes(settings, {{"nodes", "2"}});
    ASSERT_FALSE(rejected);
    EXPECT_TRUE(rejected.error().message.starts_with("the setting nodes cannot change"));
}

}  // namespace
}  // namespace walrus::compare
