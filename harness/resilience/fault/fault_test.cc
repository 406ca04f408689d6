// Faults against real processes, which this test starts.
#include "harness/resilience/fault/fault.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <filesystem>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/scratch_directory.h"
#include "harness/resilience/fault/process_control.h"
#include "harness/resilience/fault/test_nodes.h"
#include "harness/workload/payload.h"

namespace walrus::harness {
namespace {

using ::testing::HasSubstr;

enum class Life { kWaits, kExitsOnTerm, kExitsAtOnce };

// One node, a process.
class ProcessNode final : public ForkedNodes {
public:
    ProcessNode(Life life, const std::string& data)
        : ForkedNodes({data}), life_(life), ready_(data + "/../ready") {
        EXPECT_TRUE(start(0));
    }

    Status start(std::uint32_t node) override {
        end(node);
        ++starts;
        std::filesystem::remove(ready_);
        return fork_node(node, [this] {
            if (life_ == Life::kExitsAtOnce) ::_exit(3);
            if (life_ == Life::kExitsOnTerm) ::signal(SIGTERM, [](int) { ::_exit(5); });
            ::close(::open(ready_.c_str(), O_WRONLY | O_CREAT, 0600));
        });
    }
    Status wait_ready(std::uint32_t, std::uint64_t) override {
        while (!std::filesystem::exists(ready_)) continue;
        return {};
    }

    int starts = 0;

private:
    const Life life_;
    const std::string ready_;
};

class FaultTest : public ::testing::Test {
protected:
    void SetUp() override { std::filesystem::create_directories(data()); }
    std::string data() const { return directory_.path() + "/data"; }
    // Injects, checks that it was seen as `witness`, heals.
    void inject_and_heal(FaultKind kind, ProcessNode& node, const std::string& witness) {
        ASSERT_TRUE(node.wait_ready(0, 0));
        const auto fault = make_fault({.kind = kind}, {.nodes = node, .random = random_}, 0);
        const auto seen = fault->inject();
        ASSERT_TRUE(seen) << seen.error().message;
        EXPECT_THAT(*seen, HasSubstr(witness));
        const auto healed = fault->heal();
        ASSERT_TRUE(healed) << healed.error().message;
        ASSERT_TRUE(fault->await_healed());
        EXPECT_NE(process_state(node.facts(0).pid), 'Z');
    }

