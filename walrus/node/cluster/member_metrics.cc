// What /metrics says of a cluster.
#include <cstdint>
#include <string>

#include "walrus/node/admin/exposition.h"
#include "walrus/node/cluster/cluster_facts.h"
#include "walrus/node/cluster/member_admin.h"

namespace walrus::node {

std::string MemberAdmin::metrics(const ClusterFacts& facts) const {
    Exposition out;
    const auto log = member_.metadata_facts();
    const bool is_controller = member_.controller() == member_.identity().node;
    out.one("walrus_raft_term", kGauge, "Term of the metadata log.", log.term);
    out.one("walrus_raft_commit_index", kGauge, "Last committed entry.", log.commit_index);
    out.one("walrus_raft_applied_index", kGauge, "Last applied entry.", log.applied_index);
    out.one("walrus_is_controller", kGauge, "1 on the node that leads the metadata log.",
            is_controller ? 1 : 0);
    out.one("walrus_raft_leader", kGauge, "Node that leads the metadata log; 0: none is known.",
            member_.controller());
    out.one("walrus_nodes", kGauge, "Nodes of the cluster.", facts.nodes);
    out.one("walrus_live_nodes", kGauge, "Of them, those that serve.", facts.live_nodes);
    out.one("walrus_segments", kGauge, "Segments of all topics.", facts.segments);
    out.one("walrus_segments_led", kGauge, "Open segments that this node leads.",
            facts.segments_led);
    out.one("walrus_under_replicated_segments", kGauge, "Segments with too few live copies.",
            facts.under_replicated);
    out.one("walrus_topics_without_leader", kGauge, "Topics that nobody can append to now.",
            facts.without_leader);
    out.one("walrus_damaged_copies", kGauge,
            "This node's copies of segments that cannot be read whole, and are not replaced yet.",
            member_.damaged_copies());
    const net::PeerStats& peers = transport_.stats();
    out.one("walrus_peer_sent_frames_total", kCounter, "Frames to other nodes.", peers.sent_frames);
    out.one("walrus_peer_received_frames_total", kCounter, "Frames of other nodes.",
            peers.received_frames);
    out.one("walrus_peer_sent_bytes_total", kCounter, "Bytes to other nodes.", peers.sent_bytes);
    out.one("walrus_peer_received_bytes_total", kCounter, "Bytes of other nodes.",
            peers.received_bytes);
    out.family("walrus_peer_dropped_frames_total", kCounter, "Frames that were not sent.");
    out.sample({{"reason", "unconnected"}}, peers.dropped_unconnected);
    out.sample({{"reason", "full"}}, peers.dropped_full);
    out.one("walrus_peer_disconnects_total", kCounter, "Lost connections to other nodes.",
            peers.disconnects);
    out.family("walrus_peer_connected", kGauge, "1 for each node that frames can be sent to.");
    for (const net::PeerStatus& peer : transport_.peers())
        out.sample({{"node", std::to_string(peer.peer)}}, peer.is_connected ? 1 : 0);
    out.family("walrus_peer_certificate_expiry_timestamp_seconds", kGauge,
               "When this node's certificate for its peers ends, since 1970.");
    if (const std::int64_t end_s = transport_.tls_expires_s(); end_s != 0)
        out.sample({}, static_cast<double>(end_s));
    return out.take();
}

}  // namespace walrus::node
