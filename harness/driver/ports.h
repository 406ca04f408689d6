// TCP ports for the servers that a driver starts.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "harness/driver/file_descriptor.h"
#include "walrus/base/random.h"
#include "walrus/base/result.h"

namespace walrus::harness {

// Draws ports that nobody listens at, at this moment, all different.
//
// A server that is killed and started again wants its ports back.  So they are none of those that
// the kernel gives to outgoing connections: a client that looks for the dead server would sooner or
// later be given its port.  For the same reason they are reserved while the picker lives: a run
// beside this one does not take them, whether or not somebody listens.
class PortPicker {
public:
    explicit PortPicker(Random& random);

    Result<std::uint16_t> next();

private:
    // False: another picker has it.
    bool reserve(std::uint16_t port);

    std::vector<FileDescriptor> reservations_;
    std::uint16_t first_;
    std::uint16_t end_;
    std::uint16_t last_ = 0;  // Of the last call: the next one is behind it.
};

bool accepts_connections(const std::string& host, std::uint16_t port);

// "host:port".
std::string address_text(const std::string& host, std::uint16_t port);

}  // namespace walrus::harness
