// Scenarios that the random simulation has found, as fixed sequences of events.
#include <gtest/gtest.h>

#include <optional>

#include "walrus/simulator/broker/client_connection.h"
#include "walrus/testing/seed.h"

namespace walrus::broker_sim {
namespace {

BrokerSettings patient_settings() {
    BrokerSettings settings;
    settings.machine.tuning.member = [](auto& member) { member.propose_timeout_ms = 60'000; };
    settings.machine.tuning.broker = [](auto& broker) { broker.uses_group_logs = false; };
    return settings;
}

class DeposedCoordinator : public ::testing::Test {
protected:
    void SetUp() override {
        ASSERT_TRUE(cluster_.form());
        cluster_.create_topic({"events", 2, 3});
        ASSERT_TRUE(await_coordinator_other_than(nullptr));
    }

    bool await_coordinator_other_than(const BrokerHost* former) {
        const auto is_ready = [&] {
            BrokerHost* const host = cluster_.controller();
            return host != nullptr && host != former &&
                   host->groups().controller_refusal() == ErrorCode::kNone;
        };
        return context_.run_until(is_ready, 30'000);
    }

    // Sends a commit to the current coordinator.  Its result is stored in `results_[offset]`.
    void commit(std::int32_t partition, std::uint64_t offset) {
        cluster_.controller()->groups().commit(
            {.group = "g"}, {{"events", partition, {.offset = Offset{offset}}}},
            [this, offset](ErrorCode error) { results_[offset] = error; });
    }

    std::optional<ErrorCode> await_result(std::uint64_t offset) {
        if (!context_.run_until([&] { return results_.contains(offset); }, 90'000)) return {};
        return results_.at(offset);
    }

    SimContext context_{testing::test_seed(), false};
    std::map<std::uint64_t, ErrorCode> results_;
    BrokerCluster cluster_{context_, 3, patient_settings()};
};

TEST_F(DeposedCoordinator, CommitsNothingAfterItsSuccessorHasTakenOver) {
    BrokerHost* const former = cluster_.controller();
    cluster_.network().links().partition({1, 2, 3}, {former->id()});
    commit(0, 10);
    commit(1, 11);
    ASSERT_TRUE(await_coordinator_other_than(former));
    commit(0, 20);
    ASSERT_EQ(await_result(20), ErrorCode::kNone);

    cluster_.network().links().heal();
    EXPECT_EQ(await_result(10), ErrorCode::kNotCoordinator);
    EXPECT_EQ(await_result(11), ErrorCode::kNotCoordinator);
    const broker::OffsetStore& offsets = cluster_.controller()->broker().offsets();
    EXPECT_EQ(offsets.committed("g", "events", 0).value().offset, Offset{20});
    EXPECT_FALSE(offsets.committed("g", "events", 1));
}

}  // namespace
}  // namespace walrus::broker_sim
