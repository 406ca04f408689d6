// ClusterPartition: one partition on one broker.  The metadata calls a partition cluster::Topic.
//
// Only the leader appends and fetches, apart from fetch_as_follower().  Other brokers fail these
// calls with kNotLeader, with one exception: for 330 seconds after losing the leadership, a broker
// forwards clients' appends to the new leader.  An append that arrives between two segments waits
// for the next segment.  An append that cannot reach min.insync.replicas is rejected before
// anything is stored.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "walrus/base/ticket_table.h"
#include "walrus/broker/broker.h"
#include "walrus/broker/core.h"
#include "walrus/broker/partition/abort_search.h"
#include "walrus/broker/partition/record_validation.h"
#include "walrus/broker/partition/segment_summary.h"
#include "walrus/broker/partition/time_index.h"
#include "walrus/records/batch_check.h"

namespace walrus::broker {

using AppendDone = std::function<void(const AppendResult&)>;

struct PartitionPlace {
    cluster::TopicId topic = 0;
    std::string name = {};  // As clients know the topic.
    std::int32_t index = 0;
};

// On the loop.  `core` outlives it.
class ClusterPartition final : public Partition {
public:
    ClusterPartition(Core& core, PartitionPlace place);
    ~ClusterPartition() override;

    PartitionInfo info() const override;
    std::int32_t client_epoch() const override;
    bool is_led_here() const override { return led_; }
    void append_kept(Bytes batch, const KeepBytes& keep, AppendOptions options,
                     AppendCallback done) override;
    void fetch_for(std::weak_ptr<const void> reader, Offset from, std::uint64_t max_bytes,
                   FetchCallback done) override;
    WatchId watch(Offset offset, std::function<void()> readable) override;
    WatchId watch_changes(Offset offset, std::function<void()> changed) override;
    void unwatch(WatchId watch) override;
    void offset_at(std::int64_t timestamp_ms, TimeCallback done) override;
    void delete_records(Offset offset, StatusCallback done) override;
    void end_offset(OffsetCallback done) override;
    Assignment assignment() const override;

    // --- partition_follower.cc ---
    ReadRoute route_read(Offset from, std::string_view rack) override;
    void fetch_as_follower(std::weak_ptr<const void> reader, Offset from, std::uint64_t max_bytes,
                           bool is_read_committed, FetchCallback done) override;

    // --- partition_transactions.cc ---
    void fetch_committed(std::weak_ptr<const void> reader, Offset from, std::uint64_t max_bytes,
                         FetchCallback done) override;
    void stable_offset(OffsetCallback done) override;
    Result<std::vector<ProducerInfo>> producers() const override;
    // Appends the marker that the metadata asks for, once this node has it up to `decided`.
    void end_transaction(cluster::ProducerId producer, cluster::Index decided, AppendDone done);

    // kNoSpace: a batch would wait until this node's disk has space again.
    Status space() const;
    // info() with the segments.
    PartitionInfo describe() const;
    // Appends a batch that was checked, by whoever sent it.
    void append_checked(cluster::Batch batch, AppendDone done);

    const PartitionPlace& place() const { return place_; }
    // Its segments, leader or configuration, or its existence.
    void changed();
    // What is in flight may wait for long: whoever sent it is told.
    void space_is_gone();
    // There is more to be read.
    void grown() { notify(); }
    // Answers all that waits.
    void close();
    // No append has to be answered.
    bool is_idle() const { return in_flight_.empty() && held_.empty(); }
    // Kept by who waits for the answer of something else than an append.
    std::shared_ptr<ClusterPartition> kept() {
        return std::static_pointer_cast<ClusterPartition>(shared_from_this());
    }

private:
    struct Append {
        cluster::Batch batch;
        AppendDone done;
        std::uint64_t number = 0;  // They are in the order of these.
        std::uint64_t began_ns = 0;
        std::uint64_t deadline_ms = 0;  // 0: it was not held back yet.
        bool may_forward = false;  // A client's, and not another node's that looks for the leader.
        std::int64_t append_time_ms = -1;  // What its records were given; -1: they keep their own.
        cluster::NodeId sent_to = cluster::kNobody;  // Who was asked to take it.
        bool adds_partition = false;
        // Set once the coordinator was asked to add the partition.  It then receives the result.
        std::shared_ptr<std::optional<AppendResult>> addition = {};
    };
    struct Watch {
        WatchId id = 0;
        Offset offset;
        std::function<void()> readable;
        bool ends_at_change = false;
    };

    const cluster::Topic* topic() const { return core_.topic(place_.topic); }
    // kClosed, kNotFound, kNotLeader; `found` is topic().
    Status usable(const cluster::Topic* found) const;
    Status usable() const { return usable(topic()); }
    Status fetchable(Offset from, Offset end) const;
    Offset high_watermark(const cluster::Topic& topic) const;

