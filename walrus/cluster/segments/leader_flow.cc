// How a leader finds out that batches were lost on their way to a follower.
//
// A batch that is not acknowledged is usually still in a queue, and sending it again would make
// that queue longer.  So the leader sends a probe, which is an append without batches.  The probe
// arrives after the batches, and only the follower's report of a gap causes a resend.
#include <algorithm>
#include <utility>

#include "walrus/base/coverage_mark.h"
#include "walrus/cluster/metadata/mutants.h"
#include "walrus/cluster/segments/segment_leader.h"

namespace walrus::cluster {
namespace {

// One rejected probe follows from any reconnection.  After the second, the link is not the cause.
constexpr std::uint32_t kRejectedProbesOfStall = 2;

}  // namespace

void SegmentLeader::resume(NodeId node, Output& out) {
    for (Peer& each : peers_)
        if (each.id.node == node) send_batches(each, out);
}

bool SegmentLeader::is_delayed_by_link() const {
    return !fenced_ && std::ranges::any_of(peers_, [](const Peer& each) {
        return each.flow && !each.lost && each.presence != Presence::kAbsent &&
               each.rejected_probes < kRejectedProbesOfStall && each.flow->is_delayed_by_link();
    });
}

void SegmentLeader::rewind(Peer& peer, std::uint64_t length) {
    reached<"a leader resends batches">();
    peer.next = length;
    if (peer.flow) peer.flow->rewind(length);
}

void SegmentLeader::track_reply(Peer& peer, const AppendReply& reply) {
    const bool is_accepted = reply.status == AppendStatus::kOk;
    if (!is_accepted && std::exchange(peer.has_open_probe, false)) ++peer.rejected_probes;
    if (!is_accepted) return;
    const bool has_arrived = peer.flow && peer.flow->responded(reply.length, reply.durable_length);
    if (!has_arrived && reply.durable_length <= peer.durable) return;
    peer.probes.reset();
    peer.has_open_probe = false;
    peer.rejected_probes = 0;
}

void SegmentLeader::tick_unacknowledged(Peer& peer, Output& out) {
    const NodeId self = segment_.leader.node;
    SendFlow* const flow = peer.flow.get();
    if (flow == nullptr || !flow->is_delayed_by_link() ||
        peer.rejected_probes >= kRejectedProbesOfStall)
        ++peer.idle_ticks;
    if (mutant_on(Mutant::kResendsOnTimeout)) {
        if (!peer.probes.tick(options_.resend_ticks, options_.resend_ticks)) return;
        rewind(peer, peer.durable);
        peer.gap_at = ~std::uint64_t{0};
        return send_batches(peer, out);
    }
    if (flow != nullptr && flow->take_ping())
        out.messages.push_back(
            {self, peer.id.node, ConfirmRequest{key_, segment_.epoch, kPingRound}});
    if (peer.next <= peer.durable) return send_batches(peer, out);
    if (!peer.probes.tick(options_.resend_ticks, options_.trouble_ticks)) return;
    if (flow != nullptr && flow->is_in_moving_queue(options_.resend_ticks))
        return peer.probes.reset();

    const std::size_t index = window_index(peer.next);
    const Mark& sent_end = index == window_.size() ? end_ : window_[index].before;
    if (sent_end.length != peer.next) return fall_behind(peer);
    peer.has_open_probe = true;
    peer.gap_at = ~std::uint64_t{0};
    out.messages.push_back({self, peer.id.node, request_at(sent_end)});
}

}  // namespace walrus::cluster
