// Peer connections whose reads and writes run on other event loops.
#include <gtest/gtest.h>

#include <future>

#include "walrus/net/io_loops.h"
#include "walrus/net/peers/peer_frame.h"
#include "walrus/net/peers/test_peers.h"
#include "walrus/net/tls/test_certificates.h"
#include "walrus/testing/socket_client.h"

namespace walrus::net {
namespace {

class PeerTransferTest : public ::testing::Test, public TestPeers {
protected:
    ~PeerTransferTest() override {
        loop_.run([&] { nodes_.clear(); });
    }

    PeerTransportOptions transferring(std::uint64_t min_bytes, bool has_tls = false) {
        PeerTransportOptions options = quick();
        options.silence_ms = 600'000;
        options.io_loops = &io_loops_;
        options.min_transfer_bytes = min_bytes;
        if (has_tls) options.tls = authority_.issue();
        return options;
    }
    // Stalls the other loops until the result is destroyed.
    std::promise<void> stall_other_loops() {
        std::promise<void> resume;
        const std::shared_future<void> resumed = resume.get_future();
        for (Loop* const other : io_loops_.loops()) other->post([resumed] { resumed.wait(); });
        return resume;
    }
    void expect_random_frames_to_arrive(bool has_tls) {
        SeededRandom random(testing::test_seed());
        start(1, transferring(20'000, has_tls));
        start(2, transferring(20'000, has_tls));
        meet(1, 2);
        std::vector<std::string> frames(1500);
        for (std::string& frame : frames) {
            frame.resize(random.below(2U << random.below(18)));
            for (char& letter : frame) letter = static_cast<char>(random.next());
        }
        for (const std::string& frame : frames) send(1, 2, frame);
        wait_until([&] { return received_.size() == frames.size(); });
        for (std::size_t i = 0; i < frames.size(); ++i)
            ASSERT_TRUE(received_[i].text() == frames[i]) << "frame " << i;
        EXPECT_EQ(stats(1).disconnects, 0U);
    }
    static std::string encoded(PeerFrameKind kind, const std::string& payload) {
        std::string header;
        append_peer_header(header, {.kind = kind, .payload = payload}, {});
        return header + payload;
    }

private:
    TestAuthority authority_{"transfers"};
    IoLoops io_loops_{loop_.loop(), 2};
};

TEST_F(PeerTransferTest, FramesOfAnySizeArriveInOrder) {
    expect_random_frames_to_arrive(false);
}

TEST_F(PeerTransferTest, FramesOfAnySizeArriveInOrderWithTls) {
    expect_random_frames_to_arrive(true);
}

TEST_F(PeerTransferTest, StalledLoopsDelayDataButNeitherControlFramesNorClosing) {
    start(1, transferring(1000));
    start(2, transferring(1000));
    meet(1, 2);
    while (!loop_.run([&] { return nodes_[1].transport->peers().at(0).has_control_connection; })) {
    }
    const std::promise<void> stall = stall_other_loops();
    send(1, 2, std::string(2000, 'd'));
    loop_.run([&] { nodes_[1].transport->send_control(2, 0, std::string(3000, 'c')); });
    wait_for("2 got 1/0 3000 bytes");
    stop(1);
    wait_for("2 gone 1");
    EXPECT_EQ(notes_with("2 got").size(), 1U);
}

TEST_F(PeerTransferTest, AnInvalidFrameClosesTheConnectionAfterTheFramesBeforeIt) {
    start(1, transferring(1));
    const std::string good = encoded(PeerFrameKind::kMessage, "good");
    const std::string corrupt = good.substr(0, good.size() - 1) + "x";
    PeerId from = 1;
    for (const std::string& invalid : {corrupt, std::string("\xff\xff\xff\x7f")}) {
        const std::string name = std::to_string(++from);
        testing::SocketClient peer(port(1));
        peer.send(encoded(
            PeerFrameKind::kHello,
            encode_hello({.cluster = kTestCluster, .from = from, .incarnation = 1, .to = 1})));
        wait_for("1 accepted " + name);
        peer.send(std::string(good).append(invalid).append(good));
        wait_for("1 gone " + name);
        EXPECT_EQ(notes_with("1 got " + name).size(), 1U);
    }
    EXPECT_EQ(stats(1).bad_input, 2U);
}

}  // namespace
}  // namespace walrus::net
