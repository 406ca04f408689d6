// Uplink: the outgoing link of one simulated broker, with a finite rate and finite queues.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <utility>

#include "walrus/simulator/broker/sim_context.h"
#include "walrus/testing/sim_network.h"

namespace walrus::broker_sim {

// As in PeerTransport, each peer has a data connection and a control connection.  A connection
// keeps its frames in order, and the connections take turns with one packet each.
class Uplink {
public:
    Uplink(SimContext& context, testing::SimNetwork& network, testing::SimAddress self)
        : context_(context), network_(network), self_(self) {}

    // Drops the frame if its connection's queue is full.
    void send(testing::SimAddress to, bool is_control, std::string frame);
    // A rate of 0 is unlimited.
    void set_rate(std::uint64_t bytes_per_second) { bytes_per_second_ = bytes_per_second; }
    // Drops all queued frames, because their process has ended.
    void clear() { connections_.clear(); }

private:
    using ConnectionId = std::pair<testing::SimAddress, bool>;
    struct Connection {
        std::deque<std::string> frames;
        std::uint64_t queued_bytes = 0;
        std::uint64_t sent_bytes = 0;  // The part of the first frame that has left.
    };

    // Sends one packet of the next connection, and schedules the following packet.
    void send_packet();

    SimContext& context_;
    testing::SimNetwork& network_;
    const testing::SimAddress self_;
    std::uint64_t bytes_per_second_ = 0;
    std::map<ConnectionId, Connection> connections_;  // None of them is empty.
    ConnectionId last_served_ = {};
    bool is_busy_ = false;
};

}  // namespace walrus::broker_sim
