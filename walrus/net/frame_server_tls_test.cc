// Who is let in by a port that speaks TLS.  What holds for every connection: frame_server_test.cc.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <bit>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "walrus/base/log.h"
#include "walrus/base/random.h"
#include "walrus/net/frame_server.h"
#include "walrus/net/test_client.h"
#include "walrus/net/tls/test_certificates.h"
#include "walrus/net/tls/tls_hello.h"
#include "walrus/testing/loop_thread.h"
#include "walrus/testing/seed.h"

namespace walrus::net {
namespace {

using ::testing::HasSubstr;
using testing::SocketClient;

class Echo final : public ConnectionHandler {
public:
    void on_frame(Bytes frame, ReplySlot slot) override { slot.send(frame_of(as_text(frame))); }
    Reply on_bad_length(std::uint64_t) override { return {}; }
};

class FrameServerTlsTest : public ::testing::Test {
protected:
    FrameServerTlsTest() {
        set_log_sink([this](LogLevel, std::string_view message) {
            const std::scoped_lock lock(mutex_);
            lines_.emplace_back(message);
        });
    }
    ~FrameServerTlsTest() override {
        loop_.run([&] { server_.reset(); });
        loop_.stop();
        set_log_sink({});
    }

    ServerTls tls(bool is_required, ClientProof proof = ClientProof::kNone) {
        return {.context = context(authority_.issue({.name = "server"}), proof),
                .is_required = is_required};
    }
    static std::shared_ptr<const TlsContext> context(const TlsFiles& files,
                                                     ClientProof proof = ClientProof::kNone) {
        return *TlsContext::load("test", TlsRole::kServer, files, proof);
    }
    void serve(ServerOptions options) {
        options.name = "test";
        loop_.run([&] {
            auto server = FrameServer::listen(loop_.loop(), std::move(options),
                                              [](auto) { return std::make_unique<Echo>(); });
            ASSERT_TRUE(server) << server.error().to_string();
            server_ = *std::move(server);
            port_ = server_->port();
        });
    }
    ServerStats stats() {
        return loop_.run([&] { return server_->stats(); });
    }
    // One that trusts our server, and shows what is in `files`.
    TestClient connect(TlsFiles files = {}, int version = TLS1_3_VERSION) {
        files.authority = authority_.file();
        return TestClient(port_, {.version = version, .files = files});
    }
    static void expect_served(TestClient& client) {
        client.send(frame_of("hello"));
        EXPECT_EQ(client.receive_frame(), "hello") << client.why();
    }
    // With TLS 1.3 a client hears only after its handshake that it was refused.
    static std::string refusal_of(TestClient client) {
        client.send(frame_of("hello"));
        EXPECT_EQ(client.receive_frame(), std::nullopt);
        return client.why();
    }
    // The server logs after it has answered, in the same turn of its loop.
    std::ptrdiff_t lines_with(const std::string& part) {
        loop_.run([] {});
        const std::scoped_lock lock(mutex_);
        return std::ranges::count_if(
            lines_, [&](const std::string& line) { return line.find(part) != std::string::npos; });
    }

