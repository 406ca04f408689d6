// Network: the links between the nodes of a system and its clients, which can be cut and mended.
//
// What is cut is silent: nothing is refused, packets (or, of a proxy, bytes) just do not arrive.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "harness/driver/node_place.h"
#include "harness/resilience/network/links.h"
#include "harness/scenario/network_kind.h"
#include "walrus/base/result.h"

namespace walrus::harness {

struct LinkState {
    bool cut = false;
    std::uint64_t delay_ns = 0;     // Of every byte; proxy only.
    std::uint64_t bytes_per_s = 0;  // Of each connection; 0: no limit; proxy only.
    bool resets = false;            // Data that arrives resets its connection; proxy only.
};

// The bytes with which some data starts.  An empty element stands for any byte.
using BytePattern = std::vector<std::optional<std::uint8_t>>;

// What a probe of such a link carries: enough to show that it is throttled.
std::uint64_t probe_bytes(const LinkState& state);

// Used by the thread that made it, which outlives it.
class Network {
public:
    virtual ~Network() = default;

    virtual NetworkKind kind() const = 0;
    virtual std::uint32_t nodes() const = 0;
    // What is in it is valid as long as the network.
    virtual NodePlace place(std::uint32_t node) = 0;
    // All at once, from now on.  kUnsupported: not what this network can do; nothing was changed.
    virtual Status set(std::span<const Link> links, const LinkState& state) = 0;
    // Sends something along each link and returns which of it arrived; `false` means that it was
    // seen to be dropped.  kTimeout: neither was seen.
    virtual Result<std::vector<bool>> probe(std::span<const Link> links) = 0;
    // Packets that were dropped (proxy: times that bytes were held back) on these links so far.
    virtual Result<std::uint64_t> dropped(std::span<const Link> links) = 0;
    // Returns the number of bytes that each node has sent to other nodes.  It may also be called
    // by threads that the creating thread started later.
    virtual Result<std::vector<std::uint64_t>> peer_bytes() = 0;
    // Runs `work` in the node's network namespace, and waits for it.
    virtual Status run_inside(Party /*node*/, const std::function<Status()>& /*work*/) {
        return Error{Errc::kUnsupported, "this needs network = \"namespaces\""};
    }

    // Holds back the next data of a client to `node` that starts with `pattern`, and everything
    // that follows it on the same connection.  Other connections are not affected.
    virtual Status trap_connection(Party /*node*/, const BytePattern& /*pattern*/) {
        return Error{Errc::kUnsupported, "only a proxy can delay a single connection"};
    }
    // Returns the size of the data that the trap has caught, or 0 while it has caught none.
    virtual std::size_t trapped_bytes(Party /*node*/) { return 0; }
    // Removes the trap and delivers the data, even if the client has closed the connection.
    virtual void release_connection(Party /*node*/) {}
};

// kUnsupported, with the reason: not allowed or not installed here.  Of kAuto: a proxy then, with
// the reason in `warning`.  A network of namespaces takes the calling thread, and all that it
// starts from now on, to the clients' side.
Result<std::unique_ptr<Network>> make_network(NetworkKind kind, std::uint32_t nodes,
                                              std::string& warning);

// Sets `state` on links, and shows it: probes pass before (on those that no other fault has cut);
// after a cut none passes on these links and all still do on the others that did.  Returns what
// was seen.
Result<std::string> break_links(Network& network, std::span<const Link> links,
                                const LinkState& state);
// Mends the links and shows it by probes.
Result<std::string> mend_links(Network& network, std::span<const Link> links);

}  // namespace walrus::harness
