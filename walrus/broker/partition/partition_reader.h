// PartitionReader: serves a partition's fetches and offset lookups, on the leader and on followers.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "walrus/broker/broker.h"
#include "walrus/broker/core.h"
#include "walrus/broker/partition/abort_search.h"
#include "walrus/broker/partition/time_index.h"
#include "walrus/broker/partition/time_search.h"

namespace walrus::broker {

class ClusterPartition;

// A part of a ClusterPartition.
class PartitionReader {
public:
    PartitionReader(Core& core, ClusterPartition& partition) : core_(core), partition_(partition) {}

    // Partition documents these methods.
    void fetch_for(std::weak_ptr<const void> reader, Offset from, std::uint64_t max_bytes,
                   FetchCallback done);
    void fetch_committed(std::weak_ptr<const void> reader, Offset from, std::uint64_t max_bytes,
                         FetchCallback done);
    bool prepare_remote_fetch(Offset from, std::uint64_t max_bytes);
    ReadRoute route_read(Offset from, std::string_view rack);
    void fetch_as_follower(const std::weak_ptr<const void>& reader, Offset from,
                           std::uint64_t max_bytes, FollowerRead options, FetchCallback done);
    void end_offset(OffsetCallback done);
    void stable_offset(OffsetCallback done);
    void offset_at(std::int64_t timestamp_ms, TimeCallback done);
    void find_expired(ExpiryTimes times, OffsetCallback done);
    void leader_epoch_at(Offset offset, EpochCallback done);

    // Reads for an upload, which may begin among the deleted records that a checkpoint has pinned.
    void fetch_retained(Offset from, std::uint64_t max_bytes, bool is_committed,
                        FetchCallback done);

    // Adds a committed batch to the time index and the tail cache.
    void note_committed(const cluster::Topic* found, const cluster::Batch& batch, Offset offset);
    // Drops what new metadata may have made stale.
    void note_metadata(bool has_leader_changed) {
        tail_.forget();
        if (has_leader_changed) has_replica_times_ = false;
    }

private:
    // Returns a pointer that keeps the partition alive.
    std::shared_ptr<PartitionReader> kept();
    // Adapts the time index to the topic's retention and to the current time.
    void set_time_resolution(const cluster::Topic& found);
    // Adds what the local replicas know to the time index.  Returns the offsets to be searched.
    SearchRange prepare_time_search();
    Status fetchable(Offset from, Offset end) const;
    // Returns the high watermark once the ack quorum has confirmed that this broker still leads.
    // It waits for a rollover until `deadline_ms`, and then fails with kNotLeader.
    void confirm_end(std::uint64_t deadline_ms, OffsetCallback done);
    void fetch_past_end(std::weak_ptr<const void> reader, Offset from, FetchCallback done);
    void answer_fetch(Result<std::vector<member::ReadBatch>> batches, const FetchCallback& done,
                      AbortSearch::Aborted aborted = {});
    // Returns false if the log has to be read.
    bool answer_from_tail(Offset from, Offset end, std::uint64_t max_bytes,
                          const FetchCallback& done);
    void finish_fetch(FetchedBatches&& fetched, Offset first, const FetchCallback& done);
    void add_aborted(Batches batches, FetchCallback done);
    // Serves a fetch as a follower that is known to be current.
    void read_as_follower(const std::weak_ptr<const void>& reader, Offset from,
                          std::uint64_t max_bytes, bool is_read_committed, FetchCallback done);
    // Responds with the batches and their aborted transactions, if this broker can find them out.
    void add_aborted_as_follower(const Batches& batches, FetchCallback done);

    Core& core_;
    ClusterPartition& partition_;
    std::shared_ptr<AbortSearch> aborts_;  // Null until it is needed.
    TimeIndex times_;
    bool has_replica_times_ = false;  // times_ includes what the local replicas know.
    TailCache::Tail tail_;
    // The last compacted offset whose leader epoch was read.  Monitors keep asking for the first.
    std::optional<std::pair<Offset, std::int32_t>> compacted_epoch_;
};

}  // namespace walrus::broker
