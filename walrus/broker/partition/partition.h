// ClusterPartition: one partition on one broker.  The metadata calls a partition cluster::Topic.
//
// Only the leader appends and fetches, apart from fetch_as_follower().  Other brokers fail these
// calls with kNotLeader, with one exception: a former leader forwards clients' appends to the new
// leader.  An append that arrives between two segments waits for the next segment.  An append that
// cannot reach min.insync.replicas is rejected before anything is stored.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "walrus/broker/broker.h"
#include "walrus/broker/core.h"
#include "walrus/broker/partition/known_transactions.h"
#include "walrus/broker/partition/partition_appender.h"
#include "walrus/broker/partition/partition_reader.h"
#include "walrus/broker/partition/partition_transactions.h"
#include "walrus/broker/partition/partition_watches.h"
#include "walrus/broker/partition/shared_offsets.h"

namespace walrus::broker {

struct PartitionPlace {
    cluster::TopicId topic = 0;
    std::string name = {};  // As clients know the topic.
    std::int32_t index = 0;
};

// Sets the fields of `info` that tell where the partition starts, and up to where it is compacted,
// remote and uploaded.
void describe_stored_offsets(const Core& core, const cluster::Topic& partition,
                             PartitionInfo& info);

// It is used on the loop of its shard.  `core` must outlive it.
class ClusterPartition final : public Partition {
public:
    // The partition keeps `published` up to date, unless that is null.
    ClusterPartition(Core& core, PartitionPlace place, std::shared_ptr<SharedOffsets> published);

    ReadableOffsets readable_offsets() const override;
    std::int32_t client_epoch() const override;
    bool is_led_here() const override { return led_; }
    void append_kept(Bytes batch, const KeepBytes& keep, AppendOptions options,
                     AppendCallback done) override {
        appender_.append_kept(batch, keep, options, done);
    }
    void fetch_for(std::weak_ptr<const void> reader, Offset from, std::uint64_t max_bytes,
                   FetchCallback done) override {
        reader_.fetch_for(std::move(reader), from, max_bytes, std::move(done));
    }
    WatchId watch(Offset offset, std::function<void()> readable) override {
        return watches_.watch(offset, std::move(readable));
    }
    WatchId watch_changes(Offset offset, std::function<void()> changed) override {
        return watches_.watch_changes(offset, std::move(changed));
    }
    void unwatch(WatchId watch) override { watches_.unwatch(watch); }
    void offset_at(std::int64_t timestamp_ms, TimeCallback done) override {
        reader_.offset_at(timestamp_ms, std::move(done));
    }
    void find_expired(ExpiryTimes times, OffsetCallback done) override {
        reader_.find_expired(times, std::move(done));
    }
    void leader_epoch_at(Offset offset, EpochCallback done) override {
        reader_.leader_epoch_at(offset, std::move(done));
    }
    void end_offset(OffsetCallback done) override { reader_.end_offset(std::move(done)); }

    bool prepare_fetch(Offset from, std::uint64_t max_bytes) override {
        return from >= local_start_ || reader_.prepare_remote_fetch(from, max_bytes);
    }
    ReadRoute route_read(Offset from, std::string_view rack) override {
        return reader_.route_read(from, rack);
    }
    void fetch_as_follower(std::weak_ptr<const void> reader, Offset from, std::uint64_t max_bytes,
                           FollowerRead options, FetchCallback done) override {
        reader_.fetch_as_follower(reader, from, max_bytes, options, std::move(done));
    }

    void fetch_committed(std::weak_ptr<const void> reader, Offset from, std::uint64_t max_bytes,
                         FetchCallback done) override {
        reader_.fetch_committed(std::move(reader), from, max_bytes, std::move(done));
    }
    void fetch_retained(Offset from, std::uint64_t max_bytes, bool is_committed,
                        FetchCallback done) {
        reader_.fetch_retained(from, max_bytes, is_committed, std::move(done));
    }
    void stable_offset(OffsetCallback done) override { reader_.stable_offset(std::move(done)); }
    void list_producers(ProducersCallback done) override { done(transactions_.producers()); }
    // Appends the marker that the metadata asks for, once this node has it up to `decided`.
    void end_transaction(cluster::ProducerId producer, cluster::Index decided, AppendDone done) {
        transactions_.end_transaction(producer, decided, std::move(done));
    }

    KnownTransactions& known_transactions() { return known_transactions_; }

    // Appends a batch that was checked, by whoever sent it.
    void append_checked(cluster::Batch batch, AppendDone done) {
        appender_.append_checked(std::move(batch), std::move(done));
    }

    void publish_offsets() const {
        if (published_ != nullptr) published_->store(readable_offsets());
    }

    const PartitionPlace& place() const { return place_; }
    // Its segments, leader or configuration, or its existence.
    void changed();
    // What is in flight may wait for long: whoever sent it is told.
    void space_is_gone() { appender_.space_is_gone(); }
    // There is more to be read.
    void grown() {
        publish_offsets();
        watches_.notify();
    }
    // Answers all that waits.
    void close();
    // No append has to be answered.
    bool is_idle() const { return appender_.is_idle(); }
    // Kept by who waits for the answer of something else than an append.
    std::shared_ptr<ClusterPartition> kept() {
        return std::static_pointer_cast<ClusterPartition>(shared_from_this());
    }

private:
    friend class AppendForwarder;
    friend class KnownTransactions;
    friend class PartitionAppender;
    friend class PartitionReader;
    friend class PartitionTransactions;
    friend class PartitionWatches;
    friend class TransactionWaits;

    // Returns null if the partition was deleted or the broker is closed.
    const cluster::Topic* topic() const { return core_.topic(place_.topic); }
    // kClosed, kNotFound, kNotLeader; `found` is topic().
    Status usable(const cluster::Topic* found) const {
        return core_.leadership(found, place_.name);
    }
    Status usable() const { return usable(topic()); }
    Offset high_watermark(const cluster::Topic& topic) const;
    // Returns nothing unless this broker leads, and has acknowledged records from `readable` on.
    std::optional<AcknowledgedEnd> acknowledged_beyond(Offset readable) const;
    // Null: this node does not lead, or not yet.
    const records::TransactionLedger* ledger() const;
    PartitionWatches& watches() { return watches_; }
    PartitionReader& reader() { return reader_; }
    PartitionTransactions& transactions() { return transactions_; }

    Core& core_;
    const PartitionPlace place_;
    const std::shared_ptr<SharedOffsets> published_;
    bool led_ = false;    // When last looked at.
    Offset local_start_;  // The base of the first segment, at the same time.
    PartitionAppender appender_{core_, *this};
    PartitionReader reader_{core_, *this};
    PartitionTransactions transactions_{core_, *this};
    KnownTransactions known_transactions_{core_, *this};
    PartitionWatches watches_{core_, *this};
};

}  // namespace walrus::broker
