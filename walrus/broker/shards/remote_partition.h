// RemotePartition: the main loop's proxy for a partition that another shard owns.
//
// It serves the main loop's own needs, such as ListOffsets, transaction markers and the text
// protocol.  Kafka's Produce and Fetch requests reach the partition directly, through a LoopBroker.
#pragma once

#include "walrus/broker/shards/shard_client.h"

namespace walrus::broker {

// Metadata and watches are served on the main loop, from the offsets that the shard has published.
// Everything that needs records is sent to the shard.  Once the partition is deleted or the broker
// is closed, the base class fails all calls.
class RemotePartition final : public ClusterPartition {
public:
    RemotePartition(Core& core, PartitionPlace place, ShardClient& shard,
                    std::shared_ptr<const SharedOffsets> offsets);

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
    WatchId watch(Offset offset, std::function<void()> readable) override;
    WatchId watch_changes(Offset offset, std::function<void()> changed) override;
    ReadRoute route_read(Offset from, std::string_view rack) override;
    void offset_at(std::int64_t timestamp_ms, TimeCallback done) override;
    void find_expired(ExpiryTimes times, OffsetCallback done) override;
    void end_offset(OffsetCallback done) override;
    void stable_offset(OffsetCallback done) override;
    void list_producers(ProducersCallback done) override;

private:
    // Calls `read(ClusterPartition&, reply)` with the real partition.
    template <class Read>
    void ask_for_records(std::weak_ptr<const void> reader, FetchCallback done, Read read);
    // Makes the shard report when the high watermark has passed `offset`.  Returns `watch`.
    WatchId await_growth(WatchId watch, Offset offset);
    // Calls `work(ClusterPartition&, reply)` with the real partition.
    template <class Reply, class Work>
    void ask(std::function<void(Reply)> done, Work work);

    ShardClient& shard_;
};

}  // namespace walrus::broker
