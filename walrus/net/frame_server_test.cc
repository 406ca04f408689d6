#include "walrus/net/frame_server.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <asio/ip/tcp.hpp>
#include <future>
#include <map>
#include <string>
#include <vector>

#include "walrus/net/test_client.h"
#include "walrus/net/tls/test_certificates.h"
#include "walrus/net/tls/tls_hello.h"
#include "walrus/testing/loop_thread.h"

namespace walrus::net {
namespace {

// What the handlers of all connections share; the loop's own.
struct Script {
    std::map<std::string, ReplySlot> held;
    std::map<std::string, std::weak_ptr<const void>> owners;
    std::vector<std::string> notes;
    std::function<void()> changed = [] {};
    bool gate_is_open = false;
    std::uint32_t most_frame_bytes = UINT32_MAX;
    std::function<void()> knock;  // Of who found the gate closed last.

    void note(std::string text) {
        notes.push_back(std::move(text));
        changed();
    }
};

// Does what a frame says; every other frame is sent back.
class ScriptedHandler final : public ConnectionHandler {
public:
    explicit ScriptedHandler(Script& script) : script_(script) {}
    ~ScriptedHandler() override { script_.note("gone"); }

    bool may_take(Bytes frame, std::size_t unanswered) override {
        const std::string_view text = as_text(frame);
        if (text.starts_with("then ")) return unanswered == 0;
        if (!text.starts_with("gate ") || script_.gate_is_open) return true;
        script_.knock = [this] { ask_again(); };
        script_.note("closed");
        return false;
    }
    std::uint32_t most_frame_bytes() const override { return script_.most_frame_bytes; }
    void on_frame(Bytes frame, ReplySlot slot) override {
        const std::string text(as_text(frame));
        clings_ = clings_ || text == "cling";
        const std::string argument = text.substr(std::min(text.size(), text.find(' ') + 1));
        if (text.starts_with("hold ")) {
            script_.held[argument] = std::move(slot);
            script_.note(text);
        } else if (text.starts_with("reserve ")) {
            slot.reserve(std::stoull(argument));
            script_.held[argument] = std::move(slot);
            script_.note(text);
        } else if (text.starts_with("large ")) {
            send_large(std::stoull(argument), std::move(slot));
        } else if (text.starts_with("limit ")) {
            script_.most_frame_bytes = static_cast<std::uint32_t>(std::stoul(argument));
            slot.send(frame_of(text));
        } else if (text == "skip") {
            slot.skip();
        } else if (text == "close") {
            slot.close(Reply{.head = frame_of("bye")});
        } else if (text.starts_with("then note ")) {
            script_.note(text.substr(10));
            slot.send(frame_of(text));
        } else if (text != "forget") {
            slot.send(frame_of(text));
        }
    }
    Reply on_bad_length(std::uint64_t length) override {
        return Reply{.head = frame_of("bad length " + std::to_string(length))};
    }
    void on_input_end() override { script_.note("input end"); }
    bool clings() const override { return clings_; }

private:
    void send_large(std::uint64_t size, ReplySlot slot) {
        const auto bytes = std::make_shared<const std::string>(size, 'x');
        const Bytes whole = as_bytes(*bytes);
        script_.owners[std::to_string(script_.owners.size())] = bytes;
        std::string head = frame_of(*bytes).substr(0, 4);
        slot.send(Reply{.head = std::move(head),
                        .pieces = {whole.first(size / 3), whole.subspan(size / 3)},
                        .owners = {bytes}});
        script_.note("large");
    }

    Script& script_;
    bool clings_ = false;
};

// What holds for a connection holds for it with TLS, too.
enum class Security { kPlain, kPlainWhereTlsMayBe, kTls };

class FrameServerTest : public ::testing::TestWithParam<Security> {
protected:
    void SetUp() override { serve({}); }
    void TearDown() override {
        loop_.run([&] { server_.reset(); });
        loop_.run([&] { script_.held.clear(); });
    }

