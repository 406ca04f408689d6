// The peer connections of further event loops.
#include "walrus/net/peers/loop_peers.h"

#include <gtest/gtest.h>

#include <future>

#include "walrus/net/io_loops.h"
#include "walrus/net/peers/test_peers.h"
#include "walrus/net/tls/test_certificates.h"

namespace walrus::net {
namespace {

class LoopPeersTest : public ::testing::Test, public TestPeers {
protected:
    ~LoopPeersTest() override {
        loop_.run([&] { nodes_.clear(); });
    }

    // Starts a node with `count` further loops.  Their frames are noted as "ID loop got FROM".
    void start_with_loops(int id, std::size_t count, bool has_tls = false) {
        PeerTransportOptions options = quick();
        options.silence_ms = 600'000;
        options.loops = threads_.loops();
        options.loops.resize(count);
        options.secret_policy.secret = secret_;
        if (has_tls) options.tls = authority_.issue();
        listen(id, options);
        for (LoopPeers* const peers : loop_peers(id))
            peers->loop().run_and_wait([&] {
                peers->set_receiver([this, id](PeerId from, std::uint8_t, const Payload& frame) {
                    loop_.loop().post([this, id, from, kept = frame.part(frame.text())] {
                        received_.push_back(kept);
                        note(std::to_string(id) + " loop got " + std::to_string(from));
                    });
                });
            });
        serve(id, static_cast<PeerId>(id));
    }
    std::vector<LoopPeers*> loop_peers(int id) {
        return loop_.run([&] { return nodes_[id].transport->loop_peers(); });
    }
    static void await_connected(LoopPeers& peers, PeerId peer, bool expected = true) {
        for (bool is_connected = !expected; is_connected != expected;)
            peers.loop().run_and_wait([&] { is_connected = peers.is_connected(peer); });
    }
    void expect_random_frames_to_arrive(bool has_tls) {
        SeededRandom random(testing::test_seed());
        start_with_loops(1, 2, has_tls);
        start_with_loops(2, 3, has_tls);
        meet(1, 2);
        std::vector<std::string> frames(1000);
        for (std::string& frame : frames) {
            frame.resize(random.below(2U << random.below(18)));
            for (char& letter : frame) letter = static_cast<char>(random.next());
        }
        LoopPeers& sender = *loop_peers(1).at(1);
        await_connected(sender, 2);
        for (const std::string& frame : frames)
            sender.loop().run_and_wait([&] { sender.send(2, 0, frame); });
        wait_until([&] { return received_.size() == frames.size(); });
        for (std::size_t i = 0; i < frames.size(); ++i)
            ASSERT_TRUE(received_[i].text() == frames[i]) << "frame " << i;
        EXPECT_EQ(notes_with("2 loop got 1").size(), frames.size());
        while (stats(1).sent_frames < frames.size()) {
        }
        EXPECT_EQ(stats(1).disconnects, 0U);
    }

    ClusterSecretPtr secret_;

private:
    TestAuthority authority_{"loops"};
    IoLoops threads_{3};
};

TEST_F(LoopPeersTest, FramesOfAnySizeArriveInOrder) {
    expect_random_frames_to_arrive(false);
}

TEST_F(LoopPeersTest, FramesOfAnySizeArriveInOrderWithTls) {
    expect_random_frames_to_arrive(true);
}

TEST_F(LoopPeersTest, FramesOfAnySizeArriveInOrderWithAClusterSecret) {
    secret_ = ClusterSecret::make_private();
    expect_random_frames_to_arrive(false);
}

TEST_F(LoopPeersTest, APeerWithOneLoopReceivesOnThatLoop) {
    start_with_loops(1, 2);
    start(2);
    meet(1, 2);
    for (LoopPeers* const sender : loop_peers(1)) {
        await_connected(*sender, 2);
        sender->loop().run_and_wait([&] { sender->send_control(2, 1, "ack"); });
    }
    wait_for("2 got 1/1 ack", 2);
}

TEST_F(LoopPeersTest, AStalledLoopDoesNotDelayTheMainLoopsFrames) {
    start_with_loops(1, 1);
    start_with_loops(2, 1);
    meet(1, 2);
    std::promise<void> resume;
    loop_peers(2).at(0)->loop().post([resumed = resume.get_future().share()] { resumed.wait(); });
    loop_.run([&] { nodes_[1].transport->send_control(2, 0, "vote"); });
    wait_for("2 got 1/0 vote");
    resume.set_value();
}

TEST_F(LoopPeersTest, TheConnectionsFollowAPeerThatMovesAndEndWithItsRemoval) {
    start_with_loops(1, 1);
    start_with_loops(2, 2);
    meet(1, 2);
    LoopPeers& sender = *loop_peers(1).at(0);
    await_connected(sender, 2);
    stop(2);
    await_connected(sender, 2, false);
    start_with_loops(2, 1);
    introduce(2, 1, nodes_[1].address);
    await_connected(sender, 2);
    sender.loop().run_and_wait([&] { sender.send(2, 0, "batch"); });
    wait_for("2 loop got 1");
    loop_.run([&] { nodes_[2].transport->remove_peer(1); });
    await_connected(sender, 2, false);
}

}  // namespace
}  // namespace walrus::net
