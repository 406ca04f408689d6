// A FrameServer whose connections live on several event loops.
#include <gtest/gtest.h>

#include <array>
#include <deque>
#include <future>

#include "walrus/net/frame_server.h"
#include "walrus/net/test_client.h"
#include "walrus/testing/loop_thread.h"

namespace walrus::net {
namespace {

// Responds to every frame with the name of its loop.
class NamingHandler final : public ConnectionHandler {
public:
    explicit NamingHandler(std::string name) : name_(std::move(name)) {}
    void on_frame(Bytes /*frame*/, ReplySlot slot) override { slot.send(frame_of(name_)); }
    Reply on_bad_length(std::uint64_t /*length*/) override { return {}; }

private:
    const std::string name_;
};

class ConnectionGroupTest : public ::testing::Test {
protected:
    ConnectionGroupTest() {
        const auto named = [](const char* name) {
            return [name](std::string_view) { return std::make_unique<NamingHandler>(name); };
        };
        ServerOptions options;
        options.max_connections = 6;
        options.refusal = frame_of("full");
        options.other_loops.push_back({&loops_[1].loop(), nullptr, named("1")});
        options.other_loops.push_back({&loops_[2].loop(), nullptr, named("2")});
        loops_[0].run(
            [&] { server_ = FrameServer::listen(loops_[0].loop(), options, named("0")).value(); });
    }
    ~ConnectionGroupTest() override {
        loops_[0].run([&] { server_ = nullptr; });
    }

    // Adds clients, and returns the names of their loops.
    std::string connect(int count) {
        std::string names;
        for (int i = 0; i < count; ++i) {
            TestClient& client =
                clients_.emplace_back(server_->port(), TestClientOptions{.speaks_tls = false});
            client.send(frame_of("?"));
            names += client.receive_frame().value_or("closed");
        }
        return names;
    }

    std::array<testing::LoopThread, 3> loops_;
    std::unique_ptr<FrameServer> server_;
    std::deque<TestClient> clients_;
};

TEST_F(ConnectionGroupTest, ConnectionsAreDealtEvenlyAndShareOneLimit) {
    EXPECT_EQ(connect(7), "120120full");
    const ServerStats stats = loops_[0].run([&] { return server_->stats(); });
    EXPECT_EQ(stats.connections, 6U);
    EXPECT_EQ(stats.requests, 6U);
    EXPECT_EQ(stats.refused, 1U);
}

TEST_F(ConnectionGroupTest, RejectingDisconnectsTheClientsOfABlockedLoop) {
    connect(3);
    std::promise<void> release;
    loops_[1].loop().post([blocked = release.get_future().share()] { blocked.wait(); });
    loops_[0].run([&] { server_->set_rejecting(true); });
    for (TestClient& client : clients_) EXPECT_EQ(client.receive_frame(), std::nullopt);
    release.set_value();
}

TEST_F(ConnectionGroupTest, ADrainEndsWhenAllLoopsHaveClosedTheirConnections) {
    connect(5);
    std::promise<std::uint64_t> open;
    loops_[0].run(
        [&] { server_->drain(30'000, [&] { open.set_value(server_->stats().connections); }); });
    for (TestClient& client : clients_) {
        EXPECT_EQ(client.receive_frame(), std::nullopt);
        client.close();
    }
    EXPECT_EQ(open.get_future().get(), 0U);
}

}  // namespace
}  // namespace walrus::net
