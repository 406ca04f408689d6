// A name server for the nodes' host names, whose responses can be delayed for each node.
#pragma once

#include <netinet/in.h>

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "harness/driver/file_descriptor.h"
#include "harness/resilience/network/network.h"

namespace walrus::harness {

// It listens on the loopback address of each namespace, so that no network fault affects it.
class DnsServer {
public:
    // Gives each place a host name.  The calling thread enters private mounts, in which the
    // resolver's configuration is replaced by files in `directory`.
    static Result<std::unique_ptr<DnsServer>> start(Network& network, const std::string& directory,
                                                    std::vector<NodePlace>& places);

    // Adds to the delay of the node's later queries.  A negative value takes a delay back.
    void add_delay(std::uint32_t node, std::int64_t delay_ns);
    // Returns how many of the node's queries for the name of a node were delayed.
    std::uint64_t delayed_queries(std::uint32_t node) const;

private:
    struct Listener {
        FileDescriptor socket = {};
        std::int64_t delay_ns = 0;
        std::uint64_t delayed_queries = 0;
    };
    struct Response {
        int socket = -1;
        sockaddr_in to = {};
        std::string bytes = {};
    };

    // Adds a listener in the calling thread's namespace.
    Status listen();
    void serve(const std::stop_token& stop);
    // Reads one query, if there is one, and queues its response.
    void receive(Listener& listener);

    std::map<std::string, in_addr> addresses_;  // By host name, with a dot at its end.
    mutable std::mutex mutex_;                  // Guards the delays and counts of the listeners.
    std::vector<Listener> listeners_;  // One for each node, and then the clients' listener.
    std::multimap<std::uint64_t, Response> responses_;  // By the time at which they are due.
    std::jthread thread_;
};

}  // namespace walrus::harness
