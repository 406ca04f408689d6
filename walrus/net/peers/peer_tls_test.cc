// TLS between peers: who is let in, who is not, and what both are told.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <asio/buffer.hpp>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/ssl/context.hpp>
#include <asio/ssl/stream.hpp>
#include <asio/write.hpp>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "walrus/base/log.h"
#include "walrus/net/peers/peer_frame.h"
#include "walrus/net/peers/test_peers.h"
#include "walrus/net/tls/test_certificates.h"
#include "walrus/testing/socket_client.h"

namespace walrus::net {
namespace {

using ::testing::HasSubstr;
using testing::SocketClient;

class PeerTlsTest : public ::testing::Test, public TestPeers {
protected:
    // What is logged is noted, too: "warn peer: rejected ...".
    PeerTlsTest() {
        set_log_sink([this](LogLevel level, std::string_view message) {
            loop_.loop().post([this, text = std::string(log_level_name(level)) + " " +
                                            std::string(message)] { note(text); });
        });
    }
    ~PeerTlsTest() override { set_log_sink({}); }

    static PeerTransportOptions with(const PeerTlsFiles& files) {
        PeerTransportOptions options = quick();
        options.tls = files;
        return options;
    }
    PeerTransportOptions trusted() { return with(authority_.issue()); }
    // A node that the others' options do not fit, dials node 1 and is dialed by it.
    void start_stranger(const PeerTransportOptions& options) {
        start(1, trusted());
        start(2, options);
        introduce(2, 1, nodes_[1].address);
        introduce(1, 2, nodes_[2].address);
    }
    void wait_for_part(const std::string& begin, const std::string& part) {
        wait_until([&] {
            return std::ranges::any_of(notes_, [&](const std::string& text) {
                return text.starts_with(begin) && text.find(part) != std::string::npos;
            });
        });
    }
    // Neither was let in, on neither side.
    void expect_nobody_met() {
        for (const std::string event : {"1 connected", "2 connected", "1 accepted", "2 accepted"})
            EXPECT_TRUE(notes_with(event).empty()) << event;
    }
    static std::string load_error(const PeerTlsFiles& files) {
        const auto transport = try_listen(files);
        return transport ? "no error" : transport.error().to_string();
    }
    static Result<std::uint16_t> try_listen(const PeerTlsFiles& files) {
        testing::LoopThread loop;
        SeededRandom random(testing::test_seed());
        return loop.run([&]() -> Result<std::uint16_t> {
            const auto transport = PeerTransport::listen(loop.loop(), random, with(files));
            if (!transport) return transport.error();
            return (*transport)->port();
        });
    }

