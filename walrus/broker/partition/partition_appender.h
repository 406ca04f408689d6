// PartitionAppender: validates a partition's appends, keeps them in order, and responds to them.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "walrus/base/ticket_table.h"
#include "walrus/broker/broker.h"
#include "walrus/broker/core.h"
#include "walrus/broker/partition/record_validation.h"
#include "walrus/broker/partition/sparse_rollover.h"
#include "walrus/records/batch_check.h"

namespace walrus::broker {

class ClusterPartition;

using AppendDone = std::function<void(const AppendResult&)>;

// A part of a ClusterPartition.  An append is submitted to the segment, forwarded to the next
// leader, or held back until one of these is possible.
//
// A held append delays all later appends.  An append that waits for its transaction delays only
// those of its own producer.
class PartitionAppender {
public:
    PartitionAppender(Core& core, ClusterPartition& partition)
        : core_(core), partition_(partition) {}
    ~PartitionAppender();

    // Implements Partition::append_kept().
    void append_kept(Bytes batch, const KeepBytes& keep, AppendOptions options,
                     AppendCallback done);
    // Appends a batch that its sender has validated.
    void append_checked(cluster::Batch batch, AppendDone done);

    // Reports new metadata.  `led` and `leads` say whether this broker was and is the leader.
    void note_metadata(const cluster::Topic* found, bool led, bool leads);
    // Responds to the appends that would wait for disk space.
    void space_is_gone();
    // Fails all appends.
    void close();
    bool is_idle() const {
        return in_flight_.empty() && held_.empty() && transaction_waits_.empty();
    }

private:
    struct Append {
        cluster::Batch batch;
        AppendDone done;
        std::uint64_t number = 0;  // Appends are submitted in this order.
        std::uint64_t began_ns = 0;
        std::uint64_t deadline_ms = 0;     // It is 0 until the append is held back.
        bool may_forward = false;          // Set if the append came from a client.
        std::int64_t append_time_ms = -1;  // It is -1 if the records keep their timestamps.
        cluster::NodeId sent_to = cluster::kNobody;  // The broker that it was forwarded to.
        bool has_asked_coordinator = false;
        bool keeps_codec = false;  // Its recompression has failed.
    };
    using Appends = std::map<std::uint64_t, Append>;  // By number.
    // A producer's appends, while one of them waits for the coordinator or for newer metadata.
    struct TransactionWait {
        std::uint64_t id = 0;
        std::uint64_t deadline_ms = 0;
        Appends appends = {};
    };

    // Returns a pointer that keeps the partition alive.
    std::shared_ptr<PartitionAppender> kept();
    void take(const cluster::Topic* found, Append&& append);
    void pass_on(const cluster::Topic* found, Append&& append);
    void submit(const cluster::Topic& found, Append&& append);
    // Returns false, without any effect, if the append cannot complete at once.
    bool append_now(const cluster::Topic& found, const records::CheckedBatch& checked,
                    AppendCallback done);
    // Holds the append back while a worker thread converts it to the topic's codec.
    void recompress(const cluster::Topic& found, Append&& append);
    // Replaces the batch of a held append, or rejects the append, and resumes the held appends.
    void on_recompressed(std::uint64_t number, Result<std::string> batch);
    void give_time(Append& append) const;
    void on_appended(std::uint64_t ticket, const cluster::AppendDone& done);
    // Answers an append whose outcome is known.  For a duplicate or a forwarded append to a
    // LogAppendTime topic, it first reads the time from the stored batch.
    void complete(Append&& append, const AppendResult& result);
    void read_append_time(std::uint64_t ticket, const AppendResult& result, int attempts_left);
    void hold_back(Append&& append);
    void answer(const Append& append, const AppendResult& result);
    void trace(const Append& append, const AppendResult& result, std::uint64_t committed_ns);
    void release();
    // Returns true if this broker was the leader, and forwards this producer's appends.
    bool forwards(cluster::ProducerId producer) const;
    // Rejects an append that this broker can neither store nor forward.  A batch without a producer
    // id first waits until the broker has caught up with the metadata.
    void reject_unless_stale(Append&& append, const Error& error);
    // Returns true if a broker that is not the leader rejects this producer's batch immediately.
    bool sends_away(cluster::ProducerId producer);
    void forward(cluster::NodeId leader, Append&& append);
    void on_forwarded(std::uint64_t ticket, const AppendResult& result);
    std::vector<std::uint64_t> in_flight_by_number();
    void recall();
    void refuse(const Appends& appends, const Error& error);
    void refuse_late();
    void watch_the_clock();

    // Returns true if the coordinator has to add this partition to the batch's transaction.
    bool needs_addition(const Append& append) const;
    void await_addition(Append&& append);
    // Returns false if the append was rejected or has to wait.
    bool admit_transactional(Append& append);
    // Sets the append aside with those of its producer.  Returns the id of their wait.
    std::uint64_t set_aside(Append&& append);
    // Resumes the producer's appends, or fails them with `status`.  Does nothing if the wait is
    // over.
    void end_wait(cluster::ProducerId producer, std::uint64_t id, const Status& status);
    // Ends the waits that have timed out, or whose transaction has appeared in the metadata.
    void poll_waits();

    Core& core_;
    ClusterPartition& partition_;
    RecordRules record_rules_;  // Follows the topic's configuration.
    SparseRollover sparse_rollover_;
    std::uint64_t last_number_ = 0;
    TicketTable<Append> in_flight_;
    Appends held_;
    std::map<cluster::ProducerId, TransactionWait> transaction_waits_;
    std::uint64_t last_wait_id_ = 0;
    net::TimerId clock_ = 0;
    bool releasing_ = false;
    // A partition has one such job at a time, so that partitions take turns on the worker threads.
    bool is_recompressing_ = false;

    std::uint64_t forward_until_ms_ = 0;  // It applies to batches with a producer id.
    bool forwards_unnumbered_ = false;    // It applies to the others, until one of them times out.
    bool awaits_metadata_ = false;
    std::uint64_t misdirected_until_ = 0;  // The appends up to this number need no newer metadata.
    std::size_t forwarding_ = 0;           // Counts the forwarded appends in flight.
    std::map<cluster::ProducerId, std::uint64_t> sent_away_;  // The time of the first rejection.
    cluster::NodeId forward_works_ = cluster::kNobody;  // It accepted the last forwarded append.
    std::uint64_t last_forwarded_ = 0;    // The number of the append that was forwarded last.
    std::uint64_t stored_elsewhere_ = 0;  // The highest number that another broker has stored.

    // The local metadata is at least as new as the appends up to this number.
    std::uint64_t informed_until_ = 0;
};

}  // namespace walrus::broker
