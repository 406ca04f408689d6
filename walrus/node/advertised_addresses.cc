#include "walrus/node/advertised_addresses.h"

namespace walrus::node {

void set_advertised_addresses(const OpenPorts& ports, const std::vector<kafka::Listener>& listeners,
                              StorageParts& parts) {
    const Config& config = parts.config;
    if (ports.client.port != 0) {
        // A listener on all addresses is reached at the host that the other brokers use.
        const bool is_any = ports.client.host == "0.0.0.0" || ports.client.host == "::";
        const OpenPort found{is_any ? config.advertised_raft_host() : ports.client.host,
                             ports.client.port};
        parts.text_address = found.text();
    }
    if (!config.kafka_port && !listeners.empty()) {
        parts.kafka_address = listeners.front().advertised;
    } else if (ports.kafka.port != 0) {
        parts.kafka_port =
            config.kafka_advertise_port != 0 ? config.kafka_advertise_port : ports.kafka.port;
        parts.kafka_address = OpenPort{config.advertised_kafka_host(), parts.kafka_port}.text();
    }
}

}  // namespace walrus::node
