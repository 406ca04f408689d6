#include "walrus/cluster/member/calls.h"

#include <gtest/gtest.h>

#include <optional>

#include "walrus/testing/manual_loop.h"
#include "walrus/testing/memory_transport.h"

namespace walrus::member {
namespace {

// Broker 1 calls broker 2 with a timeout of two seconds.
class CallsTest : public ::testing::Test {
public:
    CallsTest() {
        connect(*caller_transport, caller, 2, "two");
        connect(*callee_transport, callee, 1, "one");
        callee.set_handler(
            [](cluster::NodeId, std::string_view, const auto& respond) { respond("ok"); });
        pass(100);
    }

    static void connect(net::Transport& transport, Calls& calls, net::PeerId peer,
                        const std::string& address) {
        net::TransportHandlers handlers;
        handlers.receive = [&calls](net::PeerId from, std::uint8_t, const Payload& frame) {
            EXPECT_TRUE(calls.receive(from, frame.text()));
        };
        transport.set_handlers(std::move(handlers));
        transport.set_peer(peer, address);
    }

    void pass(std::uint64_t duration_ms) {
        for (std::uint64_t passed_ms = 0; passed_ms < duration_ms; passed_ms += 50) {
            loop.advance_ms(50);
            caller.tick(loop.now_ms());
        }
    }

    bool call_succeeds() {
        std::optional<bool> succeeded;
        caller.call(2, "?", loop.now_ms() + 2'000,
                    [&](const Result<std::string>& response) { succeeded = response.has_value(); });
        while (!succeeded) pass(50);
        return *succeeded;
    }

    testing::ManualLoop loop;
    testing::MemoryNetwork network{loop};
    std::unique_ptr<net::Transport> caller_transport = network.attach(1, "one");
    std::unique_ptr<net::Transport> callee_transport = network.attach(2, "two");
    Calls caller{1, 100, *caller_transport, 0};
    Calls callee{2, 200, *callee_transport, 0};
};

TEST_F(CallsTest, ARequestWhoseFrameIsRepeatedRunsOnce) {
    int runs = 0;
    callee.set_handler([&](cluster::NodeId, std::string_view, const auto& respond) {
        ++runs;
        respond("ok");
    });
    net::TransportHandlers repeating;
    repeating.receive = [this](net::PeerId from, std::uint8_t, const Payload& frame) {
        for (int i = 0; i < 2; ++i) EXPECT_TRUE(callee.receive(from, frame.text()));
    };
    callee_transport->set_handlers(std::move(repeating));
    EXPECT_TRUE(call_succeeds());
    EXPECT_TRUE(call_succeeds());
    EXPECT_EQ(runs, 2);
}

TEST_F(CallsTest, TimeoutsGrowWhileResponsesAreLateAndShrinkAfterwards) {
    network.set_delay_ms(1'500);
    EXPECT_FALSE(call_succeeds());
    for (int i = 0; i < 10; ++i) EXPECT_TRUE(call_succeeds());

    pass(10'000);
    network.cut(1, 2);
    const std::uint64_t began_ms = loop.now_ms();
    EXPECT_FALSE(call_succeeds());
    EXPECT_EQ(loop.now_ms() - began_ms, 2'000U);
}

}  // namespace
}  // namespace walrus::member