    void serve(ServerOptions options) {
        options.name = "test";
        options.tls.is_required = has_tls();
        const bool is_clear = options.max_frame_bytes < shortest_like_tls(options.length_order);
        if (has_tls() || (GetParam() == Security::kPlainWhereTlsMayBe && is_clear))
            options.tls.context = *TlsContext::load("test", TlsRole::kServer, authority().issue());
        loop_.run([&] {
            server_.reset();
            auto server = FrameServer::listen(loop_.loop(), options, [&](std::string_view peer) {
                EXPECT_TRUE(peer.starts_with("127.0.0.1:")) << peer;
                return std::make_unique<ScriptedHandler>(script_);
            });
            ASSERT_TRUE(server) << server.error().to_string();
            server_ = *std::move(server);
            port_ = server_->port();
        });
    }
    static bool has_tls() { return GetParam() == Security::kTls; }
    static TestAuthority& authority() {
        static TestAuthority one("ours");
        return one;
    }
    TestClient connect(int receive_buffer_bytes = 0) const {
        return TestClient(port_, {.speaks_tls = has_tls(),
                                  .files = {.authority = authority().file()},
                                  .receive_buffer_bytes = receive_buffer_bytes});
    }
    ServerStats stats() {
        return loop_.run([&] { return server_->stats(); });
    }
    void answer(const std::string& name, std::string reply) {
        loop_.run([&] { script_.held.at(name).send(frame_of(reply)); });
    }
    // Waits until the handlers have noted this `times` times.
    void wait_for(const std::string& note, std::ptrdiff_t times = 1) {
        std::promise<void> seen;
        loop_.run([&] {
            script_.changed = [&, done = false]() mutable {
                if (done || std::ranges::count(script_.notes, note) < times) return;
                done = true;
                seen.set_value();
            };
            script_.changed();
        });
        const auto outcome = seen.get_future().wait_for(std::chrono::seconds(30));
        loop_.run([&] { script_.changed = [] {}; });
        ASSERT_EQ(outcome, std::future_status::ready) << "nobody noted '" << note << "'";
    }

