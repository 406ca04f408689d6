// ServerSpec: one server of ours, alone or of a cluster; enough to start it again and again.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "compare/kafka/kafka_options.h"
#include "compare/kafka/server_ports.h"
#include "harness/driver/node_place.h"

namespace walrus::compare {

struct ServerSpec {
    std::uint32_t id = 1;        // From 1 on.
    std::string directory = {};  // Its configuration and what it says; it runs there.
    std::string data = {};       // Everything it needs to go on, and nothing else.
    harness::NodePlace place = {};
    ServerPorts ports = {};  // What it listens at.
    ServerPorts doors = {};  // Where others find it, if elsewhere: of clients and controller.
    // Of a cluster: where the metadata of all members is served, by id.  Empty: it is alone.
    std::vector<std::string> members = {};
    std::string join = {};        // kWalrusd: a member by way of which to become one; "": begin.
    std::string cluster_id = {};  // kKafka.

    // Returns one directory on each disk.  The first is `data`.
    std::vector<std::string> data_directories() const {
        return place.disks.empty() ? std::vector{data} : place.disks;
    }
    std::string address() const {
        return address_text(place.host, doors.clients == 0 ? ports.clients : doors.clients);
    }
};

// What starts servers: the brand, what the machine has, and the settings.
struct ServerKind {
    Brand brand;
    const KafkaParts& parts;
    const KafkaOptions& options;
};

}  // namespace walrus::compare
