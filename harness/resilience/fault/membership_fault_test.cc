// Nodes that come back as other members: three real processes, and a record of who was asked what.
#include "harness/resilience/fault/membership_fault.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <functional>
#include <future>
#include <string>
#include <vector>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/scratch_directory.h"
#include "harness/metrics/paced_clock.h"
#include "harness/resilience/fault/process_control.h"
#include "harness/resilience/fault/test_nodes.h"

namespace walrus::harness {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// A node is ready when its process runs and it has data, or what it needs to get some: the others.
class ThreeNodes final : public ForkedNodes, private Membership {
public:
    explicit ThreeNodes(const std::string& directory)
        : ForkedNodes({directory + "/n1", directory + "/n2", directory + "/n3"}) {
        for (std::uint32_t node = 0; node < count(); ++node) {
            std::filesystem::create_directories(facts(node).data);
            EXPECT_TRUE(write_whole_file(facts(node).data + "/log", "records"));
            EXPECT_TRUE(start(node));
        }
        done.clear();
    }
    Status start(std::uint32_t node) override {
        done.push_back(fmt::format("start n{}", node + 1));
        return fork_node(node);
    }
    Status wait_ready(std::uint32_t node, std::uint64_t) override {
        std::uint32_t running = 0;
        for (std::uint32_t i = 0; i < count(); ++i)
            running += process_state(facts(i).pid) != 'Z' ? 1U : 0U;
        if (running > 1 || serves_alone) return {};
        return Error{Errc::kTimeout, fmt::format("n{} looks for the others", node + 1)};
    }
    Membership* membership() override { return members_change ? this : nullptr; }

    bool members_change = true;
    bool serves_alone = false;
    std::vector<std::string> done;  // In order.
    // If this is set, remove() returns only after it has returned.
    std::function<void()> before_removal_responds = {};
    std::function<bool()> poll_leaving = [] { return false; };
    std::function<bool()> poll_whole = [] { return true; };

private:
    Result<std::string> remove(std::uint32_t node) override {
        done.push_back(fmt::format("remove n{}", node + 1));
        end(node);
        if (before_removal_responds) before_removal_responds();
        return std::string("it was removed");
    }
    bool is_leaving(std::uint32_t) const override { return poll_leaving(); }
    Result<std::string> join(std::uint32_t node) override {
        done.push_back(fmt::format("join n{}", node + 1));
        WALRUS_RETURN_IF_ERROR(start(node));
        return std::string("it joins");
    }
    Result<std::string> await_whole(std::uint32_t node, std::uint64_t) override {
        done.push_back(fmt::format("whole n{}", node + 1));
        if (!poll_whole()) return Error{Errc::kTimeout, "a replica is missing"};
        return std::string("all copies are there");
    }
};

class MembershipFaultTest : public ::testing::Test {
protected:
    std::unique_ptr<Fault> fault_of(FaultKind kind) {
        return make_fault({.kind = kind}, {.nodes = nodes_, .random = random_}, 1);
    }

