// EndReader: finds out where partitions end and how large they are, on any broker.
//
// Only a partition's leader knows the end of the open segment.  Another broker has no replica of
// that segment, or a replica that may lag.  So every report of an end offset, a lag or a size asks
// the leaders, and reports nothing if a leader does not respond.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "walrus/broker/call_codec.h"
#include "walrus/broker/partition/partition_view.h"

namespace walrus::broker {

struct PartitionEnd {
    Offset log_start = {};
    Offset high_watermark = {};
    // The bytes of one replica of all segments.  Below cluster version 9, only the leader knows the
    // size of an open segment.
    std::optional<std::uint64_t> size_bytes = {};
};

// Returns the number of records that a consumer with this committed offset has yet to read.
std::uint64_t lag(Offset committed, const PartitionEnd& end);

// Serves one report.  It is used on the main loop, and may be destroyed on any thread.
class EndReader : public std::enable_shared_from_this<EndReader> {
public:
    using Ends = std::vector<std::optional<PartitionEnd>>;

    // Reports a reader once this broker has all metadata that was committed before the call.
    // Reports null if the controller has not confirmed that within the call timeout, because the
    // broker then knows neither the leaders nor the committed offsets.
    static void open(MainCore& core, FindPartition find,
                     std::function<void(std::shared_ptr<EndReader>)> done);
    EndReader(MainCore& core, FindPartition find) : core_(core), find_(std::move(find)) {}

    // Reports an entry for each of `partitions`, within the call timeout.  An end includes every
    // record that was acknowledged before open().  An entry is empty if the partition does not
    // exist, or if its leader is missing or does not respond.
    void read(const std::vector<TopicPartition>& partitions, std::function<void(Ends)> done);

private:
    struct Query;

    // Asks one leader, and adds its response to the query.
    void ask(const std::shared_ptr<Query>& query, const cluster::LeaderId& leader,
             std::vector<cluster::SegmentKey> segments);

    MainCore& core_;
    const FindPartition find_;
    // These brokers have missed a call.  A long report would otherwise wait for them many times.
    std::set<cluster::NodeId> silent_;
};

// Responds to another broker's EndReader, or to that of this broker.
void serve_partition_ends(MainCore& core, const FindPartition& find, const PartitionEndsCall& call,
                          std::function<void(PartitionEndsAnswer)> done);

}  // namespace walrus::broker