    // An append is handed over, then answered or held back; in the order of their numbers.
    void take(const cluster::Topic* found, Append&& append);
    void pass_on(const cluster::Topic* found, Append&& append);
    void submit(const cluster::Topic& found, Append&& append);
    // False: nothing was done.
    bool append_now(const cluster::Topic& found, const records::CheckedBatch& checked,
                    AppendCallback done);
    void give_time(Append& append) const;
    Status space(const cluster::Topic& found) const;
    void on_appended(std::uint64_t ticket, const cluster::AppendDone& done);
    // Answers an append whose outcome is known.  For a duplicate or a forwarded append to a
    // LogAppendTime topic, it first reads the time from the stored batch.
    void complete(Append&& append, const AppendResult& result);
    void read_append_time(std::uint64_t ticket, const AppendResult& result, int attempts_left);
    void hold_back(Append&& append);
    void answer(const Append& append, const AppendResult& result);
    void trace(const Append& append, const AppendResult& result, std::uint64_t committed_ns);
    void release();
    // This node led the partition lately and sends what still comes to its successor.
    bool forwards() const;
    bool sends_away(cluster::ProducerId producer);
    void forward(cluster::NodeId leader, Append&& append);
    void on_forwarded(std::uint64_t ticket, AppendResult result);
    std::vector<std::uint64_t> in_flight_by_number();
    void recall();
    void note_leader();
    void note_committed(const cluster::Topic* found, const cluster::Batch& batch, Offset offset);
    void refuse_held(const Error& error);
    void refuse_late();
    void watch_the_clock();

    // Returns the high watermark once the ack quorum has confirmed that this broker still leads.
    // It waits for a rollover until `deadline_ms`, and then fails with kNotLeader.
    void confirm_end(std::uint64_t deadline_ms, OffsetCallback done);
    void fetch_past_end(std::weak_ptr<const void> reader, Offset from, FetchCallback done);
    void answer_fetch(Result<std::vector<member::ReadBatch>> batches, const FetchCallback& done,
                      AbortSearch::Aborted aborted = {});
    // False: the log has to be read.
    bool answer_from_tail(Offset from, Offset end, std::uint64_t max_bytes,
                          const FetchCallback& done);
    void finish_fetch(FetchedBatches&& fetched, Offset first, const FetchCallback& done);
    // Calls the watches that are due.  `has_changed` says that the metadata has changed.
    void notify(bool has_changed = false);
    void notify_later();

    // Null: this node does not lead, or not yet.
    const records::TransactionLedger* ledger() const;
    Result<Offset> stable_end(Offset end);
    void add_aborted(Batches batches, FetchCallback done);
    // Responds with the batches and their aborted transactions, if this broker can find them out.
    void add_aborted_as_follower(const Batches& batches, FetchCallback done);
    // kAppended: the metadata, as far as it is known here, lets this batch of a transaction in.
    AppendOutcome check_transaction(const cluster::ProducerStamp& stamp) const;
    // Asks the coordinator to add this partition to the batch's transaction, if that is needed.
    void request_addition(Append& append);
    // Returns false if the append was held back for the coordinator's response, or has failed.
    bool await_addition(Append& append);
    // False: it was answered or held back.
    bool admit_transactional(Append& append);
    std::optional<cluster::ProducerStamp> due_marker(cluster::ProducerId producer) const;
    void abort_orphans();

    Core& core_;
    const PartitionPlace place_;
    mutable std::optional<SegmentSummary> segments_;  // Kept until the metadata changes.
    std::uint64_t last_number_ = 0;
    TicketTable<Append> in_flight_;
    std::map<std::uint64_t, Append> held_;  // Found the leader busy.
    bool releasing_ = false;
    RecordRules record_rules_;  // Follows the topic's configuration.
    bool led_ = false;          // When last looked at.
    // Appends go to the new leader before this; 0: it was never another one than this node's.
    std::uint64_t forward_until_ms_ = 0;
    std::size_t forwarding_ = 0;
    std::map<cluster::ProducerId, std::uint64_t> sent_away_;  // When first, since this node led.
    cluster::NodeId forward_works_ = cluster::kNobody;        // Who took the last one.
    net::TimerId clock_ = 0;

    // The metadata here is not older than the appends up to this number.
    std::uint64_t informed_until_ = 0;
    bool is_informing_ = false;
    std::uint64_t orphans_due_ms_ = 0;
    std::shared_ptr<AbortSearch> aborts_;  // Null until it is needed.
    TimeIndex times_;                      // Of what was appended here, or read by a search,
    bool knows_copies_ = false;            // and of this node's copies when it began to lead.
    TailCache::Tail tail_;
    std::vector<Watch> watches_;
    std::deque<Watch> due_;  // Being called.
    bool notifying_ = false;
    bool notify_is_due_ = false;
    WatchId last_watch_ = 0;
};

}  // namespace walrus::broker
