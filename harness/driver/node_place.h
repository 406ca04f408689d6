// NodePlace: where a node of a system is to live, when somebody made a place for it.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "walrus/base/result.h"

namespace walrus::harness {

class RemoteHost;  // harness/hosts/remote_host.h

// A network namespace, a disk; what is left as it is, the system decides.
struct NodePlace {
    // Words before the server's own command line, an absolute path first, such as
    // {"/usr/sbin/ip", "netns", "exec", "n1"}.  They must become the server, not start it: faults
    // act on the process that was started.
    std::vector<std::string> command_prefix = {};
    // Its address, at which the harness and the other nodes reach it.
    std::string host = "127.0.0.1";
    // An existing directory for its data, and nothing else; "": one in the system's directory.
    std::string data = {};
    // Returns the port at `host` where everybody else must look for what the node listens for at
    // `port`: it has to advertise that one.  Always the same for the same port.  Null: it is
    // `port`.
    std::function<Result<std::uint16_t>(std::uint16_t port)> door = {};
    // To be called with the pid of the node's process, whenever it was started.  Null: no need.
    std::function<void(pid_t pid)> started = {};
    // The directories in `data` that are separate disks.  It is empty if the node has one disk.
    std::vector<std::string> disks = {};
    std::string hostname = {};  // The DNS name of `host`, if it has one.
    // The machine that runs the node.  It is null for the machine of the harness.
    std::shared_ptr<RemoteHost> remote = {};

    // Returns the name or address that the node must advertise to its peers.
    const std::string& advertised_host() const { return hostname.empty() ? host : hostname; }
};

}  // namespace walrus::harness