    std::mutex mutex_;
    std::vector<std::string> lines_;
    TestAuthority authority_{"ours"};
    TestAuthority other_{"theirs"};
    testing::LoopThread loop_;
    std::unique_ptr<FrameServer> server_;
    std::uint16_t port_ = 0;
};

// --- who comes with TLS, who without ---

TEST_F(FrameServerTlsTest, OnePortServesBoth) {
    serve({.tls = tls(false)});
    TestClient secure = connect();
    TestClient plain(port_, {.speaks_tls = false});
    for (TestClient* client : {&secure, &plain}) expect_served(*client);
    EXPECT_EQ(stats().connections, 2U);
    EXPECT_EQ(stats().tls_connections, 1U);
}

TEST_F(FrameServerTlsTest, WhereTlsIsRequiredAPlainClientIsToldSoAndLoggedOnce) {
    serve({.tls = tls(true), .plain_refusal = "TLS only"});
    for (int i = 0; i < 20; ++i) {
        SocketClient plain(port_);
        plain.send(frame_of("hello"));
        EXPECT_EQ(plain.receive_until_closed(), "TLS only");
    }
    EXPECT_EQ(stats().requests, 0U);
    EXPECT_EQ(stats().tls_refused, 20U);
    EXPECT_EQ(lines_with("test: rejected a connection from 127.0.0.1: the client does not use TLS"),
              1);
    TestClient secure = connect();
    expect_served(secure);
}

TEST_F(FrameServerTlsTest, WhereTlsIsOffWhoSpeaksItIsToldSo) {
    serve({});
    EXPECT_THAT(refusal_of(connect()), HasSubstr("protocol version"));
    EXPECT_EQ(
        lines_with("rejected a connection from 127.0.0.1: the client uses TLS, but TLS is off"), 1);
    TestClient plain(port_, {.speaks_tls = false});
    expect_served(plain);
}

// Its length alone looks like TLS.
TEST_F(FrameServerTlsTest, ACommandThatIsTooLongIsNotTakenForTls) {
    serve({});
    SocketClient client(port_);
    client.send(frame_of(std::string(shortest_like_tls(LengthOrder::kLittleEndian), 'x')));
    client.receive_until_closed();
    EXPECT_EQ(stats().closed_bad_length, 1U);
    EXPECT_EQ(stats().tls_refused, 0U);
}

TEST_F(FrameServerTlsTest, AHelloMayComeByteByByte) {
    serve({.tls = tls(false)});
    SocketClient slow(port_);
    // So much of a hello that it is clear what is wrong with it.
    for (const char byte : std::string("\x16\x03\x01\x00\x05\x01\x00\x00\x01\x00", 10))
        slow.send(std::string(1, byte));
    EXPECT_THAT(slow.receive_until_closed(), ::testing::StartsWith("\x15\x03")) << "an alert";
}

// No length of a frame that is allowed begins like TLS, so nobody is misunderstood.
TEST_F(FrameServerTlsTest, NoFrameIsTakenForTls) {
    const auto is_like_tls = [](std::uint32_t length, LengthOrder order) {
        const bool is_big = order == LengthOrder::kBigEndian;
        std::byte bytes[4];
        store_le(bytes, is_big ? std::byteswap(length) : length);
        return tls_hello(bytes) != TlsHello::kNo;
    };
    for (const LengthOrder order : {LengthOrder::kLittleEndian, LengthOrder::kBigEndian}) {
        const std::uint32_t first = shortest_like_tls(order);
        // The last byte of a big-endian length is not looked at.
        const std::uint32_t step = order == LengthOrder::kBigEndian ? 256 : 1;
        std::uint32_t found = 0;
        while (!is_like_tls(found, order)) found += step;
        EXPECT_EQ(found, first);
    }
}

TEST_F(FrameServerTlsTest, FramesThatCouldBeTakenForTlsAreRefused) {
    const std::uint32_t first = shortest_like_tls(LengthOrder::kBigEndian);
    const auto error_of = [&](std::uint32_t max_frame_bytes, bool is_required) {
        return loop_.run([&]() -> std::string {
            const auto server = FrameServer::listen(loop_.loop(),
                                                    {.length_order = LengthOrder::kBigEndian,
                                                     .max_frame_bytes = max_frame_bytes,
                                                     .tls = tls(is_required)},
                                                    {});
            return server ? "" : server.error().to_string();
        });
    };
    EXPECT_EQ(error_of(first - 1, false), "");
    EXPECT_THAT(error_of(first, false), HasSubstr("begin like TLS"));
    EXPECT_EQ(error_of(first, true), "");
}

// --- versions and certificates ---

TEST_F(FrameServerTlsTest, Tls12IsSpokenAndNothingOlder) {
    serve({.tls = tls(true)});
    TestClient older = connect({}, TLS1_2_VERSION);
    expect_served(older);
    EXPECT_THAT(refusal_of(connect({}, TLS1_1_VERSION)), HasSubstr("protocol version"));
}

TEST_F(FrameServerTlsTest, AClientThatDoesNotTrustTheServerLeavesAndIsLogged) {
    serve({.tls = tls(false)});
    const TestClient client(port_, {.files = {.authority = other_.file()}});
    EXPECT_EQ(client.why(), "certificate verify failed");
    SocketClient last(port_);  // Its answer comes behind what the other has said.
    last.send(frame_of("?"));
    last.receive_frame();
    EXPECT_EQ(lines_with("rejected this broker's certificate: unknown CA"), 1);
    EXPECT_EQ(stats().tls_refused, 1U);
}

TEST_F(FrameServerTlsTest, WhereCertificatesAreRequiredOnlyThoseOfTheAuthorityAreLetIn) {
    serve({.tls = tls(true, ClientProof::kRequired)});
    for (const int version : {TLS1_2_VERSION, TLS1_3_VERSION}) {
        TestClient ours = connect(authority_.issue({.name = "alice"}), version);
        expect_served(ours);
        refusal_of(connect({}, version));
        refusal_of(connect(other_.issue({.name = "mallory"}), version));
        refusal_of(connect(authority_.issue({.name = "old", .until_s = -10}), version));
    }
    EXPECT_EQ(stats().requests, 2U);
    EXPECT_EQ(stats().tls_refused, 6U);
    EXPECT_EQ(
        lines_with(
            "rejected a connection from 127.0.0.1: TLS: the remote side presented no certificate"),
        1);
    EXPECT_EQ(lines_with("'/CN=mallory' was rejected"), 1);
    EXPECT_EQ(lines_with("'/CN=old' was rejected: certificate has expired"), 1);
}

TEST_F(FrameServerTlsTest, WhereCertificatesAreAskedForNoneIsFineAndAWrongOneIsNot) {
    serve({.tls = tls(true, ClientProof::kAsked)});
    TestClient nobody = connect();
    expect_served(nobody);
    TestClient ours = connect(authority_.issue());
    expect_served(ours);
    EXPECT_THAT(refusal_of(connect(other_.issue())), HasSubstr("unknown ca"));
}

TEST_F(FrameServerTlsTest, ANewCertificateIsForNewConnections) {
    serve({.tls = tls(true)});
    TestClient early = connect();
    expect_served(early);
    EXPECT_EQ(early.server_name(), "server");
    const auto newer = context(authority_.issue({.name = "newer"}));
    loop_.run([&] { EXPECT_TRUE(server_->set_tls({.context = newer, .is_required = true})); });
    TestClient late = connect();
    EXPECT_EQ(late.server_name(), "newer");
    for (TestClient* client : {&early, &late}) expect_served(*client);
}

// --- who does not get on ---

TEST_F(FrameServerTlsTest, AHandshakeThatStopsIsClosed) {
    // The first client must finish its handshake within this time, also on a busy host.
    serve({.tls = tls(true), .handshake_timeout_ms = 2'000, .linger_ms = 1});
    TestClient done = connect();
    SocketClient silent(port_);
    SocketClient half(port_);
    half.send(std::string("\x16\x03\x01\x02\x00\x01\x00", 7));
    EXPECT_EQ(silent.receive_until_closed(), "");
    EXPECT_EQ(half.receive_until_closed(), "");
    EXPECT_EQ(lines_with("the handshake timed out"), 1);
    expect_served(done);
}

TEST_F(FrameServerTlsTest, GarbageHurtsNobody) {
    serve({.tls = tls(false)});
    TestClient client = connect();
    SeededRandom random(testing::test_seed());
    std::string noise(5000, '\0');
    for (char& byte : noise) byte = static_cast<char>(random.below(256));
    for (const std::string& begin :
         {std::string("\x16\x03\x01", 3), std::string("\x16\x03\x01\x40\x00\x01\x00", 7)}) {
        SocketClient stranger(port_);
        stranger.send(begin + noise);
        stranger.end_sending();
        stranger.receive_until_closed();
    }
    expect_served(client);
}

// --- files ---

TEST_F(FrameServerTlsTest, FilesThatCannotBeUsedAreNamedWithTheReason) {
    const TlsFiles good = authority_.issue();
    const auto error_of = [](const TlsFiles& files, ClientProof proof = ClientProof::kNone) {
        const auto loaded = TlsContext::load("door", TlsRole::kServer, files, proof);
        return loaded ? "" : loaded.error().to_string();
    };
    TlsFiles files = good;
    files.authority = "/no/such.pem";
    EXPECT_EQ(error_of(files), "") << "nobody asks for it";
    EXPECT_THAT(error_of(files, ClientProof::kAsked),
                HasSubstr("door: certificate authority /no/such.pem: No such file or directory"));
    files.key = authority_.issue().key;
    EXPECT_THAT(error_of(files), HasSubstr("door: key " + files.key + ": "));
    EXPECT_THAT(error_of(authority_.issue({.purpose = "clientAuth"})),
                HasSubstr("lacks serverAuth"));
    EXPECT_EQ(error_of(other_.issue({.purpose = "serverAuth"})), "");
}

}  // namespace
}  // namespace walrus::net
