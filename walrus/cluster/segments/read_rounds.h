// ReadRounds: how a leader learns that there is nothing newer than what it has, without a lease.
//
// A
// replicas say, after the question arrived, that they have not promised a newer epoch.  A seal
// needs F fenced replicas and A + F > RF, so no seal had completed when the read began; but for the
// graceful one of the leader itself, which confirms nothing once it may have proposed it.  No clock
// is involved.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "walrus/cluster/metadata/types.h"

namespace walrus::cluster {

// Confirmation of reads by one batched round per heartbeat.  One thread at a time.
class ReadRounds {
public:
    explicit ReadRounds(std::uint32_t ack_quorum) : ack_quorum_(ack_quorum) {}

    // A read arrived; its answer waits for a round that starts from now on.
    void add(std::uint64_t read) { waiting_.push_back(read); }
    // Some read is not confirmed yet.
    bool has_open() const { return !waiting_.empty() || !asked_.empty(); }

    // Nothing is asked, but something waits to be.
    bool may_begin() const { return asked_.empty() && !waiting_.empty(); }

    // Begins the next round for what waits now; the heartbeats must be sent after this call.
    std::uint64_t begin();
    std::uint64_t round() const { return round_; }

    // `node` has not promised a newer epoch, and said so after `round` began.  Returns the reads
    // that are confirmed by it.
    std::vector<std::uint64_t> confirm(NodeId node, std::uint64_t round);
    // The leader was fenced: nothing that waits can be confirmed here.  Returns all of it.
    std::vector<std::uint64_t> abandon();

private:
    struct Asked {
        std::uint64_t round;
        std::vector<std::uint64_t> reads;
    };

    std::uint32_t ack_quorum_;
    std::uint64_t round_ = 0;
    std::vector<std::uint64_t> waiting_;
    std::vector<Asked> asked_;                   // By round.
    std::map<NodeId, std::uint64_t> confirmed_;  // Highest round each node answered.
};

}  // namespace walrus::cluster
