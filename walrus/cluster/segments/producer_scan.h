// ProducerScan: rebuilds the producer table of a retired replica from its batches.
//
// A retired replica has released its table, because a later segment has a newer one.  The table is
// needed again only if all later records are lost, which a power cut can do to a partition whose
// durability class does not survive one.
#pragma once

#include <cstdint>

#include "walrus/cluster/segments/output.h"
#include "walrus/records/producer_table.h"

namespace walrus::cluster {

class ProducerScan {
public:
    // `segment` is sealed, and broker `self` holds all of it.
    ProducerScan(NodeId self, TopicId topic, const Segment& segment)
        : self_(self), key_{topic, segment.number}, base_(segment.base), length_(segment.length) {}

    // Requests the next batches from the broker's own replica.
    void read(Output& out) const;
    void on(NodeId from, const ReadReply& reply, Output& out);

    const SegmentKey& key() const { return key_; }
    bool done() const { return position_ == length_; }
    bool failed() const { return failed_; }
    // Returns the table at the end of the segment, once the scan is done.
    const ProducerTable& producers() const { return producers_; }

private:
    NodeId self_;
    SegmentKey key_;
    Offset base_;
    std::uint64_t length_;
    std::uint64_t position_ = 0;
    ProducerTable producers_;
    bool failed_ = false;
};

}  // namespace walrus::cluster
