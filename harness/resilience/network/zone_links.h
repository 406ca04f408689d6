// Delays the packets between nodes in different zones.
//
// Each node reaches its peers through a TUN device, and a thread passes the packets on when they
// are due.  This works on kernels without netem.  The packets bypass the network's bridge.
#pragma once

#include <netinet/in.h>

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "harness/driver/file_descriptor.h"
#include "harness/resilience/network/network.h"

namespace walrus::harness {

class ZoneLinks {
public:
    static constexpr const char* kDevice = "peers";

    // Puts node i of a network of namespaces into zone i % `zones`.
    static Result<std::unique_ptr<ZoneLinks>> start(Network& network, std::uint32_t zones,
                                                    std::uint64_t round_trip_ns);

private:
    struct Packet {
        std::uint64_t due_ns = 0;
        Party to = 0;
        std::string bytes = {};
    };

    // Creates the node's device and routes in the calling thread's namespace.
    Status add_device(Party node, std::uint32_t nodes);
    void relay(const std::stop_token& stop);
    // Queues a packet that `from` has sent.
    void enqueue(Party from, std::string_view bytes);

    std::uint32_t zones_ = 1;
    std::uint64_t delay_ns_ = 0;
    std::vector<FileDescriptor> devices_;
    std::map<in_addr_t, Party> nodes_by_address_;
    std::deque<Packet> queue_;  // The packet that is due first is at the front.
    std::jthread thread_;
};

// Returns the median time in which a datagram travels along the link and back.
Result<std::uint64_t> measure_round_trip_ns(Network& network, Link link);

}  // namespace walrus::harness
