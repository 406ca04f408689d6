// Which network a system's nodes and clients get, so that it can be cut
// (harness/resilience/network).
#pragma once

#include <string_view>

namespace walrus::harness {

enum class NetworkKind {
    kNone,        // Nodes and clients share the machine's own; nothing can be cut.
    kNamespaces,  // Of each node its own, in the kernel; packets are dropped.
    kProxy,       // A program between them, which holds bytes back.  Needs no rights.
    kAuto,        // kNamespaces where that is allowed, else kProxy.
    kHosts,       // The network between the hosts of --hosts.  A scenario cannot name it.
};
// "none", "namespaces", "proxy", "auto".
std::string_view network_name(NetworkKind kind);

}  // namespace walrus::harness
