// PartitionAppender: keeps a partition's appends in order, and responds to them.
#pragma once

#include <cstdint>
#include <memory>

#include "walrus/broker/partition/append.h"
#include "walrus/broker/partition/append_forwarder.h"
#include "walrus/broker/partition/recompressor.h"
#include "walrus/broker/partition/record_validation.h"
#include "walrus/broker/partition/sparse_rollover.h"
#include "walrus/broker/partition/transaction_waits.h"
#include "walrus/records/batch_check.h"

namespace walrus::broker {

class ClusterPartition;

// A part of a ClusterPartition.  An append is submitted to the segment, handed to one of the
// appender's parts, or held back until one of these is possible.  A held append delays all later
// appends.
class PartitionAppender {
public:
    PartitionAppender(Core& core, ClusterPartition& partition)
        : core_(core), partition_(partition) {}
    ~PartitionAppender();

    // Implements Partition::append_kept().
    void append_kept(Bytes batch, const KeepBytes& keep, AppendOptions options,
                     AppendCallback done);
    // Appends a batch that its sender has validated.  A marker may have a `serial`.
    void append_checked(cluster::Batch batch, AppendDone done, std::uint64_t serial = 0);

    // Reports new metadata.  `led` and `leads` say whether this broker was and is the leader.
    void note_metadata(const cluster::Topic* found, bool led, bool leads);
    // Responds to the appends that would wait for disk space.
    void space_is_gone();
    // Fails all appends.
    void close();
    bool is_idle() const {
        return in_flight_.empty() && held_.empty() && forwarder_.is_idle() &&
               transaction_waits_.is_idle();
    }

    // --- for the appender's parts ---

    ClusterPartition& partition() { return partition_; }
    // Returns a pointer to `part` that keeps the partition alive.
    template <class Part>
    std::shared_ptr<Part> kept(Part* part) {
        return {owner(), part};
    }
    std::uint64_t last_number() const { return last_number_; }
    // Returns the held appends.  Their bytes are counted in Core::room.
    PendingAppends& held() { return held_; }
    void hold_back(PendingAppend&& append);
    // Submits the held appends in order, until one of them has to wait again.
    void release();
    // Starts the timer that retries the waiting appends and enforces their deadlines.
    void watch_the_clock();
    // Answers an append whose outcome is known.  For a duplicate or a forwarded append to a
    // LogAppendTime topic, it first reads the time from the stored batch.
    void complete(PendingAppend&& append, const AppendResult& result);
    void answer(const PendingAppend& append, const AppendResult& result);
    // Fails appends that were waiting.
    void refuse(const PendingAppends& appends, const Error& error);

private:
    std::shared_ptr<const void> owner();
    void take(const cluster::Topic* found, PendingAppend&& append);
    void pass_on(const cluster::Topic* found, PendingAppend&& append);
    void submit(const cluster::Topic& found, PendingAppend&& append);
    // Returns false, without any effect, if the append cannot complete at once.
    bool append_now(const cluster::Topic& found, const records::CheckedBatch& checked,
                    AppendCallback done);
    void give_time(PendingAppend& append) const;
    void on_appended(std::uint64_t ticket, const cluster::AppendDone& done);
    void read_append_time(std::uint64_t ticket, const AppendResult& result, int attempts_left);
    void trace(const PendingAppend& append, const AppendResult& result, std::uint64_t committed_ns);
    void refuse_late();

    Core& core_;
    ClusterPartition& partition_;
    RecordRules record_rules_;                      // Follows the topic's configuration.
    std::optional<cluster::Index> config_version_;  // The version that `record_rules_` follows.
    SparseRollover sparse_rollover_;
    std::uint64_t last_number_ = 0;
    TicketTable<PendingAppend> in_flight_;
    PendingAppends held_;
    net::TimerId clock_ = 0;
    bool releasing_ = false;
    AppendForwarder forwarder_{core_, *this};
    TransactionWaits transaction_waits_{core_, *this};
    Recompressor recompressor_{core_, *this};
};

}  // namespace walrus::broker
