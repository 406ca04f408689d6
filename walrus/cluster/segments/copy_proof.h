// CopyProof: reads another node's copy of a sealed segment from its first record to its last.
//
// Pure.  Who cannot read all of its own copy gives that up only when another one is whole: of two
// damaged copies each may have what the other lacks.
#pragma once

#include <cstdint>

#include "walrus/cluster/segments/output.h"

namespace walrus::cluster {

class CopyProof {
public:
    struct Job {
        NodeId self = kNobody;
        SegmentKey key = {};
        Epoch epoch = {};
        ReplicaId source = {};
        Mark end = {};
        std::uint64_t max_bytes = std::uint64_t{1} << 20;
    };

    explicit CopyProof(const Job& job);

    // Asks for the next piece.
    void read(Output& out) const;
    // Asks again when nothing came since the last tick, and gives up in the end.
    void tick(Output& out);
    void on(NodeId from, const ReadReply& reply, Output& out);

    const Job& job() const { return job_; }
    bool done() const { return is_whole(at_, job_.end); }
    bool failed() const { return failed_; }

private:
    Job job_;
    Mark at_;  // Up to here it is whole.
    std::uint64_t seen_ = 0;
    std::uint32_t silent_ticks_ = 0;
    bool failed_ = false;
};

}  // namespace walrus::cluster
