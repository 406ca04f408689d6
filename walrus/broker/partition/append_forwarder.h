// AppendForwarder: handles the appends that reach a broker which does not lead their partition.
#pragma once

#include <cstdint>
#include <map>

#include "walrus/broker/partition/append.h"

namespace walrus::broker {

// A part of a PartitionAppender.  A former leader forwards appends to the next leader, because a
// producer without retries would lose them.  Any other broker rejects them.
class AppendForwarder {
public:
    AppendForwarder(Core& core, PartitionAppender& appender) : core_(core), appender_(appender) {}

    // Reports new metadata.  `led` and `leads` say whether this broker was and is the leader.
    void note_leadership(bool led, bool leads);
    // Reports that a held append has timed out, which ends forwarding without a producer id.
    void note_timeout() { forwards_unnumbered_ = false; }
    // Returns true if a broker that is not the leader rejects this producer's batch immediately.
    bool sends_away(cluster::ProducerId producer);
    // Returns true if the append has no sequence number, and a later one was stored elsewhere.
    bool is_overtaken(const PendingAppend& append) const {
        return append.batch.producer.id == 0 && append.number < stored_elsewhere_;
    }
    // Forwards, holds back or rejects an append that this broker cannot store because of `error`.
    void redirect(const cluster::Topic* found, PendingAppend&& append, const Error& error);
    // Takes back the appends that were forwarded to a dead leader.  The next leader detects
    // duplicates.
    void recall();
    // Fails the forwarded appends.
    void close();
    bool is_idle() const { return in_flight_.empty(); }

private:
    // Returns true if this broker was the leader, and forwards this producer's appends.
    bool forwards(cluster::ProducerId producer) const;
    // Rejects an append that this broker can neither store nor forward.  A batch without a producer
    // id first waits until the broker has caught up with the metadata.
    void reject_unless_stale(PendingAppend&& append, const Error& error);
    void forward(cluster::NodeId leader, PendingAppend&& append);
    void on_forwarded(std::uint64_t ticket, const AppendResult& result);

    Core& core_;
    PartitionAppender& appender_;
    TicketTable<PendingAppend> in_flight_;
    std::uint64_t forward_until_ms_ = 0;  // It applies to batches with a producer id.
    bool forwards_unnumbered_ = false;    // It applies to the others, until one of them times out.
    bool awaits_metadata_ = false;
    std::uint64_t misdirected_until_ = 0;  // The appends up to this number need no newer metadata.
    std::map<cluster::ProducerId, std::uint64_t> sent_away_;  // The time of the first rejection.
    cluster::NodeId forward_works_ = cluster::kNobody;  // It accepted the last forwarded append.
    std::uint64_t last_forwarded_ = 0;    // The number of the append that was forwarded last.
    std::uint64_t stored_elsewhere_ = 0;  // The highest number that another broker has stored.
};

}  // namespace walrus::broker
