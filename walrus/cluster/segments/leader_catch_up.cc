// How a leader brings a follower up to date that was absent for a while.
//
// The batches that are no longer in memory are read from the leader's own replica, one piece at a
// time, and sent as ordinary appends of the leader's epoch.  The follower cannot tell them from a
// repeated message, so the protocol's invariants are not affected.
#include <algorithm>
#include <utility>

#include "walrus/base/coverage_mark.h"
#include "walrus/cluster/segments/segment_leader.h"

namespace walrus::cluster {

const SegmentLeader::Peer* SegmentLeader::follower(NodeId node) const {
    const auto found =
        std::ranges::find_if(peers_, [&](const Peer& peer) { return peer.id.node == node; });
    return found == peers_.end() || node == segment_.leader.node ? nullptr : &*found;
}

void SegmentLeader::set_absent(NodeId node) {
    for (Peer& peer : peers_) {
        if (&peer != follower(node) || peer.presence == Presence::kAbsent) continue;
        if (peer.presence == Presence::kPresent)
            peer.durable_bytes = end_.bytes - bytes_between(peer.durable, end_.length);
        peer.presence = Presence::kAbsent;
        if (peer.flow) peer.flow->rewind(0);
        prune();
    }
}

void SegmentLeader::note_boot(NodeId node, BootId boot) {
    for (Peer& peer : peers_) {
        if (peer.id.node != node) continue;
        if (std::exchange(peer.boot, boot) != boot) peer.has_restarted = true;
        if (peer.has_restarted) peer.told = 0;
    }
}

void SegmentLeader::fall_behind(Peer& peer) {
    reached<"a follower falls behind">();
    // The leader's own replica is the source of every catch-up.
    peer.lost = peer.id.node == segment_.leader.node || peer.presence != Presence::kPresent;
    if (!peer.lost) set_absent(peer.id.node);
}

bool SegmentLeader::is_absent(NodeId node) const {
    const Peer* peer = follower(node);
    return peer != nullptr && peer->presence == Presence::kAbsent;
}

bool SegmentLeader::is_lagging(NodeId node) const {
    const Peer* peer = follower(node);
    return peer != nullptr && peer->presence != Presence::kPresent && peer->durable < end_.length;
}

std::uint64_t SegmentLeader::lag_bytes(NodeId node) const {
    const Peer* peer = follower(node);
    return peer != nullptr && is_lagging(node) ? end_.bytes - peer->durable_bytes : 0;
}

bool SegmentLeader::has_catch_up() const {
    return !fenced_ && std::ranges::any_of(peers_, [](const Peer& peer) {
        return peer.presence == Presence::kCatchingUp && !peer.lost;
    });
}

void SegmentLeader::begin_catch_up(NodeId node, Output& out) {
    reached<"a follower catches up from disk">();
    for (Peer& peer : peers_) {
        if (&peer != follower(node) || peer.presence != Presence::kAbsent) continue;
        peer.is_far_behind = lag_bytes(node) > options_.max_catch_up_bytes;
        peer.presence = is_lagging(node) ? Presence::kCatchingUp : Presence::kPresent;
        peer.idle_ticks = peer.catch_up_ticks = 0;
        peer.probes.reset();
        if (peer.presence == Presence::kCatchingUp && !peer.lost && !fenced_) probe(peer, out);
    }
}

void SegmentLeader::probe(Peer& peer, Output& out) {
    peer.is_probed = true;
    peer.is_reading = false;
    tell(peer, out);
}

void SegmentLeader::on_catch_up(Peer& peer, const AppendReply& reply, Output& out) {
    if (peer.presence != Presence::kCatchingUp) return;
    // A power cut has taken records for which the follower has answered.
    peer.lost = peer.lost || reply.length < peer.durable || reply.length > end_.length;
    if (peer.lost) return;
    // Any other reply acknowledges batches before the probe, and more of them may be on their way.
    const bool responds_to_probe = reply.status == AppendStatus::kGap || reply.length >= peer.next;
    if (responds_to_probe && std::exchange(peer.is_probed, false)) {
        rewind(peer, reply.length);
        peer.piece_end = 0;
    }
    const std::uint64_t in_memory = window_.empty() ? end_.length : window_[0].before.length;
    send_batches(peer, out);
    if (peer.durable < in_memory || peer.next < end_.length) return;
    peer.presence = Presence::kPresent;
    peer.idle_ticks = 0;
    prune();
}

void SegmentLeader::read_for(Peer& peer, Output& out) const {
    if (peer.durable < peer.piece_end || (peer.flow && !peer.flow->acquire())) return;
    peer.is_reading = true;
    const NodeId self = segment_.leader.node;
    out.messages.push_back({self, self,
                            ReadRequest{.key = key_,
                                        .epoch = segment_.epoch,
                                        .first = peer.next,
                                        .max_bytes = options_.max_message_bytes}});
}

void SegmentLeader::on(NodeId from, const ReadReply& reply, Output& out) {
    if (from != segment_.leader.node || reply.epoch != segment_.epoch || fenced_) return;
    for (Peer& peer : peers_) {
        const bool is_awaited = peer.presence == Presence::kCatchingUp && peer.is_reading &&
                                !peer.lost && peer.next == reply.first;
        if (!is_awaited) continue;
        peer.is_reading = false;
        peer.lost = reply.status != ReadStatus::kOk || reply.batches.empty();
        if (peer.lost) continue;
        AppendRequest request = request_at({.length = reply.first, .chain = reply.prev_chain});
        request.batches = reply.batches;
        std::uint64_t bytes = 0;
        for (const Batch& batch : reply.batches) {
            peer.next += batch.records;
            bytes += cost_bytes(batch);
        }
        if (peer.flow) peer.flow->sent(peer.next, bytes);
        peer.piece_end = peer.next;
        peer.idle_ticks = 0;
        out.messages.push_back({from, peer.id.node, std::move(request)});
        send_batches(peer, out);
    }
}

void SegmentLeader::tick_catch_up(Peer& peer, Output& out) {
    if (++peer.catch_up_ticks >= options_.catch_up_ticks) peer.is_far_behind = true;
    // A piece is large and may wait for two disks, so it is not repeated as soon as a probe.
    const bool is_due = peer.is_probed
                            ? peer.probes.tick(options_.resend_ticks, options_.trouble_ticks)
                            : ++peer.idle_ticks % options_.trouble_ticks == 0;
    if (is_due) probe(peer, out);
}

}  // namespace walrus::cluster