    Script script_;
    testing::LoopThread loop_;
    std::unique_ptr<FrameServer> server_;
    std::uint16_t port_ = 0;
};

std::string name_of(const ::testing::TestParamInfo<Security>& security) {
    const std::array<std::string, 3> names = {"Plain", "PlainWhereTlsMayBe", "Tls"};
    return names.at(static_cast<std::size_t>(security.param));
}

INSTANTIATE_TEST_SUITE_P(Any, FrameServerTest,
                         ::testing::Values(Security::kPlain, Security::kPlainWhereTlsMayBe,
                                           Security::kTls),
                         name_of);

// --- requests and replies ---

TEST_P(FrameServerTest, AnswersOneRequestAfterTheOther) {
    TestClient client = connect();
    for (const std::string text : {"hello", "", "again"}) {
        client.send(frame_of(text));
        EXPECT_EQ(client.receive_frame(), text);
    }
    client.close();
    wait_for("gone");
    EXPECT_EQ(stats().requests, 3U);
    EXPECT_EQ(stats().received_bytes, 4 * 3U + 10);
    EXPECT_EQ(stats().sent_bytes, 4 * 3U + 10);
}

TEST_P(FrameServerTest, TakesFramesThatComeByteByByte) {
    TestClient client = connect();
    for (const char c : frame_of("slowly") + frame_of("but surely"))
        client.send(std::string_view(&c, 1));
    EXPECT_EQ(client.receive_frame(), "slowly");
    EXPECT_EQ(client.receive_frame(), "but surely");
}

TEST_P(FrameServerTest, TakesManyFramesAtOnce) {
    std::string stream;
    for (int i = 0; i < 10'000; ++i) stream += frame_of("frame " + std::to_string(i));
    TestClient client = connect();
    client.send(stream);
    EXPECT_EQ(client.receive(stream.size()), stream);
}

TEST_P(FrameServerTest, RepliesLeaveInTheOrderOfTheRequests) {
    TestClient client = connect();
    client.send(frame_of("hold first") + frame_of("now") + frame_of("hold second") +
                frame_of("skip") + frame_of("last"));
    wait_for("hold second");
    answer("second", "second");
    answer("first", "first");
    for (const std::string text : {"first", "now", "second", "last"})
        EXPECT_EQ(client.receive_frame(), text);
}

TEST_P(FrameServerTest, LargeFramesGoBothWays) {
    serve({.max_frame_bytes = 8 << 20});
    const std::string large(5 << 20, 'y');
    TestClient client = connect();
    client.send(frame_of(large) + frame_of("small") + frame_of(large));
    EXPECT_EQ(client.receive_frame(), large);
    EXPECT_EQ(client.receive_frame(), "small");
    EXPECT_EQ(client.receive_frame(), large);
}

TEST_P(FrameServerTest, AHandlerMayTakeLessThanItsServer) {
    TestClient client = connect();
    client.send(frame_of("as long as it likes") + frame_of("limit 5") + frame_of("short") +
                frame_of("longer"));
    EXPECT_EQ(client.receive_frame(), "as long as it likes");
    EXPECT_EQ(client.receive_frame(), "limit 5");
    EXPECT_EQ(client.receive_frame(), "short");
    EXPECT_EQ(client.receive_frame(), "bad length 6");
    EXPECT_EQ(client.receive_until_closed(), "");
}

TEST_P(FrameServerTest, PiecesOfAReplyAreLetGoWhenTheyAreSent) {
    TestClient client = connect();
    client.send(frame_of("large 3000000"));
    EXPECT_EQ(client.receive_frame(), std::string(3'000'000, 'x'));
    client.send(frame_of("done"));
    EXPECT_EQ(client.receive_frame(), "done");
    EXPECT_TRUE(loop_.run([&] { return script_.owners.at("0").expired(); }));
}

TEST_P(FrameServerTest, ManyConnectionsDoNotMixTheirReplies) {
    std::vector<TestClient> clients;
    for (int i = 0; i < 50; ++i) clients.push_back(connect());
    for (int round = 0; round < 3; ++round) {
        for (std::size_t i = 0; i < clients.size(); ++i)
            clients[i].send(frame_of("hold " + std::to_string(i)));
        for (std::size_t i = 0; i < clients.size(); ++i)
            wait_for("hold " + std::to_string(i), round + 1);
        for (std::size_t i = clients.size(); i-- > 0;)
            answer(std::to_string(i), "to " + std::to_string(i));
        for (std::size_t i = 0; i < clients.size(); ++i)
            EXPECT_EQ(clients[i].receive_frame(), "to " + std::to_string(i));
    }
    EXPECT_EQ(stats().connections, 50U);
}

// --- frames that have to wait ---

TEST_P(FrameServerTest, AFrameMayWaitForTheAnswersToThoseBeforeIt) {
    TestClient client = connect();
    client.send(frame_of("hold a") + frame_of("hold b") + frame_of("then c") + frame_of("d"));
    wait_for("hold b");
    answer("b", "b");
    EXPECT_EQ(stats().requests, 2U);
    answer("a", "a");
    for (const std::string text : {"a", "b", "then c", "d"})
        EXPECT_EQ(client.receive_frame(), text);
}

TEST_P(FrameServerTest, AFrameMayWaitUntilTheHandlerAsksForIt) {
    serve({.max_frame_bytes = 8 << 20, .idle_timeout_ms = 2'000});
    const std::string large = "gate " + std::string(3 << 20, 'y');
    TestClient client = connect();
    client.send(frame_of("gate a") + frame_of(large) + frame_of("b"));
    wait_for("closed");
    TestClient silent = connect();
    EXPECT_EQ(silent.receive_until_closed(), "") << "who has to wait is not idle, as this one is";
    EXPECT_EQ(stats().requests, 0U);
    loop_.run([&] {
        script_.gate_is_open = true;
        script_.knock();
    });
    for (const std::string& text : {std::string("gate a"), large, std::string("b")})
        EXPECT_EQ(client.receive_frame(), text);
}

TEST_P(FrameServerTest, WhatWaitsBehindAnotherRequestIsBoundedInMemory) {
    TestClient client = connect();
    std::string stream = frame_of("hold a");
    for (int i = 0; i < 20'000; ++i) stream += frame_of("then " + std::to_string(i));
    client.send(stream.substr(0, 100'000));
    wait_for("hold a");
    TestClient other = connect();
    other.send(frame_of("undisturbed"));
    EXPECT_EQ(other.receive_frame(), "undisturbed");
    EXPECT_LE(stats().received_bytes, (64U << 10) + frame_of("hold a").size() + 15);
    answer("a", "a");
    client.send(stream.substr(100'000));
    EXPECT_EQ(client.receive_frame(), "a");
    EXPECT_EQ(client.receive(stream.size() - 10), stream.substr(10));
}

// --- the end of a connection ---

// The next frame keeps nobody from seeing that the client has left.
TEST_P(FrameServerTest, AClientThatLeavesWhileAFrameWaitsIsNoticedAndItsRequestsAreDone) {
    TestClient client = connect();
    client.send(frame_of("hold a") + frame_of("then note b") + frame_of("then note c"));
    wait_for("hold a");
    client.close();
    wait_for("input end");
    answer("a", "a");
    wait_for("c");
    wait_for("gone");
}

TEST_P(FrameServerTest, AClientThatLeavesWhileMoreThanABlockWaitsIsNoticed) {
    serve({.max_frame_bytes = 8 << 20});
    TestClient client = connect();
    client.send(frame_of("hold a") + frame_of("then " + std::string(3 << 20, 'y')) +
                frame_of("then note c"));
    wait_for("hold a");
    client.close();
    wait_for("input end");
    answer("a", "a");
    wait_for("gone");
}

TEST_P(FrameServerTest, RequestsOfAClientThatTakesNoRepliesAreDoneAllTheSame) {
    TestClient client = connect();
    client.send(frame_of("hold a") + frame_of("then note b") + frame_of("then note c"));
    wait_for("hold a");
    client.reset();
    wait_for("input end");
    answer("a", "a");
    wait_for("c");
    wait_for("gone");
}

TEST_P(FrameServerTest, RepliesThatNobodyTakesHoldUpNothing) {
    TestClient client = connect();
    client.send(frame_of("large 50000000") + frame_of("then note b"));
    wait_for("large");
    client.reset();
    wait_for("b");
    wait_for("gone");
}

TEST_P(FrameServerTest, AClientThatShutItsSideStillGetsItsReplies) {
    TestClient client = connect();
    client.send(frame_of("hold a") + frame_of("b"));
    client.end_sending();
    wait_for("input end");
    answer("a", "a");
    EXPECT_EQ(client.receive_until_closed(), frame_of("a") + frame_of("b"));
    wait_for("gone");
}

TEST_P(FrameServerTest, AHandlerMayCloseBehindItsLastReply) {
    TestClient client = connect();
    client.send(frame_of("hold a") + frame_of("close") + frame_of("never answered"));
    wait_for("hold a");
    answer("a", "a");
    EXPECT_EQ(client.receive_until_closed(), frame_of("a") + frame_of("bye"));
}

TEST_P(FrameServerTest, ARequestThatIsForgottenClosesTheConnection) {
    TestClient client = connect();
    client.send(frame_of("fine") + frame_of("forget"));
    EXPECT_EQ(client.receive_until_closed(), frame_of("fine"));
}

TEST_P(FrameServerTest, AnswersToAClientThatIsGoneAreDropped) {
    {
        TestClient client = connect();
        client.send(frame_of("hold a") + frame_of("hold b"));
        wait_for("hold b");
        client.reset();
    }
    wait_for("gone");
    answer("a", "a");
    loop_.run([&] { script_.held.erase("b"); });
    TestClient other = connect();
    other.send(frame_of("still here"));
    EXPECT_EQ(other.receive_frame(), "still here");
}

TEST_P(FrameServerTest, AHalfFrameAtTheEndIsNoFrame) {
    TestClient client = connect();
    client.send(frame_of("whole") + frame_of("half").substr(0, 6));
    client.end_sending();
    EXPECT_EQ(client.receive_until_closed(), frame_of("whole"));
}

// --- limits ---

TEST_P(FrameServerTest, ALengthAboveTheLimitIsAnsweredAndTheConnectionClosed) {
    TestClient client = connect();
    client.send(frame_of("hold a") + std::string("\xff\xff\xff\xff", 4));
    // Bytes that nobody reads would make the kernel reset the connection, and lose the answer.
    client.send(std::string(300'000, 'z'));
    wait_for("hold a");
    answer("a", "a");
    EXPECT_EQ(client.receive(8 + 1),
              frame_of("a") + frame_of("bad length 4294967295").substr(0, 4));
    EXPECT_EQ(client.receive_until_closed(), "bad length 4294967295");
    EXPECT_EQ(stats().closed_bad_length, 1U);
}

TEST_P(FrameServerTest, AClientThatNeverReadsIsNoLongerRead) {
    serve({.max_unsent_bytes = 1 << 20});
    TestClient client = connect(4096);
    std::string stream;
    for (int i = 0; i < 40; ++i) stream += frame_of("large 1000000");
    client.send(stream);
    TestClient other = connect();
    other.send(frame_of("undisturbed"));
    EXPECT_EQ(other.receive_frame(), "undisturbed");
    // Some go to the kernel's buffers.  Of the rest less than a MiB is unsent before another is
    // taken: the end of one, a whole one and that other.
    EXPECT_LT(stats().requests, 20U);
    std::size_t alive = 0;
    loop_.run([&] {
        for (const auto& [name, owner] : script_.owners) alive += owner.expired() ? 0 : 1;
    });
    EXPECT_LE(alive, 3U);
    for (int i = 0; i < 40; ++i) ASSERT_EQ(client.receive(1'000'004).size(), 1'000'004U);
    EXPECT_EQ(stats().requests, 41U);
}

TEST_P(FrameServerTest, UnansweredRequestsAreLimited) {
    serve({.max_unanswered = 3});
    TestClient client = connect();
    std::string stream;
    for (int i = 0; i < 10; ++i) stream += frame_of("hold " + std::to_string(i));
    client.send(stream);
    wait_for("hold 2");
    EXPECT_EQ(stats().requests, 3U);
    for (int i = 0; i < 10; ++i) {
        wait_for("hold " + std::to_string(i));
        answer(std::to_string(i), "ok");
        EXPECT_EQ(client.receive_frame(), "ok");
    }
    EXPECT_LE(stats().requests, 10U);
}

TEST_P(FrameServerTest, AReservationHoldsBackLaterRequests) {
    serve({.max_unsent_bytes = 1000});
    TestClient client = connect();
    client.send(frame_of("reserve 1000") + frame_of("later"));
    wait_for("reserve 1000");
    EXPECT_EQ(stats().requests, 1U);
    answer("1000", "small after all");
    EXPECT_EQ(client.receive_frame(), "small after all");
    EXPECT_EQ(client.receive_frame(), "later");
}

TEST_P(FrameServerTest, OneConnectionTooManyIsToldSo) {
    serve({.max_connections = 2, .refusal = frame_of("too many")});
    TestClient first = connect();
    TestClient second = connect();
    for (TestClient* client : {&first, &second}) {
        client->send(frame_of("here"));
        EXPECT_EQ(client->receive_frame(), "here");
    }
    TestClient third = connect();
    third.send(frame_of("me too"));
    EXPECT_EQ(third.receive_until_closed(), has_tls() ? "" : frame_of("too many"));
    third.close();

    first.close();
    wait_for("gone");
    TestClient fourth = connect();
    fourth.send(frame_of("me"));
    EXPECT_EQ(fourth.receive_frame(), "me");
    EXPECT_EQ(stats().refused, 1U);
    EXPECT_EQ(stats().connections, 2U);
}

TEST_P(FrameServerTest, ASilentClientIsClosedAndOneThatWaitsIsNot) {
    // The first client must finish its TLS handshake within this time, also under a sanitizer.
    serve({.idle_timeout_ms = 2'000});
    TestClient waiting = connect();
    waiting.send(frame_of("hold on"));
    wait_for("hold on");
    TestClient silent = connect();
    TestClient half = connect();
    half.send(frame_of("never completed").substr(0, 9));
    EXPECT_EQ(silent.receive_until_closed(), "");
    EXPECT_EQ(half.receive_until_closed(), "");
    answer("on", "patience");
    EXPECT_EQ(waiting.receive_frame(), "patience");
    EXPECT_EQ(stats().closed_idle, 2U);
}

// --- listening and draining ---

TEST_P(FrameServerTest, APortInUseIsBusy) {
    loop_.run([&] {
        const auto second = FrameServer::listen(loop_.loop(), {.port = port_}, {});
        ASSERT_FALSE(second);
        EXPECT_EQ(second.error().code, Errc::kBusy);
        EXPECT_NE(second.error().message.find(std::to_string(port_)), std::string::npos);
    });
}

TEST_P(FrameServerTest, AClosedServerKeepsItsPortAndRefusesConnections) {
    serve({.starts_closed = true});
    const auto try_connect = [&] {
        asio::io_context context;
        asio::ip::tcp::socket socket(context);
        asio::error_code error;
        socket.connect({asio::ip::address_v4::loopback(), port_}, error);
        return error;
    };
    EXPECT_EQ(try_connect(), asio::error::connection_refused);
    loop_.run([&] {
        const auto second = FrameServer::listen(loop_.loop(), {.port = port_}, {});
        ASSERT_FALSE(second);
        EXPECT_EQ(second.error().code, Errc::kBusy);
        EXPECT_TRUE(server_->start_accepting());
    });
    EXPECT_FALSE(try_connect());
}

TEST_P(FrameServerTest, AHostThatIsNotOursIsAnInvalidArgument) {
    loop_.run([&] {
        for (const std::string host : {"192.0.2.1", "no such host", ""}) {
            const auto server = FrameServer::listen(loop_.loop(), {.host = host}, {});
            if (host.empty()) continue;  // Any address.
            ASSERT_FALSE(server) << host;
            EXPECT_EQ(server.error().code, Errc::kInvalidArgument) << host;
        }
    });
}

TEST_P(FrameServerTest, DrainAnswersWhatIsInHandAndTakesNothingNew) {
    TestClient idle = connect();
    TestClient busy = connect();
    busy.send(frame_of("hold a"));
    wait_for("hold a");
    std::promise<void> drained;
    loop_.run([&] { server_->drain(60'000, [&] { drained.set_value(); }); });
    busy.send(frame_of("too late"));
    EXPECT_EQ(idle.receive_until_closed(), "");
    idle.close();
    answer("a", "a");
    EXPECT_EQ(busy.receive_until_closed(), frame_of("a"));
    busy.close();
    drained.get_future().wait();
    EXPECT_EQ(stats().connections, 0U);
    EXPECT_EQ(stats().requests, 1U);
}

TEST_P(FrameServerTest, AFarewellTakesWhatStillComesAndAnswersItTogetherWithTheEnd) {
    serve({.farewell_ms = 60'000});
    TestClient client = connect();
    client.send(frame_of("hold a"));
    wait_for("hold a");
    std::promise<void> drained;
    loop_.run([&] { server_->drain(60'000, [&] { drained.set_value(); }); });
    client.send(frame_of("hold b"));
    wait_for("hold b");
    answer("a", "a");
    answer("b", "b");
    EXPECT_EQ(client.receive_until_closed(), frame_of("a") + frame_of("b"));
    client.close();
    drained.get_future().wait();
}

TEST_P(FrameServerTest, WhoClingsIsAnsweredShakenOffAndServedWhenHeComesBack) {
    serve({.farewell_ms = 60'000});
    TestClient other = connect();
    other.send(frame_of("hold other"));
    TestClient client = connect();
    client.send(frame_of("cling") + frame_of("hold a"));
    wait_for("hold other");
    wait_for("hold a");
    loop_.run([&] { server_->shake_off(); });
    answer("a", "a");
    EXPECT_EQ(client.receive_until_closed(), frame_of("cling") + frame_of("a"));

    TestClient again = connect();
    again.send(frame_of("cling") + frame_of("close"));
    EXPECT_EQ(again.receive_until_closed(), frame_of("cling") + frame_of("bye"));
    answer("other", "other");
    other.send(frame_of("close"));
    EXPECT_EQ(other.receive_until_closed(), frame_of("other") + frame_of("bye"));
}

TEST_P(FrameServerTest, AFarewellEndsWhenTheClientDoesNot) {
    serve({.farewell_ms = 20});
    TestClient client = connect();
    client.send(frame_of("hold a"));
    wait_for("hold a");
    std::promise<void> drained;
    loop_.run([&] { server_->drain(60'000, [&] { drained.set_value(); }); });
    client.send(frame_of("too late"));
    answer("a", "a");
    EXPECT_TRUE(client.receive_until_closed().starts_with(frame_of("a")));
    client.close();
    drained.get_future().wait();
}

TEST_P(FrameServerTest, ADrainTakesWhatHadToWait) {
    TestClient client = connect();
    client.send(frame_of("hold a") + frame_of("then note b"));
    wait_for("hold a");
    std::promise<void> drained;
    loop_.run([&] { server_->drain(60'000, [&] { drained.set_value(); }); });
    answer("a", "a");
    EXPECT_EQ(client.receive_until_closed(), frame_of("a") + frame_of("then note b"));
    client.close();
    drained.get_future().wait();
}

TEST_P(FrameServerTest, DrainEndsAtItsDeadline) {
    TestClient stuck = connect();
    stuck.send(frame_of("hold for ever"));
    wait_for("hold for ever");
    std::promise<void> drained;
    loop_.run([&] { server_->drain(20, [&] { drained.set_value(); }); });
    drained.get_future().wait();
    EXPECT_EQ(stuck.receive_until_closed(), "");
}

TEST_P(FrameServerTest, DrainOfNobodyEndsAtOnce) {
    std::promise<void> drained;
    loop_.run([&] { server_->drain(60'000, [&] { drained.set_value(); }); });
    drained.get_future().wait();
}

}  // namespace
}  // namespace walrus::net