    ScratchDirectory directory_;
    SeededRandom random_{1};
    ThreeNodes nodes_{directory_.path()};
};

TEST_F(MembershipFaultTest, AWipedMemberIsTakenOutAndJoinsAsAnother) {
    const auto fault = fault_of(FaultKind::kWipe);
    const auto seen = fault->inject();
    ASSERT_TRUE(seen) << seen.error().message;
    EXPECT_THAT(*seen, HasSubstr("deleted 1 files with 7 B"));
    EXPECT_THAT(nodes_.done, IsEmpty());
    ASSERT_TRUE(fault->heal());
    const auto healed = fault->await_healed();
    ASSERT_TRUE(healed) << healed.error().message;
    EXPECT_THAT(*healed, HasSubstr("all copies are there"));
    EXPECT_THAT(nodes_.done, ElementsAre("remove n2", "join n2", "start n2", "whole n2"));
}

TEST_F(MembershipFaultTest, WhereMembersCannotChangeAWipedNodeComesBackAsItself) {
    nodes_.members_change = false;
    const auto fault = fault_of(FaultKind::kWipe);
    ASSERT_TRUE(fault->inject());
    ASSERT_TRUE(fault->heal());
    ASSERT_TRUE(fault->await_healed());
    EXPECT_THAT(nodes_.done, ElementsAre("start n2"));
}

TEST_F(MembershipFaultTest, ARecycledMemberIsTakenOutWhileItServes) {
    const auto fault = fault_of(FaultKind::kRecycle);
    const auto seen = fault->inject();
    ASSERT_TRUE(seen) << seen.error().message;
    EXPECT_EQ(*seen, "it was removed");
    ASSERT_TRUE(fault->heal());
    ASSERT_TRUE(fault->await_healed());
    EXPECT_THAT(nodes_.done, ElementsAre("remove n2", "join n2", "start n2", "whole n2"));
}

TEST_F(MembershipFaultTest, ADecommissionIsUnfinishedOnlyUntilTheLastPollThatShowsIt) {
    std::vector<std::uint64_t> polls_ns;
    std::promise<void> has_left;
    nodes_.poll_leaving = [&] {
        polls_ns.push_back(machine_clock().monotonic_ns());
        if (polls_ns.size() == 3) has_left.set_value();
        return polls_ns.size() < 3;
    };
    nodes_.before_removal_responds = [left = has_left.get_future().share()] { left.wait(); };
    const auto fault = make_fault({.kind = FaultKind::kDecommission},
                                  {.nodes = nodes_, .random = random_, .is_watched = true}, 1);
    ASSERT_TRUE(fault->inject());
    EXPECT_GT(fault->last_unfinished_ns(), polls_ns.at(0));
    EXPECT_LE(fault->last_unfinished_ns(), polls_ns.at(1));
}

TEST_F(MembershipFaultTest, ARecoveryIsUnfinishedOnlyUntilTheLastPollThatShowsIt) {
    std::vector<std::uint64_t> polls_ns;
    nodes_.poll_whole = [&] {
        polls_ns.push_back(machine_clock().monotonic_ns());
        return polls_ns.size() == 3;
    };
    const auto fault = make_fault({.kind = FaultKind::kWipe},
                                  {.nodes = nodes_, .random = random_, .is_watched = true}, 1);
    ASSERT_TRUE(fault->inject());
    ASSERT_TRUE(fault->heal());
    ASSERT_TRUE(fault->await_healed());
    EXPECT_GT(fault->last_unfinished_ns(), polls_ns.at(0));
    EXPECT_LE(fault->last_unfinished_ns(), polls_ns.at(1));
}

TEST_F(MembershipFaultTest, AWipedNodeIsAloneAtFirstAndTheOthersComeBackAsTheyWere) {
    const auto fault = fault_of(FaultKind::kWipedFirst);
    const auto seen = fault->inject();
    ASSERT_TRUE(seen) << seen.error().message;
    EXPECT_THAT(nodes_.done, ElementsAre("start n2"));
    const auto healed = fault->heal();
    ASSERT_TRUE(healed) << healed.error().message;
    EXPECT_THAT(*healed, HasSubstr("alone: n2 looks for the others"));
    ASSERT_TRUE(fault->await_healed());
    EXPECT_THAT(nodes_.done, ElementsAre("start n2", "start n1", "start n3", "remove n2", "join n2",
                                         "start n2", "whole n2"));
    EXPECT_TRUE(std::filesystem::exists(nodes_.facts(0).data + "/log"));
    EXPECT_FALSE(std::filesystem::exists(nodes_.facts(1).data + "/log"));
}

// --- error paths ---

TEST_F(MembershipFaultTest, AWipedNodeThatServesAloneIsToldAndTheOthersAreBackAllTheSame) {
    nodes_.serves_alone = true;
    const auto fault = fault_of(FaultKind::kWipedFirst);
    ASSERT_TRUE(fault->inject());
    const auto healed = fault->heal();
    ASSERT_FALSE(healed);
    EXPECT_THAT(healed.error().message, HasSubstr("n2 served clients while it was alone"));
    EXPECT_THAT(nodes_.done, ElementsAre("start n2", "start n1", "start n3", "remove n2", "join n2",
                                         "start n2"));
}

TEST_F(MembershipFaultTest, NobodyIsRecycledWhereMembersCannotChange) {
    nodes_.members_change = false;
    const auto seen = fault_of(FaultKind::kRecycle)->inject();
    ASSERT_FALSE(seen);
    EXPECT_THAT(seen.error().message, HasSubstr("does not support membership changes"));
    EXPECT_NE(process_state(nodes_.facts(1).pid), 'Z');
}

}  // namespace
}  // namespace walrus::harness
