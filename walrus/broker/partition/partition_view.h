// ClusterPartitionView: one partition as the main loop sees it, whichever shard owns its records.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "walrus/broker/partition/partition.h"
#include "walrus/broker/partition/segment_summary.h"

namespace walrus::broker {

// It is used on the main loop.  `core` must outlive it.
class ClusterPartitionView final : public PartitionView,
                                   public std::enable_shared_from_this<ClusterPartitionView> {
public:
    // Also creates the ClusterPartition in its shard.
    ClusterPartitionView(MainCore& core, PartitionPlace place);

    PartitionInfo info() const override;
    PartitionInfo replica_info() const override;
    bool is_led_here() const override { return is_led_here_; }
    Assignment assignment() const override;
    void delete_records(Offset offset, StatusCallback done) override;
    void expire_records(Offset offset, std::uint64_t config_version, StatusCallback done) override;
    std::shared_ptr<PartitionView> kept() override { return shared_from_this(); }

    const PartitionPlace& place() const { return place_; }
    // Returns info() with the list of segments.
    PartitionInfo describe() const;
    ReadableOffsets readable_offsets() const;
    // Returns the size of the sealed segments, including those of the compaction output.
    std::uint64_t sealed_bytes() const;
    // Must be called when the partition's metadata has changed, and when it has been deleted.
    void changed();

    // Calls PartitionReader::fetch_retained() on the shard.
    void read_retained(Offset from, std::uint64_t max_bytes, bool is_committed, FetchCallback done);
    // Calls ClusterPartition::append_checked() on the shard.
    void append(cluster::Batch batch, AppendDone done);
    // Calls `waiter` once, when the high watermark has passed `offset` or the metadata has changed.
    // The call may also come earlier.  Destroying the waiter cancels it.
    void await_change(Offset offset, std::weak_ptr<std::function<void()>> waiter);

private:
    void run_on_shard(ShardWork work, std::function<void()> done) override;
    // Deletes the records before `offset`, under the condition of cluster::TopicTrim.
    void trim(Offset offset, cluster::Index config_version, StatusCallback done);
    // Returns null if the partition was deleted or the broker is closed.
    const cluster::Topic* topic() const { return core_.topic(place_.topic); }

    MainCore& core_;
    const PartitionPlace place_;
    ShardClient& shard_;
    // Exactly one of these two is set.  The main shard need not publish its offsets.
    std::shared_ptr<ClusterPartition> in_main_shard_;
    std::shared_ptr<const SharedOffsets> published_;
    mutable std::optional<SegmentSummary> segments_;  // It is kept until the metadata changes.
    std::vector<std::weak_ptr<std::function<void()>>> waiters_;  // They share one watch.
    bool is_led_here_ = false;
};

// Returns null if there is no partition with this id.
using FindPartition = std::function<ClusterPartitionView*(cluster::TopicId)>;

}  // namespace walrus::broker
