// The drivers with real servers.  Skipped, loudly, where they are not installed.
#include <gtest/gtest.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <filesystem>
#include <future>
#include <string>
#include <vector>

#include "compare/kafka/kafka_driver.h"
#include "harness/driver/file_descriptor.h"
#include "harness/driver/nodes.h"
#include "harness/driver/process_tree.h"
#include "harness/driver/scratch_directory.h"
#include "harness/driver/test_records.h"
#include "harness/metrics/paced_clock.h"

namespace walrus::compare {
namespace {

using harness::Durability;
using harness::Settings;
using namespace harness::test_records;

constexpr std::uint64_t kPatienceNs = 120'000'000'000;

KafkaParts machine_parts() {
    return find_kafka_parts("/usr/local/bin:/usr/bin:/bin");
}

class RealServerTest : public ::testing::TestWithParam<const char*> {
protected:
    void SetUp() override {
        driver_ = GetParam() == std::string("kafka") ? make_kafka_driver(machine_parts())
                                                     : make_walrusd_driver(machine_parts());
        const auto capabilities = driver_->capabilities(settings_);
        if (!capabilities) {
            GTEST_SKIP() << "SKIPPED, nothing was tested: " << capabilities.error().message;
        }
    }

    std::unique_ptr<harness::System> open(Durability durability, const Settings& more = {}) {
        Settings settings = settings_;
        for (const auto& [name, value] : more) settings[name] = value;
        auto system = driver_->open(
            {.directory = directory_.path(), .durability = durability, .settings = settings});
        EXPECT_TRUE(system) << system.error().message;
        return system ? std::move(*system) : nullptr;
    }

