// How the connections of a FrameServer share a memory budget, with and without TLS.
#include <gtest/gtest.h>

#include <future>
#include <string>
#include <vector>

#include "walrus/net/frame_server.h"
#include "walrus/net/memory_budget.h"
#include "walrus/net/test_client.h"
#include "walrus/net/tls/test_certificates.h"
#include "walrus/testing/loop_thread.h"

namespace walrus::net {
namespace {

// Responds with the size of the request.  "append" needs memory, and "flood" gets a huge response.
class SizeHandler final : public ConnectionHandler {
public:
    MemoryNeed memory_for(Bytes frame) const override {
        return {MemoryKind::kAppends, as_text(frame) == "append" ? 100U : 0U};
    }
    void on_frame(Bytes frame, ReplySlot slot) override {
        slot.send(frame_of(as_text(frame) == "flood" ? std::string(16 << 20, 'x')
                                                     : std::to_string(frame.size())));
    }
    Reply on_bad_length(std::uint64_t /*length*/) override { return {}; }
};

// The parameter says whether clients use TLS.
class FrameServerMemoryTest : public ::testing::TestWithParam<bool> {
protected:
    static constexpr std::uint64_t kLimitBytes = 50'000;
    static constexpr std::size_t kRequestBytes = 70'000;

    void SetUp() override { serve(3'600'000); }
    void TearDown() override {
        loop_.run([&] { server_.reset(); });
        loop_.run([&] { taken_.clear(); });
        EXPECT_EQ(budget_->used_bytes(), 0U) << "closed connections hold no memory";
    }

    void serve(std::uint64_t stall_ms) {
        ServerOptions options{.max_frame_bytes = 8 << 20,
                              .memory = budget_,
                              .stalled_request_ms = stall_ms,
                              .stalled_response_ms = stall_ms};
        if (GetParam())
            options.tls = {*TlsContext::load("test", TlsRole::kServer, authority().issue()), true};
        loop_.run([&] {
            for (std::size_t kind = 0; kind < kMemoryKinds; ++kind)
                budget_->set_limit(static_cast<MemoryKind>(kind), kLimitBytes);
            server_ = *FrameServer::listen(loop_.loop(), options, [](std::string_view) {
                return std::make_unique<SizeHandler>();
            });
        });
    }
    static TestAuthority& authority() {
        static TestAuthority one("ours");
        return one;
    }
    TestClient connect() {
        return TestClient(loop_.run([&] { return server_->port(); }),
                          {.speaks_tls = GetParam(), .files = {.authority = authority().file()}});
    }
    static std::string request(std::size_t size_bytes) {
        return frame_of(std::string(size_bytes, 'r'));
    }
    void exhaust(MemoryKind kind) {
        loop_.run([&] { taken_.emplace_back(budget_, kind, kLimitBytes); });
    }
    // Checks `condition` on the loop, once in each iteration, until it holds.
    void wait_until(const std::function<bool()>& condition) {
        while (!loop_.run(condition)) {
        }
    }
    void wait_for_waiter(MemoryKind kind) {
        wait_until([&] { return budget_->has_waiters(kind); });
    }

