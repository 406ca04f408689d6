// Which process holds the other end of a connection on this machine.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <map>
#include <optional>

namespace walrus::harness {

// Of the candidates (pid -> anything), the one that holds the TCP socket with local address
// 127.0.0.1:`port`, connected to 127.0.0.1:`remote_port`.  Nothing: none of them, or it is closed.
std::optional<pid_t> owner_of_connection(std::uint16_t port, std::uint16_t remote_port,
                                         const std::map<pid_t, std::uint32_t>& candidates);

}  // namespace walrus::harness
