// RemotePartition: the main loop's proxy for a partition that another shard owns.
#pragma once

#include "walrus/broker/shards/shard_client.h"

namespace walrus::broker {

// Metadata and watches are served on the main loop, from the offsets that the shard has reported.
// Everything that needs records is sent to the shard.  Once the partition is deleted or the broker
// is closed, the base class fails all calls.
class RemotePartition final : public ClusterPartition {
public:
    RemotePartition(Core& core, PartitionPlace place, ShardClient& shard);

    PartitionInfo info() const override;
    bool is_in_other_shard() const override { return true; }
    std::uint64_t remote_bytes(Offset from) const override;
    void append_kept(Bytes batch, const KeepBytes& keep, AppendOptions options,
                     AppendCallback done) override;
    void append_checked(cluster::Batch batch, AppendDone done) override;
    void end_transaction(cluster::ProducerId producer, cluster::Index decided,
                         AppendDone done) override;
    void fetch_for(std::weak_ptr<const void> reader, Offset from, std::uint64_t max_bytes,
                   FetchCallback done) override;
    void fetch_committed(std::weak_ptr<const void> reader, Offset from, std::uint64_t max_bytes,
                         FetchCallback done) override;
    void fetch_as_follower(std::weak_ptr<const void> reader, Offset from, std::uint64_t max_bytes,
                           FollowerRead options, FetchCallback done) override;
    ReadRoute route_read(Offset from, std::string_view rack) override;
    void offset_at(std::int64_t timestamp_ms, TimeCallback done) override;
    void find_expired(ExpiryTimes times, OffsetCallback done) override;
    void end_offset(OffsetCallback done) override;
    void stable_offset(OffsetCallback done) override;
    void list_producers(ProducersCallback done) override;

    // Returns true if the partition has watches, in which case the caller must call grown().
    bool note_offsets(const ReadableOffsets& offsets);
    // Learns the offsets and the size of the partition's records from the result of a read.
    void note_fetched(Offset from, const FetchedBatches& batches);

private:
    void send_fetch(ShardFetch request, FetchCallback done);
    // Calls `work(ClusterPartition&, reply)` with the real partition.
    template <class Reply, class Work>
    void ask(std::function<void(Reply)> done, Work work);

    ShardClient& shard_;
    Offset reported_end_ = {};
    std::uint64_t record_bytes_ = 0;  // It follows the larger recent records, and is 0 at first.
};

}  // namespace walrus::broker
