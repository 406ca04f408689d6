#include "walrus/node/access/address_range.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <sys/socket.h>

#include <algorithm>
#include <bit>
#include <string>

#include "walrus/base/text.h"
#include "walrus/node/access/acl_tokens.h"

namespace walrus::node {
namespace {

constexpr IpAddress kAnyIpv4 = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xFF, 0xFF, 0, 0, 0, 0};
constexpr IpAddress kAnyIpv6 = {};
constexpr std::size_t kIpv4Offset = 12;
constexpr unsigned kIpv4Bits = 32;
constexpr unsigned kIpv6Bits = 128;

bool is_ipv4(const IpAddress& address) {
    return std::equal(address.begin(), address.begin() + kIpv4Offset, kAnyIpv4.begin());
}

// Returns the addresses whose first `prefix_bits` (of 128) are those of `address`.
AddressRange block_of(const IpAddress& address, unsigned prefix_bits) {
    AddressRange range;
    for (unsigned i = 0; i < address.size(); ++i) {
        const unsigned fixed = std::min(prefix_bits - std::min(prefix_bits, i * 8), 8U);
        const unsigned free_bits = 0xFFU >> fixed;
        range.first[i] = static_cast<std::uint8_t>(address[i] & ~free_bits);
        range.last[i] = static_cast<std::uint8_t>(address[i] | free_bits);
    }
    return range;
}

// Parses "8" or "255.0.0.0".
std::optional<unsigned> parse_ipv4_prefix(std::string_view text) {
    if (const auto bits = parse_number<unsigned>(text))
        return *bits <= kIpv4Bits ? bits : std::nullopt;
    const auto mask = parse_ip_address(text);
    if (!mask || !is_ipv4(*mask)) return std::nullopt;
    std::uint32_t value = 0;
    for (std::size_t i = kIpv4Offset; i < mask->size(); ++i) value = value << 8U | (*mask)[i];
    if (std::countl_one(value) != std::popcount(value)) return std::nullopt;
    return static_cast<unsigned>(std::popcount(value));
}

std::optional<AddressRange> parse_cidr(std::string_view base, std::string_view prefix) {
    const auto address = parse_ip_address(base);
    if (!address) return std::nullopt;
    if (base.find(':') == std::string_view::npos) {
        const auto bits = parse_ipv4_prefix(prefix);
        if (!bits) return std::nullopt;
        return block_of(*address, kIpv6Bits - kIpv4Bits + *bits);
    }
    const auto bits = parse_number<unsigned>(prefix);
    if (!bits || *bits > kIpv6Bits) return std::nullopt;
    return block_of(*address, *bits);
}

// Parses "10.0.*" or "10.0.*.*".
std::optional<AddressRange> parse_wildcard(std::string_view text) {
    if (std::ranges::count(text, '.') > 3) return std::nullopt;
    while (text.ends_with(".*")) text.remove_suffix(2);
    const auto octets = std::ranges::count(text, '.') + 1;
    std::string base(text);
    for (auto i = octets; i < 4; ++i) base += ".0";
    return parse_cidr(base, std::to_string(octets * 8));
}

std::optional<AddressRange> parse_range(std::string_view text) {
    if (const auto address = parse_ip_address(text)) {
        // Servers listen on these addresses, but no client connects from them.
        if (*address == kAnyIpv4 || *address == kAnyIpv6) return std::nullopt;
        return AddressRange{*address, *address};
    }
    if (text.ends_with(".*")) return parse_wildcard(text);
    if (const std::size_t dash = text.find('-'); dash != std::string_view::npos) {
        const auto first = parse_ip_address(text.substr(0, dash));
        const auto last = parse_ip_address(text.substr(dash + 1));
        if (!first || !last || *first > *last || is_ipv4(*first) != is_ipv4(*last))
            return std::nullopt;
        return AddressRange{*first, *last};
    }
    const std::size_t slash = text.rfind('/');
    if (slash == std::string_view::npos) return std::nullopt;
    return parse_cidr(text.substr(0, slash), text.substr(slash + 1));
}

}  // namespace

std::optional<IpAddress> parse_ip_address(std::string_view text) {
    if (text.starts_with('/')) text.remove_prefix(1);
    if (text.find_first_of(std::string_view("/\0", 2)) != std::string_view::npos)
        return std::nullopt;
    if (text.starts_with('[') && text.ends_with(']')) text = text.substr(1, text.size() - 2);
    const bool is_v6 = text.find(':') != std::string_view::npos;
    const std::string plain(is_v6 ? text.substr(0, text.find('%')) : text);
    IpAddress address = kAnyIpv4;
    const int parsed = is_v6 ? ::inet_pton(AF_INET6, plain.c_str(), address.data())
                             : ::inet_pton(AF_INET, plain.c_str(), &address[kIpv4Offset]);
    return parsed == 1 ? std::optional(address) : std::nullopt;
}

bool AddressRange::contains(const IpAddress& address) const {
    return first <= address && address <= last && is_ipv4(address) == is_ipv4(first);
}

Result<std::vector<AddressRange>> parse_hosts(std::string_view text) {
    std::vector<AddressRange> ranges;
    std::vector<std::string> hosts = split_list(normalize_spaces(text));
    if (hosts.empty()) hosts.emplace_back();
    for (std::string& host : hosts) {
        if (to_keyword(host) == "localhost") {
            ranges.push_back(parse_range("127.0.0.0/8").value());
            host = "::1";
        }
        const auto range = parse_range(host);
        if (!range)
            return Error{Errc::kInvalidArgument,
                         fmt::format("host '{}' can match no client; use an IP address without a "
                                     "port, a CIDR block such as 10.0.0.0/8, localhost, or * for "
                                     "any host (host names are not resolved)",
                                     host)};
        ranges.push_back(*range);
    }
    return ranges;
}

}  // namespace walrus::node
