// TransactionWaits: holds transactional batches until their transaction is known.
#pragma once

#include <cstdint>
#include <map>

#include "walrus/broker/partition/append.h"

namespace walrus::broker {

// A part of a PartitionAppender.  An append that waits here delays only those of its own producer.
class TransactionWaits {
public:
    TransactionWaits(Core& core, PartitionAppender& appender) : core_(core), appender_(appender) {}

    // Returns true if the append has to wait after an earlier one of its producer.  A marker
    // overtakes a batch that waits for the coordinator, which may need the marker first.
    bool delays(const PendingAppend& append) const {
        return waits_.contains(append.batch.producer.id) && !append.batch.producer.is_marker();
    }
    // Sets the append aside with those of its producer.  Returns the id of their wait.
    std::uint64_t set_aside(PendingAppend&& append);
    // Returns true if the coordinator has to add this partition to the batch's transaction, or to
    // confirm that transaction.
    bool needs_addition(const PendingAppend& append) const;
    void await_addition(PendingAppend&& append);
    // Returns false if the transactional append was rejected or has to wait.
    bool admit(PendingAppend& append);
    // Ends the waits that have timed out, or whose transaction has appeared in the metadata.
    void poll();
    // Returns all waiting appends to the appender.
    void close();
    bool is_idle() const { return waits_.empty(); }

private:
    // A producer's appends, while one of them waits for the coordinator or for newer metadata.
    struct Wait {
        std::uint64_t id = 0;
        std::uint64_t deadline_ms = 0;
        PendingAppends appends = {};
    };

    // Sets the batch aside until its coordinator log has confirmed or rejected it.
    void ask_coordinator(PendingAppend&& append);
    // Resumes the producer's appends, or fails them with `status`.  Does nothing if the wait is
    // over.
    void end_wait(cluster::ProducerId producer, std::uint64_t id, const Status& status);

    Core& core_;
    PartitionAppender& appender_;
    std::map<cluster::ProducerId, Wait> waits_;
    std::uint64_t last_wait_id_ = 0;
    // The local metadata is at least as new as the appends up to this number.
    std::uint64_t informed_until_ = 0;
};

}  // namespace walrus::broker
