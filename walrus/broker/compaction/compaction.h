// Compaction: one partition's beginning is written anew, into a companion.
//
//   make the companion -> learn the keys -> sift and append -> seal it -> SetCompacted
//
// Readers see nothing of it before the last step, so it may fail or be killed anywhere.
#pragma once

#include <deque>
#include <memory>

#include "walrus/broker/cancel_scope.h"
#include "walrus/broker/compaction/key_sieve.h"
#include "walrus/broker/partition/abort_search.h"

namespace walrus::broker {

// What the names of a topic's companions begin with.
std::string companions_of(const cluster::Topic& topic);

// On the loop, a slice in each turn.  `core` outlives it.  It ends without a word when its last
// owner lets go.
class Compaction : public std::enable_shared_from_this<Compaction> {
public:
    // This node leads `topic`; it need not go on to.
    Compaction(Core& core, const cluster::Topic& topic, const CompactionPlan& plan,
               StatusCallback done);

    void start();
    // Returns true if the compaction ended before its plan did, for lack of memory.
    bool is_shortened() const { return sieve_.is_shortened(); }

private:
    void propose(cluster::CommandBody command, std::function<void(cluster::TopicId)> then);
    void create_output();
    void read_on();
    void on_read(Batches batches);
    void take(const Batches& batches, const AbortSearch::Aborted& aborted);
    void write_on();
    void publish();
    // Tries `step` again in a moment, for the broker's patience.
    void wait_for(void (Compaction::*step)());
    void end(const Status& status);

    Core& core_;
    const cluster::TopicId topic_;
    const cluster::Index config_version_;  // The condition under which the output is used.
    const cluster::Compacted before_;
    const records::TransactionLedger ledger_;
    const std::shared_ptr<AbortSearch> aborts_;
    KeySieve sieve_;
    StatusCallback done_;
    cluster::TopicId companion_ = 0;
    Offset at_;
    std::deque<cluster::Batch> unwritten_;
    std::uint64_t next_read_us_ = 0;  // The rate limit allows the next read then.
    std::uint64_t waited_ms_ = 0;
    CancelScope scope_{*this};
};

}  // namespace walrus::broker
