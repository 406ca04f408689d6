#include "walrus/node/kafka/listener.h"

#include <re2/re2.h>

#include <algorithm>
#include <sstream>

#include "walrus/broker/notes.h"

namespace walrus::node::kafka {
namespace {

bool split_address(const std::string& text, std::string& host, std::uint16_t& port) {
    static const RE2 kAddress(R"((?:\[([\w:.%]+)\]|([\w.-]+)):(\d+))");
    std::string named;
    const bool is_one = RE2::FullMatch(text, kAddress, &host, &named, &port) && port != 0;
    host += named;
    return is_one;
}

// Sets the host and port from a result of advertised_lines().  Returns false if that lacks the
// listener.
bool find_advertised(const std::string& text, const Listener& listener, broker::BrokerAddress& to) {
    std::istringstream lines(text);
    for (std::string name, address; lines >> name >> address;)
        if (name == listener.name) return split_address(address, to.kafka_host, to.kafka_port);
    return false;
}

Result<Listener> parse_listener(const std::string& text) {
    const auto wrong = [&](const std::string& why) {
        return Error{Errc::kInvalidArgument, "kafka_listeners: '" + text + "' " + why};
    };
    Listener listener;
    std::string login;
    std::string tls;
    std::string bound;
    const bool has_form = RE2::FullMatch(
        text, R"((?i)\s*([\w-]+)=(SASL_)?(?:(SSL)|PLAINTEXT)://([^=\s]+)(?:=(\S+))?\s*)",
        &listener.name, &login, &tls, &bound, &listener.advertised);
    if (listener.advertised.empty()) listener.advertised = bound;
    broker::BrokerAddress told;
    if (!has_form || !split_address(bound, listener.host, listener.port) ||
        !split_address(listener.advertised, told.kafka_host, told.kafka_port))
        return wrong(
            "must be NAME=PROTOCOL://HOST:PORT, and perhaps =ADVERTISED_HOST:PORT; protocols are "
            "PLAINTEXT, SSL, SASL_PLAINTEXT and SASL_SSL");
    if (told.kafka_host == "0.0.0.0" || told.kafka_host == "::")
        return wrong("advertises an address that nobody can reach; add =HOST:PORT");
    listener.needs_login = !login.empty();
    listener.has_tls = !tls.empty();
    return listener;
}

}  // namespace

Result<std::vector<Listener>> parse_listeners(std::string_view text) {
    std::vector<Listener> all;
    std::istringstream parts{std::string(text)};
    for (std::string part; std::getline(parts, part, ',');) {
        auto listener = parse_listener(part);
        if (!listener) return listener.error();
        if (std::ranges::find(all, listener->name, &Listener::name) != all.end())
            return Error{Errc::kInvalidArgument,
                         "kafka_listeners: two are named " + listener->name};
        all.push_back(*std::move(listener));
    }
    return all;
}

std::string advertised_lines(const std::vector<Listener>& listeners) {
    std::string lines;
    for (const Listener& each : listeners) lines += each.name + " " + each.advertised + "\n";
    return lines;
}

broker::ClusterDescription cluster_at(broker::Broker& broker, const Listener* listener) {
    broker::ClusterDescription cluster = broker.cluster();
    if (listener == nullptr || broker.notebook() == nullptr) return cluster;
    for (broker::BrokerAddress node : std::exchange(cluster.brokers, {})) {
        const std::string lines =
            node.id == cluster.self
                ? advertised_lines({*listener})
                : std::string(broker.notebook()->read(broker::listeners_note(node.id)));
        if (find_advertised(lines, *listener, node)) cluster.brokers.push_back(node);
    }
    return cluster;
}

protocol::kafka::LeaderHint hint_leader(const broker::CurrentLeader& leader,
                                        const Listener* listener,
                                        std::vector<protocol::kafka::LeaderEndpoint>& endpoints) {
    if (std::ranges::count(endpoints, leader.address.id,
                           &protocol::kafka::LeaderEndpoint::node_id) == 0) {
        broker::BrokerAddress address = leader.address;
        if (listener != nullptr && !find_advertised(leader.listeners, *listener, address))
            return {};
        if (address.kafka_port == 0) return {};
        endpoints.push_back({address.id, address.kafka_host, address.kafka_port, address.rack});
    }
    return {leader.address.id, leader.epoch};
}

}  // namespace walrus::node::kafka
