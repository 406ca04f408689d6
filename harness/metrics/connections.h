// Reads the kernel's statistics of TCP connections.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <map>
#include <string>

namespace walrus::harness {

// The sending half of one TCP connection, from its start or between two observations.
struct ConnectionUse {
    std::string name;                       // "10.0.0.1:40312 to 10.0.0.2:9092".
    std::uint64_t sent_bytes = 0;           // Only bytes that the other host acknowledged count.
    std::uint64_t sending_ns = 0;           // The time with unsent or unacknowledged data.
    std::uint64_t receiver_limited_ns = 0;  // The part of it in which the receiver had no space.
    std::uint64_t unsent_bytes = 0;         // Bytes that waited for the network when observed.
};

// Returns the established connections in the network namespace of `pid`, by their sockets' inodes.
// The result is empty if the caller may not enter that namespace.
std::map<std::uint64_t, ConnectionUse> observe_connections(pid_t pid);

}  // namespace walrus::harness
