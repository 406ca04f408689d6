#include "walrus/node/admin/allowed_hosts.h"

#include <arpa/inet.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "walrus/node/kafka/listener.h"

namespace walrus::node {
namespace {

// Returns a DNS name in lower case and without the final dot.
std::string normalized(std::string_view name) {
    std::string result(name.ends_with('.') ? name.substr(0, name.size() - 1) : name);
    for (char& c : result)
        if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
    return result;
}

// Removes ":PORT", and the brackets around an IPv6 address.
std::string_view without_port(std::string_view host) {
    const std::size_t colon = host.find_last_not_of("0123456789");
    const bool has_one_colon = host.find(':') == colon;
    if (colon != std::string_view::npos && host[colon] == ':' &&
        (has_one_colon || host.starts_with('[')))
        host = host.substr(0, colon);
    return host.starts_with('[') && host.ends_with(']') ? host.substr(1, host.size() - 2) : host;
}

bool is_ip_address(const std::string& host) {
    in6_addr parsed{};
    const std::string without_zone = host.substr(0, host.find('%'));
    return ::inet_pton(AF_INET, host.c_str(), &parsed) == 1 ||
           ::inet_pton(AF_INET6, without_zone.c_str(), &parsed) == 1;
}

}  // namespace

AllowedHosts::AllowedHosts(const Config& config) {
    const auto add = [this](std::string_view name) {
        if (!name.empty()) patterns_.push_back(normalized(name));
    };
    std::array<char, 256> own_name{};
    if (::gethostname(own_name.data(), own_name.size() - 1) == 0) add(own_name.data());
    for (const std::string* name :
         {&config.admin_host, &config.client_host, &config.kafka_host, &config.raft_host,
          &config.kafka_advertise_host, &config.raft_advertise_host})
        add(*name);
    if (const auto listeners = kafka::parse_listeners(config.kafka_listeners))
        for (const kafka::Listener& listener : *listeners) {
            add(listener.host);
            add(without_port(listener.advertised));
        }
    for (const std::string& pattern : config.admin_allowed_hosts) add(pattern);
}

bool AllowedHosts::allows(std::string_view host_header) const {
    const std::string host = normalized(without_port(host_header));
    // A browser always sends a name, so an empty header cannot come from a web page.
    if (host.empty() || is_ip_address(host)) return true;
    return std::ranges::any_of(patterns_, [&host](std::string_view pattern) {
        return pattern.starts_with('*') ? host.ends_with(pattern.substr(1)) : host == pattern;
    });
}

}  // namespace walrus::node
