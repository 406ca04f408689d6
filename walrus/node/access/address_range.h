// IP addresses and address ranges, for the host of an ACL.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "walrus/base/result.h"

namespace walrus::node {

// An IPv6 address in network byte order.  An IPv4 address has its IPv4-mapped form, so that a
// client has the same address at an IPv4 socket and at a dual-stack socket.
using IpAddress = std::array<std::uint8_t, 16>;

// Parses an IPv4 or IPv6 address.  Brackets, a zone ("%eth0") and Java's leading "/" are ignored.
std::optional<IpAddress> parse_ip_address(std::string_view text);

// The addresses from `first` to `last`, both included.
struct AddressRange {
    IpAddress first = {};
    IpAddress last = {};

    // An IPv6 range such as ::/0 does not contain IPv4 addresses.
    bool contains(const IpAddress& address) const;
};

// Parses a comma-separated list of hosts.  Each host is an address, "localhost", a CIDR block
// ("10.0.0.0/8", "10.0.0.0/255.0.0.0", "fd00::/8"), a range ("10.0.0.1-10.0.0.9") or an IPv4
// wildcard ("10.0.*").  Fails with kInvalidArgument if a host can match no client.
Result<std::vector<AddressRange>> parse_hosts(std::string_view text);

}  // namespace walrus::node
