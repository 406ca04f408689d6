// SealCoordinator: ends a segment whose leader is gone, as a pure state machine.
//
// BeginSeal has given it the epoch.  It fences F replicas, takes the longest durable length among
// them, copies the missing tail until A hold it, and then has a result for the Seal command.  Any
// node may run it, any number at once, and each may crash: only one Seal passes the comparison of
// epochs, and no clock is involved.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "walrus/cluster/metadata/metadata.h"
#include "walrus/cluster/segments/output.h"
#include "walrus/cluster/segments/sealing/tail_copier.h"

namespace walrus::cluster {

struct CoordinatorOptions {
    std::uint32_t resend_ticks = 2;
    // So long the members are waited for; then also other nodes become holders.
    std::uint32_t patience_ticks = 10;
    std::uint64_t max_message_bytes = std::uint64_t{1} << 20;
};

class SealCoordinator {
public:
    // `segment` is sealing in the epoch of this coordinator's BeginSeal.
    SealCoordinator(const CoordinatorOptions& options, NodeId self, TopicId topic,
                    const Segment& segment);

    // Nodes without a copy that may become holders, best first.
    void set_spares(std::vector<ReplicaId> spares) { spares_ = std::move(spares); }
    // Sets the brokers with a full disk, to which a copy may never finish.
    void set_full(std::set<NodeId> brokers) { full_ = std::move(brokers); }
    // Sets the brokers that are down, but that the Seal command may name as complete replicas.
    void set_down(std::set<NodeId> brokers) { down_ = std::move(brokers); }
    // How many nodes serve now: A holders are enough, or fewer when fewer nodes live.
    void set_serving(std::size_t nodes);

    void start(Output& out);
    void tick(Output& out);
    void on(NodeId from, const FenceReply& reply, Output& out);
    void on(NodeId from, const AppendReply& reply, Output& out);
    void on(NodeId from, const ReadReply& reply, Output& out);

    struct Found {
        SealedContent content = {};
        std::vector<ReplicaId> holders = {};
    };
    // What to seal, once it is known.
    std::optional<Found> found() const;
    // A newer epoch exists: this coordinator has lost.
    bool superseded() const { return superseded_; }
    // F replicas are fenced and the length is known.
    bool fenced() const { return end_.has_value(); }
    // The length that it will seal; nothing before fenced().
    std::optional<std::uint64_t> length() const;
    bool heard(NodeId node) const { return replies_.contains(node); }
    // Replies that count towards F so far.
    std::uint32_t fenced_count() const;
    // Enough replicas answered, but some may have lost what they had answered for.
    bool blocked_by_loss() const;
    bool heard_all() const { return replies_.size() == segment_.replicas.size(); }
    // The longest readable prefix among all replies: what an unclean seal could keep.
    std::optional<Found> salvage() const;

    // All of the state as bytes.  For comparing.
    void append_state(std::string& out) const;

    SegmentKey key() const { return key_; }
    Epoch epoch() const { return segment_.epoch; }

private:
    void decide(Output& out);
    void add_target(const ReplicaId& target, Output& out);
    void add_spares(Output& out);
    // Returns true if copies have been running for a while, and all of them go to full disks.
    bool waits_for_space() const;
    // Returns the replicas on down brokers that must have acknowledged the whole segment.
    std::vector<ReplicaId> complete_down_replicas() const;
    std::uint64_t least_length() const;
    // The reply whose copy is the segment's content.
    std::map<NodeId, FenceReply>::const_iterator best_reply() const;
    // Whether it is named as a holder without having proved it: only by a mutant.
    bool believed(NodeId node) const;

    CoordinatorOptions options_;
    NodeId self_;
    SegmentKey key_;
    Segment segment_;
    std::vector<ReplicaId> spares_;
    std::set<NodeId> full_;
    std::set<NodeId> down_;
    std::size_t enough_;
    std::map<NodeId, FenceReply> replies_;  // Of registered disks only.
    std::optional<Mark> end_;
    std::optional<ReplicaId> source_;
    std::vector<TailCopier> copiers_;
    std::uint32_t ticks_ = 0;
    Backoff fence_requests_;  // It counts rounds of CoordinatorOptions::resend_ticks.
    bool superseded_ = false;
};

}  // namespace walrus::cluster
