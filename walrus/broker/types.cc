#include "walrus/broker/types.h"

#include <charconv>

namespace walrus::broker {

BrokerAddress broker_address(BrokerId id, std::string_view text) {
    BrokerAddress address{.id = id};
    const std::size_t colon = text.rfind(':');
    std::string_view host = text.substr(0, colon);
    if (host.size() >= 2 && host.front() == '[' && host.back() == ']')
        host = host.substr(1, host.size() - 2);
    address.kafka_host = host;
    if (colon == std::string_view::npos) return address;
    const std::string_view port = text.substr(colon + 1);
    std::from_chars(port.data(), port.data() + port.size(), address.kafka_port);
    return address;
}

}  // namespace walrus::broker
