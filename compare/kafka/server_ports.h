// Ports of servers of ours.
#pragma once

#include <cstdint>

#include "harness/driver/ports.h"
#include "walrus/base/result.h"

namespace walrus::compare {

using harness::accepts_connections;
using harness::address_text;
using harness::PortPicker;

// Of a server of ours; 0: any free one.
struct ServerPorts {
    std::uint16_t clients = 0;     // Its Kafka listener.
    std::uint16_t controller = 0;  // Of metadata: kKafka's controller, walrusd's other nodes.
    std::uint16_t text = 0;        // kWalrusd.
    std::uint16_t admin = 0;       // kWalrusd.
};

// Picks all four ports of one server.
inline Result<ServerPorts> pick_server_ports(PortPicker& picker) {
    ServerPorts ports;
    for (std::uint16_t* port : {&ports.clients, &ports.controller, &ports.text, &ports.admin}) {
        const auto found = picker.next();
        if (!found) return found.error();
        *port = *found;
    }
    return ports;
}

}  // namespace walrus::compare