    testing::LoopThread loop_;
    std::shared_ptr<MemoryBudget> budget_ = std::make_shared<MemoryBudget>(loop_.loop());
    std::vector<MemoryLease> taken_;
    std::unique_ptr<FrameServer> server_;
};

TEST_P(FrameServerMemoryTest, RequestsOfAnySizeAreServedUnderALowerLimit) {
    TestClient client = connect();
    const std::vector<std::size_t> sizes = {2043,   2044,    2045, 9,     65'532,
                                            65'533, 3 << 20, 0,    70'000};
    std::string stream;
    for (const std::size_t size : sizes) stream += request(size);
    client.send(stream);
    for (const std::size_t size : sizes) EXPECT_EQ(client.receive_frame(), std::to_string(size));
}

TEST_P(FrameServerMemoryTest, ALargeRequestIsNotReadUntilThereIsMemory) {
    exhaust(MemoryKind::kRequests);
    TestClient client = connect();
    client.send(request(kRequestBytes));
    wait_for_waiter(MemoryKind::kRequests);
    EXPECT_LE(loop_.run([&] { return server_->stats().received_bytes; }), 2048U);
    loop_.run([&] { taken_.clear(); });
    EXPECT_EQ(client.receive_frame(), std::to_string(kRequestBytes));
}

TEST_P(FrameServerMemoryTest, ASmallRequestIsServedWhenAllMemoryIsTaken) {
    for (std::size_t kind = 0; kind < kMemoryKinds; ++kind) exhaust(static_cast<MemoryKind>(kind));
    TestClient client = connect();
    client.send(request(1000));
    EXPECT_EQ(client.receive_frame(), "1000");
}

TEST_P(FrameServerMemoryTest, ALengthWithoutARequestReservesNothing) {
    TestClient silent = connect();
    silent.send(request(kRequestBytes).substr(0, 100));
    wait_until([&] { return server_->stats().received_bytes == 100; });
    TestClient client = connect();
    client.send(request(kRequestBytes));
    EXPECT_EQ(client.receive_frame(), std::to_string(kRequestBytes));
}

TEST_P(FrameServerMemoryTest, PartialRequestsAreCompletedOneAfterTheOther) {
    const std::string bytes = request(kRequestBytes);
    std::vector<TestClient> clients;
    for (int i = 0; i < 5; ++i) clients.emplace_back(connect()).send(bytes.substr(0, 40'000));
    wait_until([&] { return budget_->usage(MemoryKind::kRequests).waiting == 4; });
    for (TestClient& client : clients) client.send(bytes.substr(40'000));
    for (TestClient& client : clients)
        EXPECT_EQ(client.receive_frame(), std::to_string(kRequestBytes));
}

TEST_P(FrameServerMemoryTest, ABufferThatWasKeptDoesNotBlockTheNextLargerRequest) {
    loop_.run([&] { budget_->set_limit(MemoryKind::kRequests, 1 << 20); });
    TestClient client = connect();
    client.send(request(kRequestBytes) + request(3 * kRequestBytes).substr(0, 10));
    EXPECT_EQ(client.receive_frame(), std::to_string(kRequestBytes));
    wait_until([&] { return server_->stats().received_bytes == kRequestBytes + 14; });
    loop_.run([&] { budget_->set_limit(MemoryKind::kRequests, kLimitBytes); });
    client.send(request(3 * kRequestBytes).substr(10));
    EXPECT_EQ(client.receive_frame(), std::to_string(3 * kRequestBytes));
}

TEST_P(FrameServerMemoryTest, ARequestWaitsForTheMemoryThatItsHandlerNeeds) {
    exhaust(MemoryKind::kAppends);
    TestClient client = connect();
    client.send(frame_of("append") + frame_of("next"));
    wait_for_waiter(MemoryKind::kAppends);
    EXPECT_EQ(loop_.run([&] { return server_->stats().requests; }), 0U);
    loop_.run([&] { taken_.clear(); });
    EXPECT_EQ(client.receive_frame(), "6");
    EXPECT_EQ(client.receive_frame(), "4");
}

TEST_P(FrameServerMemoryTest, AStalledRequestIsClosedWhenAnotherClientNeedsItsMemory) {
    serve(250);
    TestClient stalled = connect();
    stalled.send(request(kRequestBytes).substr(0, 40'000));
    wait_until([&] { return !budget_->has_space(MemoryKind::kRequests); });
    TestClient client = connect();
    client.send(request(kRequestBytes));
    EXPECT_EQ(client.receive_frame(), std::to_string(kRequestBytes));
    EXPECT_EQ(loop_.run([&] { return server_->stats().closed_stalled; }), 1U);
}

TEST_P(FrameServerMemoryTest, AClientThatNeverReadsIsClosedWhenAnotherNeedsItsMemory) {
    serve(250);
    TestClient stalled = connect();
    stalled.send(frame_of("flood"));
    wait_until([&] { return !budget_->has_space(MemoryKind::kResponses); });
    std::promise<void> granted;
    MemoryClaim claim(budget_, [&] { granted.set_value(); });
    ASSERT_FALSE(loop_.run([&] { return claim.acquire(MemoryKind::kResponses, 1); }));
    granted.get_future().wait();
    loop_.run([&] { claim.cancel(); });
    EXPECT_EQ(loop_.run([&] { return server_->stats().closed_stalled; }), 1U);
}

INSTANTIATE_TEST_SUITE_P(Security, FrameServerMemoryTest, ::testing::Bool(),
                         [](const auto& each) { return each.param ? "Tls" : "Plain"; });

}  // namespace
}  // namespace walrus::net
