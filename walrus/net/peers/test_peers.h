// Nodes with real sockets on one loop, for tests of what passes between them.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "walrus/base/random.h"
#include "walrus/net/peers/peer_transport.h"
#include "walrus/testing/loop_thread.h"
#include "walrus/testing/seed.h"

namespace walrus::net {

inline constexpr std::uint64_t kTestCluster = 77;

// What happens is noted as a line, such as "1 connected 2", and waited for.
class TestPeers {
public:
    struct Node {
        std::unique_ptr<PeerTransport> transport;
        std::string address;
    };

    TestPeers() = default;
    ~TestPeers();
    TestPeers(const TestPeers&) = delete;
    TestPeers& operator=(const TestPeers&) = delete;

    static PeerTransportOptions quick() {
        return {.retry_min_ms = 1, .retry_max_ms = 5, .ping_ms = 10, .probe_ms = 50};
    }
    // A node that listens; `name` is 10 x its id in notes, so that two may share an id.
    void listen(int name, PeerTransportOptions options = quick());
    void serve(int name, PeerId id, std::uint64_t cluster = kTestCluster);
    // A node of id `id` by that name.
    void start(PeerId id, PeerTransportOptions options = quick());
    void stop(int name);
    void introduce(int name, PeerId peer, const std::string& address);
    void meet(PeerId a, PeerId b);
    void send(int name, PeerId to, std::string frame, std::uint8_t channel = 0);
    Result<std::string> ask(int name, const std::string& address, const std::string& question,
                            std::uint64_t timeout_ms = 20'000);
    PeerStats stats(int name);
    std::uint16_t port(int name);

    void note(std::string text);
    // Waits until this has been noted so many times.
    void wait_for(const std::string& text, std::ptrdiff_t times = 1);
    // Asked whenever something was noted.
    void wait_until(std::function<bool()> is_true);
    std::vector<std::string> notes_with(const std::string& begin);
    // The note of a refusal.
    static std::string refused(int name, PeerId peer, PeerRefusalReason reason);

    SeededRandom random_{testing::test_seed()};
    std::vector<std::string> notes_;
    std::vector<Payload> received_;
    std::function<void()> changed_ = [] {};
    std::function<void(std::string)> held_;
    std::map<int, Node> nodes_;
    testing::LoopThread loop_;

private:
    void note_event(int name, const PeerEvent& event);
};

}  // namespace walrus::net
