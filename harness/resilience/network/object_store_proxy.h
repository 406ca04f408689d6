// The proxy between each node and the object store, which can delay, fail and cut its requests.
#pragma once

#include <cstdint>
#include <memory>

#include "harness/resilience/network/network.h"

namespace walrus::harness {

// Each node connects to a port on the loopback address of its own network namespace, so no fault
// of the network affects this path.
class ObjectStoreProxy {
public:
    // The object store listens at `store_port` of the calling thread's loopback address.  `network`
    // may be null.
    static Result<std::unique_ptr<ObjectStoreProxy>> start(Network* network, std::uint32_t nodes,
                                                           std::uint16_t store_port);
    virtual ~ObjectStoreProxy() = default;

    virtual std::uint16_t port(std::uint32_t node) const = 0;
    // The delay applies to the responses, and everything else to both directions.  With `resets`,
    // an open connection loses its next response, and new ones get the HTTP status 503.
    virtual void set(std::uint32_t node, const LinkState& state) = 0;
    // Forwards the node's requests after `delay_ns`.  Unlike delayed responses, that does not limit
    // the rate of a download.  The next set() removes the delay.
    virtual void delay_requests(std::uint32_t node, std::uint64_t delay_ns) = 0;
    // Returns a number that grows whenever the node's traffic is forwarded, held or rejected.
    virtual std::uint64_t activity(std::uint32_t node) = 0;
};

}  // namespace walrus::harness
