// Faults of a disk, done to a shell that writes and syncs.
#include "harness/resilience/fault/disk_fault.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <string>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/scratch_directory.h"
#include "harness/metrics/paced_clock.h"
#include "harness/resilience/fault/process_control.h"
#include "harness/resilience/fault/test_nodes.h"

namespace walrus::harness {
namespace {

using ::testing::HasSubstr;

// Its first life makes "synced" and "unsynced"; then it writes and syncs "work", again and again.
constexpr const char* kScript =
    "cd \"$0\" || exit 1; "
    "if [ ! -e synced ]; then printf 1 > synced; sync synced .; printf 1 > unsynced; fi; "
    "while :; do printf x > work; sync work . || exit 3; done";

class ShellNode final : public ForkedNodes {
public:
    explicit ShellNode(const std::string& data) : ForkedNodes({data}) {}

    Status start(std::uint32_t node) override {
        return fork_node(node, [data = facts(node).data] {
            ::execl("/bin/sh", "sh", "-c", kScript, data.c_str(), nullptr);
            ::_exit(127);
        });
    }
    // It is when it works.
    Status wait_ready(std::uint32_t node, std::uint64_t timeout_ms) override {
        const auto works = [&] { return std::filesystem::exists(facts(node).data + "/work"); };
        if (machine_clock().poll_until(timeout_ms * 1'000'000, 1'000'000, works)) return {};
        return Error{Errc::kTimeout, "no work"};
    }
};

class DiskFaultTest : public ::testing::Test {
protected:
    void SetUp() override {
        auto disk = FaultDisk::mount(directory_.path());
        if (!disk && disk.error().code == Errc::kUnsupported)
            GTEST_SKIP() << "NO FAULT DISK HERE: " << disk.error().message;
        ASSERT_TRUE(disk) << disk.error().message;
        disk_ = std::move(*disk);
        ASSERT_TRUE(std::filesystem::create_directory(data()));
        node_ = std::make_unique<ShellNode>(data());
        ASSERT_TRUE(node_->start(0));
        ASSERT_TRUE(node_->wait_ready(0, 10'000));
    }
    // Before the disk under it.
    void TearDown() override { node_.reset(); }

    std::string data() const { return directory_.path() + "/data"; }
    std::unique_ptr<Fault> fault(FaultKind kind) {
        return make_fault({.kind = kind, .delay_ns = 1'000'000},
                          {.nodes = *node_, .random = random_, .disk = disk_.get()}, 0);
    }

    ScratchDirectory directory_;
    SeededRandom random_{1};
    std::unique_ptr<FaultDisk> disk_;
    std::unique_ptr<ShellNode> node_;
};

TEST_F(DiskFaultTest, APowerLossKillsTheNodeAndTakesWhatWasNotSynced) {
    // The shell's syncs of its directory have made the name durable, but nobody synced the content.
    const auto loss = fault(FaultKind::kPowerLoss);
    const auto seen = loss->inject();
    ASSERT_TRUE(seen) << seen.error().message;
    EXPECT_THAT(*seen, HasSubstr("was ended by signal 9"));
    EXPECT_THAT(*seen, HasSubstr("that were not synced"));
    EXPECT_EQ(read_whole_file(data() + "/synced").value_or(""), "1");
    EXPECT_EQ(read_whole_file(data() + "/unsynced").value_or(""), "");
    ASSERT_TRUE(loss->heal());
    const auto healed = loss->await_healed();
    EXPECT_TRUE(healed) << healed.error().message;
}

TEST_F(DiskFaultTest, APreparedPowerLossLeavesTheNodeRunningUntilItsSignalIsSent) {
    const auto loss = fault(FaultKind::kPowerLoss);
    ProcessSignal* signal = loss->prepare();
    ASSERT_NE(signal, nullptr);
    EXPECT_NE(process_state(node_->facts(0).pid), 'Z');
    signal->send();
    EXPECT_THAT(loss->inject().value_or(""), HasSubstr("was ended by signal 9"));
}

TEST_F(DiskFaultTest, APidFileAndFilesFromStartupDoNotCountAsRecords) {
    const std::string quiet = directory_.path() + "/quiet";
    const std::string records(20'000, 'r');
    ASSERT_TRUE(std::filesystem::create_directory(quiet));
    ASSERT_TRUE(write_whole_file(quiet + "/catalog", records));
    ASSERT_TRUE(disk_->set_node_directory(0, quiet));
    ASSERT_TRUE(write_whole_file(quiet + "/pid", "12345"));
    ASSERT_TRUE(write_whole_file(directory_.path() + "/log", records));
    const Status used = check_records_on_disk(*disk_, {}, 100);
    ASSERT_FALSE(used);
    EXPECT_THAT(used.error().message, HasSubstr("only 5 B was written"));
    ASSERT_TRUE(write_whole_file(quiet + "/log", records));
    EXPECT_TRUE(check_records_on_disk(*disk_, {}, 100));
}

TEST_F(DiskFaultTest, ASyncThatFailsIsWitnessedByWhichItWas) {
    const auto eio = fault(FaultKind::kEioOnSync);
    const auto seen = eio->inject();
    ASSERT_TRUE(seen) << seen.error().message;
    EXPECT_THAT(*seen, HasSubstr("sync of data"));
    EXPECT_THAT(*seen, HasSubstr("failed with EIO"));
    const auto healed = eio->heal();
    ASSERT_TRUE(healed) << healed.error().message;
    EXPECT_THAT(*healed, HasSubstr("started as pid"));
    EXPECT_TRUE(eio->await_healed());
}

TEST_F(DiskFaultTest, ASlowDiskIsWitnessedByAnOperationThatWasSlow) {
    const auto slow = fault(FaultKind::kSlowDisk);
    const auto seen = slow->inject();
    ASSERT_TRUE(seen) << seen.error().message;
    EXPECT_THAT(*seen, HasSubstr("took 1.00 ms longer"));
    const auto healed = slow->heal();
    ASSERT_TRUE(healed) << healed.error().message;
    EXPECT_THAT(*healed, HasSubstr("operations were slow"));
    EXPECT_TRUE(slow->await_healed());
}

TEST_F(DiskFaultTest, WithoutAFaultDiskNothingIsDone) {
    const auto loss =
        make_fault({.kind = FaultKind::kPowerLoss}, {.nodes = *node_, .random = random_}, 0);
    const auto seen = loss->inject();
    ASSERT_FALSE(seen);
    EXPECT_EQ(seen.error().code, Errc::kUnsupported);
    EXPECT_NE(process_state(node_->facts(0).pid), 'Z');
}

}  // namespace
}  // namespace walrus::harness