    ScratchDirectory directory_;
    SeededRandom random_{1};
};

TEST_F(FaultTest, KillIsWitnessedByTheSignalThatEndedIt) {
    ProcessNode node(Life::kWaits, data());
    inject_and_heal(FaultKind::kKill, node, "was ended by signal 9");
    EXPECT_EQ(node.starts, 2);
}

TEST_F(FaultTest, TermIsWitnessedByTheWayTheProcessEnds) {
    ProcessNode node(Life::kExitsOnTerm, data());
    inject_and_heal(FaultKind::kTerm, node, "ended with exit code 5");
}

TEST_F(FaultTest, PauseIsWitnessedByTheStateOfEveryThread) {
    ProcessNode node(Life::kWaits, data());
    inject_and_heal(FaultKind::kPause, node, "is in state T");
    EXPECT_NE(process_state(node.facts(0).pid), 'T');
    EXPECT_EQ(node.starts, 1);
}

TEST_F(FaultTest, AStormKillsManyTimesAndLeavesOneProcess) {
    ProcessNode node(Life::kWaits, data());
    inject_and_heal(FaultKind::kRestartStorm, node, "killed 5 times");
    EXPECT_EQ(node.starts, 6);
}

TEST_F(FaultTest, AProcessThatHasEndedIsNotKilledAgain) {
    ProcessNode node(Life::kExitsAtOnce, data());
    while (process_state(node.facts(0).pid) != 'Z') continue;
    const auto fault =
        make_fault({.kind = FaultKind::kKill}, {.nodes = node, .random = random_}, 0);
    const auto seen = fault->inject();
    ASSERT_FALSE(seen);
    EXPECT_THAT(seen.error().message, HasSubstr("had already exited"));
    EXPECT_THAT(seen.error().message, HasSubstr("exit code 3"));
}

TEST_F(FaultTest, WipeRemovesWhatTheNodeKept) {
    ProcessNode node(Life::kWaits, data());
    ASSERT_TRUE(write_whole_file(data() + "/log", "records"));
    inject_and_heal(FaultKind::kWipe, node, "deleted 1 files with 7 B");
    EXPECT_TRUE(std::filesystem::is_empty(data()));
}

TEST_F(FaultTest, ABitFlipHitsEveryCopyOfTheRecordAndNoOther) {
    PayloadStream payload({.seed = 1, .run_id = 9, .writer = 2, .bytes = 100, .batch = 3});
    const auto records = payload.next(3, 0);
    std::string text = "head";
    for (const Bytes record : records) text += as_text(record);
    ASSERT_TRUE(write_whole_file(data() + "/log", text));
    ASSERT_TRUE(write_whole_file(data() + "/ring", "x" + std::string(as_text(records[1]))));
    const auto seen = flip_bit_of_record(data(), {.run_id = 9, .writer = 2, .sequence = 1});
    ASSERT_TRUE(seen) << seen.error().message;
    EXPECT_THAT(*seen, HasSubstr("log:147"));
    EXPECT_THAT(*seen, HasSubstr("ring:44"));
    const std::string after = read_whole_file(data() + "/log").value_or("");
    ASSERT_EQ(after.size(), text.size());
    RecordIdentity identity;
    EXPECT_EQ(inspect_payload(as_bytes(after).subspan(4, 100), identity), PayloadState::kIntact);
    EXPECT_EQ(inspect_payload(as_bytes(after).subspan(104, 100), identity),
              PayloadState::kDamagedBody);
    EXPECT_EQ(inspect_payload(as_bytes(after).subspan(204, 100), identity), PayloadState::kIntact);
}

TEST_F(FaultTest, TheNearestStoredRecordIsFoundAlsoWhereTwoReadsMeet) {
    PayloadStream payload({.seed = 1, .run_id = 9, .writer = 2, .bytes = 100, .batch = 3});
    std::string records;
    for (const Bytes record : payload.next(3, 0)) records += as_text(record);
    for (const std::size_t before_boundary : {200U, 201U, 220U, 243U}) {
        const std::string padding((std::size_t{1} << 20) - before_boundary, ' ');
        ASSERT_TRUE(write_whole_file(data() + "/log", padding + records));
        EXPECT_EQ(nearest_stored_record(data(), {.run_id = 9, .writer = 2, .sequence = 7}).sequence,
                  2U);
        EXPECT_EQ(nearest_stored_record(data(), {.run_id = 9, .writer = 2, .sequence = 1}).sequence,
                  1U);
    }
}

TEST_F(FaultTest, ARecordThatIsNowhereCannotBeDamaged) {
    ASSERT_TRUE(write_whole_file(data() + "/log", "nothing of ours"));
    const auto seen = flip_bit_of_record(data(), {.run_id = 9, .writer = 2, .sequence = 1});
    ASSERT_FALSE(seen);
    EXPECT_EQ(seen.error().code, Errc::kNotFound);
}

TEST_F(FaultTest, ABallastTakesAllSpaceOfASmallDiskAndGivesItBack) {
    const pid_t child = ::fork();  // The mount is the child's own.
    if (child == 0) {
        if (!mount_private_disk(data(), 4 << 20)) ::_exit(99);
        auto ballast = Ballast::fill(data());
        if (!ballast) ::_exit(2);
        const auto file = open_file(data() + "/more", O_WRONLY | O_CREAT);
        const std::vector<std::byte> piece(8192);
        const bool full =
            file && write_all_at(file->get(), piece, 0, "more").error().code == Errc::kNoSpace;
        if (!full) ::_exit(3);
        if (!ballast->release()) ::_exit(4);
        ::_exit(write_all_at(file->get(), piece, 0, "more") ? 0 : 5);
    }
    int status = 0;
    ::waitpid(child, &status, 0);
    if (WEXITSTATUS(status) == 99) GTEST_SKIP() << "file systems cannot be mounted here";
    EXPECT_EQ(WEXITSTATUS(status), 0);
    EXPECT_TRUE(std::filesystem::is_empty(data()));  // Nothing of it was ever seen outside.
}

using NetworkFault = FaultTest;

TEST_F(NetworkFault, CutsAndMendsAndSaysWhatWasSeen) {
    std::string warning;
    const auto network = make_network(NetworkKind::kProxy, 1, warning);
    ASSERT_TRUE(network) << network.error().message;
    ProcessNode node(Life::kWaits, data());
    const FaultTools tools{.nodes = node, .random = random_, .network = network->get()};
    const auto fault = make_fault({.kind = FaultKind::kCutClients}, tools, 0);
    const auto seen = fault->inject();
    ASSERT_TRUE(seen) << seen.error().message;
    EXPECT_THAT(*seen, HasSubstr("no probe passes n1->clients, clients->n1"));
    const auto again = make_fault({.kind = FaultKind::kCutClients}, tools, 0);
    EXPECT_THAT(again->inject().error().message, HasSubstr("cut already"));
    const auto healed = fault->heal();
    ASSERT_TRUE(healed) << healed.error().message;
    EXPECT_THAT(*healed, HasSubstr("all probes pass again"));
    EXPECT_TRUE(fault->await_healed());
    EXPECT_EQ(node.starts, 1);
}

TEST_F(NetworkFault, WithoutANetworkIsNotWitnessed) {
    ProcessNode node(Life::kWaits, data());
    const auto fault =
        make_fault({.kind = FaultKind::kIsolate}, {.nodes = node, .random = random_}, 0);
    EXPECT_THAT(fault->inject().error().message, HasSubstr("set network"));
    EXPECT_FALSE(fault->heal());
}

}  // namespace
}  // namespace walrus::harness
