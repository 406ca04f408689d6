// PartitionTransactions: decides which transactional batches a partition accepts, and writes
// markers.
//
// Batches and markers are checked when they get their offsets.  Once the cluster has coordinator
// logs, KnownTransactions does that.  Until then, they are checked against the metadata, so the log
// has them in the order in which the metadata allowed them.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "walrus/broker/call_codec.h"
#include "walrus/broker/partition/partition_appender.h"

namespace walrus::broker {

// A part of a ClusterPartition.
class PartitionTransactions {
public:
    PartitionTransactions(Core& core, ClusterPartition& partition)
        : core_(core), partition_(partition) {}

    Result<std::vector<ProducerInfo>> producers() const;
    // Returns kAppended if the local metadata allows this transactional batch or marker.
    AppendOutcome check(const cluster::ProducerStamp& stamp) const;
    // Appends the marker that the metadata asks for, once this broker has applied `decided`.
    void end_transaction(cluster::ProducerId producer, cluster::Index decided, AppendDone done);
    // Appends a marker that is checked when it gets its offset.
    void append_marker(const Marker& marker, AppendDone done);
    // Returns the last stable offset for the high watermark `end`.
    Result<Offset> stable_end(Offset end);
    // Aborts open transactions that the coordinator does not know.  The partition must have a
    // ledger.
    void abort_orphans();
    // Logs that the producer's open transaction is aborted for that reason.
    void log_orphan(cluster::ProducerId producer) const;

private:
    std::optional<cluster::ProducerStamp> due_marker(cluster::ProducerId producer) const;
    // Returns true if the newest metadata has a later segment with another leader.  The partition
    // must exist.
    bool has_successor() const;

    Core& core_;
    ClusterPartition& partition_;
    std::uint64_t orphans_due_ms_ = 0;
};

}  // namespace walrus::broker