    TestAuthority authority_{"ours"};
    TestAuthority other_{"theirs"};
};

// A client that speaks TLS as the test wants it.
class TlsClient {
public:
    explicit TlsClient(int version = TLS1_3_VERSION) {
        SSL_CTX_set_max_proto_version(options_.native_handle(), version);
    }
    // What the server says in the end: "" is nothing.
    std::string end_of(std::uint16_t port) {
        asio::io_context context;
        asio::ssl::stream<asio::ip::tcp::socket> stream(context, options_);
        stream.lowest_layer().connect({asio::ip::address_v4::loopback(), port});
        asio::error_code error;
        stream.handshake(asio::ssl::stream_base::client, error);
        std::array<char, 100> bytes{};
        if (!error) stream.read_some(asio::buffer(bytes), error);
        return error.message();
    }

private:
    asio::ssl::context options_{asio::ssl::context::tls_client};
};

// --- peers that trust each other ---

TEST_F(PeerTlsTest, FramesComeInOrderWithTheirChannel) {
    start(1, trusted());
    start(2, trusted());
    meet(1, 2);
    loop_.run([&] {
        for (int i = 0; i < 1000; ++i)
            nodes_[1].transport->send(2, static_cast<std::uint8_t>(i % 3), std::to_string(i));
    });
    send(2, 1, "");
    wait_for("2 got 1/0 999");
    wait_for("1 got 2/0 ");
    std::vector<std::string> expected;
    for (int i = 0; i < 1000; ++i)
        expected.push_back("2 got 1/" + std::to_string(i % 3) + " " + std::to_string(i));
    EXPECT_EQ(notes_with("2 got"), expected);
}

// Of more records of TLS than are read in one turn, and of more than the kernel takes at once.
TEST_F(PeerTlsTest, LargeFramesArriveWhole) {
    start(1, trusted());
    start(2, trusted());
    meet(1, 2);
    for (const std::size_t size : {1024U, 16'384U, 65'536U, 1U << 20, 20U << 20}) {
        send(1, 2, std::string(size, 'x'), 9);
        send(1, 2, "behind " + std::to_string(size));
        send(2, 1, std::string(size, 'y'), 8);
        wait_for("2 got 1/9 " + std::to_string(size) + " bytes");
        wait_for("2 got 1/0 behind " + std::to_string(size));
        wait_for("1 got 2/8 " + std::to_string(size) + " bytes");
    }
}

TEST_F(PeerTlsTest, NothingOfAFrameCanBeReadOnTheWay) {
    asio::io_context context;
    asio::ip::tcp::acceptor between(context, {asio::ip::address_v4::loopback(), 0});
    start(1, trusted());
    introduce(1, 2, "127.0.0.1:" + std::to_string(between.local_endpoint().port()));
    asio::ip::tcp::socket socket = between.accept();
    std::array<unsigned char, 4096> bytes{};
    const std::size_t size = socket.read_some(asio::buffer(bytes));
    ASSERT_GT(size, 5U);
    EXPECT_EQ(bytes[0], 22) << "a handshake comes first, whoever listens";
    EXPECT_EQ(bytes[1], 3);
}

TEST_F(PeerTlsTest, AProcessThatEndedIsToldAndConnectedAgain) {
    start(1, trusted());
    start(2, trusted());
    meet(1, 2);
    auto options = trusted();
    options.port = port(2);
    for (int round = 1; round <= 3; ++round) {
        stop(2);
        wait_for("1 lost 2", round);
        start(2, options);
        introduce(2, 1, nodes_[1].address);
        wait_for("1 connected 2", round + 1);
    }
}

// Their last words are not lost with the connection.
TEST_F(PeerTlsTest, RefusalsAndAnswersAreHeardToTheEnd) {
    start(1, trusted());
    listen(2, trusted());
    serve(2, 2, kTestCluster + 1);
    introduce(2, 1, nodes_[1].address);
    wait_for(refused(2, 1, PeerRefusalReason::kOtherCluster), 2);
    listen(3, trusted());
    const std::string large(60'000, 'q');
    for (int i = 0; i < 20; ++i) EXPECT_EQ(*ask(3, nodes_[1].address, large), large + "!");
}

// So that one can replace the other, node by node.
TEST_F(PeerTlsTest, WhoTrustsTwoAuthoritiesTalksToNodesOfBoth) {
    const std::string both =
        authority_.write("both.pem", read_text(authority_.file()) + read_text(other_.file()));
    PeerTlsFiles ours = authority_.issue();
    PeerTlsFiles theirs = other_.issue();
    ours.authority = theirs.authority = both;
    start(1, with(ours));
    start(2, with(theirs));
    meet(1, 2);
}

// Until then files that do not belong together change nothing.
TEST_F(PeerTlsTest, FilesThatAreReadAgainAreForNewConnections) {
    const PeerTlsFiles files = authority_.issue({.until_s = 3600});
    const PeerTlsFiles newer = other_.issue({.until_s = 7200});
    const auto replace = [&](std::string PeerTlsFiles::*member) {
        std::filesystem::copy_file(newer.*member, files.*member,
                                   std::filesystem::copy_options::overwrite_existing);
    };
    start(1, with(files));
    start(2, trusted());
    meet(1, 2);
    PeerTransport& transport = *nodes_[1].transport;
    const auto renew = [&] { return loop_.run([&] { return transport.renew_tls(); }); };
    const std::int64_t end_s = transport.tls_expires_s();
    replace(&PeerTlsFiles::certificate);
    EXPECT_EQ(renew().error().code, Errc::kInvalidArgument);
    EXPECT_EQ(transport.tls_expires_s(), end_s);

    replace(&PeerTlsFiles::key);
    // Node 2 has read that file already.
    std::filesystem::copy_file(newer.authority, files.authority,
                               std::filesystem::copy_options::overwrite_existing);
    ASSERT_TRUE(renew());
    EXPECT_NEAR(static_cast<double>(transport.tls_expires_s() - end_s), 3600, 60);
    send(1, 2, "still here");
    wait_for("2 got 1/0 still here");
    start(3, with(newer));
    meet(1, 3);
}

// --- who is kept out ---

TEST_F(PeerTlsTest, ANodeOfAnotherAuthorityIsRefusedOnBothSides) {
    start_stranger(with(other_.issue({.name = "intruder"})));
    // Each dials the other, and neither takes the other for one of its own.
    wait_for_part("error peer: cannot communicate with broker 1", "'/CN=node' was rejected");
    wait_for_part("error peer: cannot communicate with broker 2", "'/CN=intruder' was rejected");
    expect_nobody_met();
    EXPECT_GT(stats(1).refusals, 0U);
}

// The dialer believes the listener, so it is the listener that must not believe the dialer.
TEST_F(PeerTlsTest, ADialerWhoseCertificateIsNotTrustedIsToldSo) {
    PeerTlsFiles files = other_.issue({.name = "intruder"});
    files.authority =
        authority_.write("both.pem", read_text(authority_.file()) + read_text(other_.file()));
    start(1, trusted());
    start(2, with(files));
    introduce(2, 1, nodes_[1].address);
    wait_for_part("warn peer: rejected 127.0.0.1:", "'/CN=intruder' was rejected");
    wait_for_part("error peer: cannot communicate with broker 1",
                  "rejected this broker's certificate: unknown CA");
    expect_nobody_met();
    EXPECT_TRUE(notes_with("1 got").empty());
}

TEST_F(PeerTlsTest, ACertificateOutOfItsTimeIsRefused) {
    start_stranger(with(authority_.issue({.name = "old", .until_s = -10})));
    wait_for_part("warn peer TLS: certificate ", "has expired; other brokers will reject it");
    wait_for_part("warn peer: rejected 127.0.0.1:",
                  "'/CN=old' was rejected: certificate has expired");
    wait_for_part("error peer: cannot communicate with broker 1",
                  "rejected this broker's certificate: certificate expired");
    wait_for_part("error peer: cannot communicate with broker 2", "certificate has expired");
    start(3, with(authority_.issue({.name = "early", .from_s = 600})));
    introduce(3, 1, nodes_[1].address);
    wait_for_part("warn peer: rejected 127.0.0.1:",
                  "'/CN=early' was rejected: certificate is not yet valid");
    expect_nobody_met();
}

TEST_F(PeerTlsTest, AQuestionOfAStrangerIsNotHeard) {
    start(1, trusted());
    listen(2, with(other_.issue()));
    listen(3);
    for (const int name : {2, 3}) {
        const auto answer = ask(name, nodes_[1].address, "may I join");
        ASSERT_FALSE(answer);
        EXPECT_EQ(answer.error().code, Errc::kInvalidArgument) << answer.error().to_string();
        EXPECT_THAT(answer.error().message, HasSubstr("TLS: "));
    }
}

TEST_F(PeerTlsTest, APlainNodeAndOneWithTlsRefuseEachOther) {
    start_stranger(quick());
    wait_for_part("warn peer: rejected 127.0.0.1:",
                  "does not use TLS, but this broker requires it");
    wait_for_part("error peer: cannot communicate with broker 1",
                  "the peer uses TLS, but this broker does not");
    wait_for_part("warn peer: rejected 127.0.0.1:", "the peer uses TLS, but this broker does not");
    expect_nobody_met();
}

TEST_F(PeerTlsTest, ADialerWithTlsIsToldThatAPlainNodeMayBeThere) {
    listen(2);
    listen(1, trusted());
    const auto answer = ask(1, nodes_[2].address, "?", 2000);
    ASSERT_FALSE(answer);
    EXPECT_EQ(answer.error().code, Errc::kIo);
    EXPECT_THAT(answer.error().message, HasSubstr("the peer may not"));
}

TEST_F(PeerTlsTest, AClientWithoutACertificateIsRefused) {
    start(1, trusted());
    EXPECT_THAT(TlsClient().end_of(port(1)), HasSubstr("certificate required"));
    wait_for_part("warn peer: rejected 127.0.0.1:", "presented no certificate");
}

TEST_F(PeerTlsTest, NothingOlderThanTls13IsSpoken) {
    start(1, trusted());
    EXPECT_THAT(TlsClient(TLS1_2_VERSION).end_of(port(1)), HasSubstr("protocol version"));
    wait_for_part("warn peer: rejected 127.0.0.1:", "unsupported protocol");
}

TEST_F(PeerTlsTest, WhoComesAgainAndAgainIsLoggedOnce) {
    start(1, trusted());
    for (int i = 0; i < 20; ++i) {
        SocketClient plain(port(1));
        plain.send("GET / HTTP/1.1\r\nHost: walrus\r\n\r\n");
        plain.receive_until_closed();
    }
    EXPECT_EQ(stats(1).refusals, 20U);
    EXPECT_EQ(notes_with("warn peer: rejected 127.0.0.1:").size(), 1U);
}

TEST_F(PeerTlsTest, GarbageAndSilenceHurtNobody) {
    auto options = trusted();
    options.greeting_timeout_ms = 100;
    start(1, options);
    start(2, trusted());
    meet(1, 2);
    SeededRandom random(testing::test_seed());
    std::string noise(5000, '\0');
    for (char& byte : noise) byte = static_cast<char>(random.below(256));
    const std::string client_hello("\x16\x03\x01\x40\x00\x01\x00", 7);
    for (const std::string& bytes :
         {noise, std::string(5000, '\0'), client_hello + noise, client_hello, std::string()}) {
        SocketClient stranger(port(1));
        stranger.send(bytes);
        stranger.receive_until_closed();
    }
    send(2, 1, "unharmed");
    wait_for("1 got 2/0 unharmed");
}

// --- files ---

TEST_F(PeerTlsTest, FilesThatCannotBeUsedAreNamedWithTheReason) {
    const PeerTlsFiles good = authority_.issue();
    EXPECT_TRUE(try_listen(good)) << load_error(good);
    const auto changed = [&](std::string PeerTlsFiles::*member, const std::string& path) {
        PeerTlsFiles files = good;
        files.*member = path;
        return load_error(files);
    };
    using Files = PeerTlsFiles;
    EXPECT_THAT(changed(&Files::certificate, "/no/such.pem"),
                HasSubstr("certificate /no/such.pem: No such file or directory"));
    EXPECT_THAT(changed(&Files::key, "/no/such.pem"),
                HasSubstr("key /no/such.pem: No such file or directory"));
    EXPECT_THAT(changed(&Files::authority, "/no/such.pem"),
                HasSubstr("authority /no/such.pem: No such file or directory"));
    const std::string text = authority_.write("text.pem", "not a certificate\n");
    EXPECT_THAT(changed(&Files::certificate, text), HasSubstr("no such entry in PEM format"));
    EXPECT_THAT(changed(&Files::key, text), HasSubstr("key " + text + ": "));
    EXPECT_THAT(changed(&Files::authority, text), HasSubstr("authority " + text + ": "));
    for (const auto member : {&Files::certificate, &Files::key, &Files::authority})
        EXPECT_THAT(changed(member, ""), HasSubstr("invalid_argument"));
}

TEST_F(PeerTlsTest, FilesThatDoNotBelongTogetherAreRefused) {
    PeerTlsFiles files = authority_.issue();
    files.key = authority_.issue().key;
    EXPECT_THAT(load_error(files), HasSubstr("key " + files.key + ": "));
    files = authority_.issue();
    files.authority = other_.file();
    EXPECT_THAT(load_error(files),
                HasSubstr("brokers that trust " + other_.file() + " would reject it"));
    files = authority_.issue({.purpose = "serverAuth"});
    EXPECT_THAT(load_error(files), HasSubstr("its extended key usage lacks clientAuth"));
    EXPECT_TRUE(try_listen(authority_.issue({.purpose = "serverAuth, clientAuth"})));
}

// OpenSSL would ask for it at the terminal, and a server would hang there.
TEST_F(PeerTlsTest, AKeyWithAPasswordIsRefused) {
    PeerTlsFiles files = authority_.issue();
    files.key = authority_.write("locked.pem", with_password(read_text(files.key), "secret"));
    EXPECT_THAT(load_error(files), HasSubstr("encrypted with a password"));
}

}  // namespace
}  // namespace walrus::net