    const Settings settings_ = {{"warm_up", "0s"}, {"start_timeout", "120s"}};
    std::unique_ptr<harness::Driver> driver_;
    harness::ScratchDirectory directory_;
};

INSTANTIATE_TEST_SUITE_P(Servers, RealServerTest, ::testing::Values("kafka", "walrusd"),
                         [](const auto& test) { return std::string(test.param); });

TEST_P(RealServerTest, WhatItAcknowledgedIsThereAfterKillMinusNineAndARestart) {
    for (const Durability durability : {Durability::kProcess, Durability::kDisk}) {
        const harness::ScratchDirectory fresh;
        const auto open_in = [&] {
            return driver_->open(
                {.directory = fresh.path(), .durability = durability, .settings = settings_});
        };
        {
            const auto system = open_in();
            ASSERT_TRUE(system) << system.error().message;
            const Status created = (*system)->create_topics(1);
            ASSERT_TRUE(created) << created.error().message;
            append(**system, {"one", "two"});
            append(**system, {"three"});
            const Settings config = (*system)->effective_config();
            EXPECT_EQ(config.at("topic.flush.messages") == "1", durability == Durability::kDisk);
            EXPECT_EQ(config.at("producer.enable.idempotence"), "true");
        }  // No stop(): the server is killed.
        const auto system = open_in();
        ASSERT_TRUE(system) << system.error().message;
        EXPECT_EQ(read_all(**system), (Texts{"one", "two", "three"}));
        const Status stopped = (*system)->stop();
        EXPECT_TRUE(stopped) << stopped.error().message;
    }
}

TEST_P(RealServerTest, AnotherProcessOpensARunningServerAndLeavesItRunning) {
    const auto owner = open(Durability::kProcess);
    ASSERT_NE(owner, nullptr);
    const Settings attachment = owner->attachment();
    {
        const auto guest = open(Durability::kDisk, attachment);
        ASSERT_NE(guest, nullptr);
        ASSERT_TRUE(guest->create_topics(1));
        append(*guest, {"kept"});
        EXPECT_EQ(guest->processes(), owner->processes());
        EXPECT_TRUE(guest->stop());
    }
    EXPECT_EQ(read_all(*open(Durability::kDisk, attachment)), Texts{"kept"});
}

TEST_P(RealServerTest, DeletesOnlyTheTopicsThatItCreated) {
    const auto owner = open(Durability::kProcess);
    ASSERT_NE(owner, nullptr);
    ASSERT_TRUE(owner->create_topics(1));
    append(*owner, {"old"});
    Settings settings = settings_;
    settings.merge(owner->attachment());
    const auto open_guest = [&](const std::string& directory) {
        std::filesystem::create_directories(directory);
        return driver_->open(
            {.directory = directory, .durability = Durability::kProcess, .settings = settings});
    };
    const harness::ScratchDirectory next;
    const auto guest = open_guest(next.path());
    ASSERT_TRUE(guest) << guest.error().message;
    ASSERT_TRUE((*guest)->create_topics(2));
    ASSERT_TRUE((*guest)->delete_topics());

    // A directory of the same name gives the same topic names, which this guest must not adopt.
    const auto namesake =
        open_guest(next.path() / std::filesystem::path(directory_.path()).filename());
    ASSERT_TRUE(namesake) << namesake.error().message;
    const Status created = (*namesake)->create_topics(1);
    ASSERT_FALSE(created);
    EXPECT_EQ(created.error().code, Errc::kAlreadyExists);
    ASSERT_TRUE((*namesake)->delete_topics());
    EXPECT_EQ(read_all(*owner), Texts{"old"});
}

TEST_P(RealServerTest, AServerDiesWithTheProcessThatOwnsIt) {
    const std::string pid_file = directory_.path() + "/pid";
    const pid_t owner = ::fork();
    if (owner == 0) {
        const auto system = open(Durability::kProcess);
        if (system == nullptr) ::_exit(1);
        const Status told =
            harness::write_whole_file(pid_file, std::to_string(system->processes().front()));
        while (told) ::pause();
        ::_exit(1);
    }
    harness::PacedClock& clock = harness::machine_clock();
    pid_t pid = 0;
    clock.poll_until(2 * kPatienceNs, 1'000'000, [&] {
        pid = std::atoi(harness::read_whole_file(pid_file).value_or("").c_str());
        return pid > 0;
    });
    ::kill(owner, SIGKILL);
    ::waitpid(owner, nullptr, 0);
    ASSERT_GT(pid, 0);
    EXPECT_TRUE(clock.poll_until(kPatienceNs, 1'000'000, [&] { return harness::has_ended(pid); }));
}

// --- clusters ---

using RealClusterTest = RealServerTest;

INSTANTIATE_TEST_SUITE_P(Servers, RealClusterTest, ::testing::Values("kafka", "walrusd"),
                         [](const auto& test) { return std::string(test.param); });

TEST_P(RealClusterTest, WhatItAcknowledgedIsThereByWayOfEveryNodeWhenItsLeaderWasKilled) {
    const auto system = open(Durability::kQuorumDisk, {{"nodes", "3"}});
    ASSERT_NE(system, nullptr);
    const Status created = system->create_topics(1);
    ASSERT_TRUE(created) << created.error().message;
    harness::Nodes* nodes = system->nodes();
    ASSERT_EQ(nodes->count(), 3u);
    append(*system, {"one", "two"});
    const auto leader = nodes->find(harness::Role::kLeader);
    const auto followers = nodes->find(harness::Role::kFollower);
    ASSERT_TRUE(leader && followers);
    ASSERT_EQ(leader->size(), 1u);
    EXPECT_EQ(followers->size(), 2u);
    ::kill(nodes->facts(leader->front()).pid, SIGKILL);
    append(*system, {"three"});
    const auto next = nodes->find(harness::Role::kLeader);
    ASSERT_TRUE(next) << next.error().message;
    EXPECT_NE(next->front(), leader->front());
    ASSERT_TRUE(nodes->start(leader->front()));
    const Status ready = nodes->wait_ready(leader->front(), kPatienceNs / 1'000'000);
    ASSERT_TRUE(ready) << ready.error().message;
    for (std::uint32_t node = 0; node < nodes->count(); ++node) {
        auto reader = nodes->reader(node, 0);
        ASSERT_TRUE(reader) << reader.error().message;
        EXPECT_EQ(read_all(**reader), (Texts{"one", "two", "three"}));
    }
}

TEST_P(RealClusterTest, WhoLostItsDiskComesBackAsAnotherMemberWithAllCopies) {
    if (GetParam() == std::string("kafka")) GTEST_SKIP() << "members of a Kafka cluster are fixed";
    const auto system = open(Durability::kQuorumDisk, {{"nodes", "3"}});
    ASSERT_NE(system, nullptr);
    const Status created = system->create_topics(1);
    ASSERT_TRUE(created) << created.error().message;
    harness::Nodes* nodes = system->nodes();
    harness::Membership* members = nodes->membership();
    ASSERT_NE(members, nullptr);
    append(*system, {"one"});
    const auto followers = nodes->find(harness::Role::kFollower);
    ASSERT_TRUE(followers) << followers.error().message;
    const std::uint32_t gone = followers->front();
    const harness::NodeFacts before = nodes->facts(gone);
    ::kill(before.pid, SIGKILL);
    const auto removed = members->remove(gone);
    ASSERT_TRUE(removed) << removed.error().message;
    append(*system, {"two"});
    const auto joined = members->join(gone);
    ASSERT_TRUE(joined) << joined.error().message;
    EXPECT_NE(joined->find("joins as node 4"), std::string::npos) << *joined;
    const auto whole = members->await_whole(gone, kPatienceNs / 1'000'000);
    ASSERT_TRUE(whole) << whole.error().message;
    EXPECT_EQ(nodes->facts(gone).address, before.address);
    auto reader = nodes->reader(gone, 0);
    ASSERT_TRUE(reader) << reader.error().message;
    EXPECT_EQ(read_all(**reader), (Texts{"one", "two"}));
    const auto found = nodes->compare_copies();
    ASSERT_TRUE(found) << found.error().message;
    EXPECT_GE(found->compared, 2u);  // Of each segment, the new member's copy too.
    EXPECT_TRUE(found->differences.empty());
}

TEST_P(RealServerTest, OnlyTheSettingsOfABrokersProcessCanChange) {
    EXPECT_TRUE(driver_->check_changes(settings_, {{"broker.x", "1"}}));
    const char* const program = GetParam() == std::string("kafka") ? "libs" : "binary";
    EXPECT_FALSE(driver_->check_changes(settings_, {{program, "/nowhere"}}));
    const Status rejected = driver_->check_changes(settings_, {{"replication", "1"}});
    ASSERT_FALSE(rejected);
    EXPECT_TRUE(rejected.error().message.starts_with("the setting replication cannot change"));
}

TEST_P(RealServerTest, AChangeThatAdmitsAnonymousClientsInvalidatesASecuredRun) {
    const auto system = open(Durability::kProcess, {{"security", "mtls"}});
    ASSERT_NE(system, nullptr);
    ASSERT_TRUE(system->create_topics(1));
    EXPECT_TRUE(system->check_client());
    harness::Nodes& nodes = *system->nodes();
    ASSERT_TRUE(nodes.change_settings(0, GetParam() == std::string("kafka")
                                             ? Settings{{"broker.ssl.client.auth", "requested"}}
                                             : Settings{{"broker.client_tls_auth", "asked"}}));
    ASSERT_TRUE(nodes.start(0));
    ASSERT_TRUE(nodes.wait_ready(0, kPatienceNs / 1'000'000));
    const Status checked = system->check_client();
    ASSERT_FALSE(checked);
    EXPECT_NE(checked.error().message.find("served a TLS client"), std::string::npos);
}

TEST_P(RealClusterTest, WaitsSurviveARestartOfTheBrokerThatTheyAskAndChangedSettingsStay) {
    if (GetParam() == std::string("kafka")) GTEST_SKIP() << "Kafka has no admin API";
    constexpr std::uint64_t kTimeoutMs = kPatienceNs / 1'000'000;
    const auto system =
        open(Durability::kQuorumDisk, {{"nodes", "4"}, {"broker.default_partitions", "5"}});
    ASSERT_NE(system, nullptr);
    ASSERT_TRUE(system->create_topics(1));
    harness::Nodes& nodes = *system->nodes();
    const auto has_change = [&](std::uint32_t node) {
        const std::string path = "/proc/" + std::to_string(nodes.facts(node).pid) + "/cmdline";
        return harness::read_whole_file(path).value_or("").find("--default-partitions=7") !=
               std::string::npos;
    };
    ASSERT_TRUE(nodes.change_settings(0, {{"broker.default-partitions", "7"}}));
    EXPECT_FALSE(has_change(0));
    ::kill(nodes.facts(0).pid, SIGKILL);
    auto may_stop = std::async(std::launch::async,
                               [&] { return nodes.broker_admin()->await_may_stop(0, kTimeoutMs); });
    auto removed = std::async(std::launch::async, [&] { return nodes.membership()->remove(3); });
    for (int start = 0; start < 2; ++start) {
        ASSERT_TRUE(nodes.start(0));
        ASSERT_TRUE(nodes.wait_ready(0, kTimeoutMs));
        EXPECT_TRUE(has_change(0));
    }
    EXPECT_FALSE(has_change(1));
    const Status allowed = may_stop.get();
    EXPECT_TRUE(allowed) << allowed.error().message;
    const auto removal = removed.get();
    EXPECT_TRUE(removal) << removal.error().message;
}

// --- error paths ---

TEST_P(RealServerTest, ADeadServerIsNamedInTheErrorOfWhatItWasAskedFor) {
    const auto system = open(Durability::kProcess);
    ASSERT_NE(system, nullptr);
    ASSERT_EQ(system->processes().size(), 1u);
    ::kill(system->processes().front(), SIGKILL);
    const Status created = system->create_topics(1);
    ASSERT_FALSE(created);
    EXPECT_NE(created.error().message.find("was killed by signal 9"), std::string::npos)
        << created.error().message;
}

}  // namespace
}  // namespace walrus::compare
