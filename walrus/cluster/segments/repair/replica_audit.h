// ReplicaAudit: keeps the metadata truthful about the replicas of one shard.
//
// It records a replica that is empty, short or corrupt, which then no longer counts.  A recorded
// replica counts again after RepairReceiver has copied it, or after the audit has read all of it.
// The audit also reads a replica before the controller leaves it as the only one of its segment.
// Nothing is recorded below cluster version 9.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>

#include "walrus/cluster/metadata/cluster_state.h"
#include "walrus/cluster/segments/copy_proof.h"

namespace walrus::cluster {

// Used by one thread at a time.  `state` must outlive the audit.
class ReplicaAudit {
public:
    // The number of proposals that the audit has in flight.
    static constexpr std::size_t kMaxProposals = 256;

    struct Host {
        ReplicaId self = {};
        BootId boot = 0;
        // Returns true if the broker's replica lacks records that it should have, or is corrupt.
        std::function<bool(const SegmentKey&, const Segment&)> lacks_records;
    };

    ReplicaAudit(const ClusterState& state, Host host);

    // Compares the broker's replica with the metadata.  The host calls it when either has changed.
    void check(const SegmentKey& key, const Segment& segment, Output& out);
    // Reads the broker's replica, and proposes the requested removal if the replica is whole.
    void on(const ProofRequest& request, Output& out);
    void on(NodeId from, const ReadReply& reply, Output& out);
    void tick(Output& out);

    // Returns false while the metadata counts a replica that is known to lack records.
    bool has_recorded_all() const;

private:
    // Returns the broker's entry as the metadata should have it, or nothing if no proposal is due.
    std::optional<ReplicaId> correction(const SegmentKey& key, const Segment& segment) const;
    // Returns true if the metadata lists the sealed replica as incomplete, but it seems whole.
    bool awaits_proof(const SegmentKey& key, const Segment& segment) const;
    ChangeReplicas record(const SegmentKey& key, const Segment& segment, ReplicaId entry) const;
    // Proposes waiting corrections, up to kMaxProposals.
    void propose_corrections(Output& out);
    // Returns the command that a successful read of the replica justifies, or nothing.
    std::optional<ChangeReplicas> proof_result(const SegmentKey& key) const;
    // Starts reading the next replica, unless a read is running.
    void start_proof(Output& out);

    const ClusterState& state_;
    const Host host_;
    std::uint64_t ticks_ = 0;
    std::set<SegmentKey> to_correct_;
    std::map<SegmentKey, std::uint64_t> proposed_;  // The value is the tick of the proposal.
    // The replicas to read, each with the request that waits for it, if there is one.
    std::map<SegmentKey, std::optional<ProofRequest>> to_prove_;
    SegmentKey last_proved_ = {};  // The reads of one pass go in the order of the keys.
    std::optional<CopyProof> proof_;
};

}  // namespace walrus::cluster
