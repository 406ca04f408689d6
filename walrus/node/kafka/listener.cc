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
        std::istringstream lines{node.id == cluster.self ? advertised_lines({*listener})
                                                         : std::string(broker.notebook()->read(
                                                               broker::listeners_note(node.id)))};
        for (std::string name, address; lines >> name >> address;)
            if (name == listener->name && split_address(address, node.kafka_host, node.kafka_port))
                cluster.brokers.push_back(node);
    }
    return cluster;
}

}  // namespace walrus::node::kafka
