// Limits how many idempotent producers the replicas of an open segment have to remember.
//
// A producer that may still retry is never forgotten, so a new producer has to wait at a limit.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

namespace walrus::cluster {

// Near a limit, a producer expires after this idle time.  It is three times the longest default
// delivery timeout of Kafka's clients.
inline constexpr std::uint64_t kProducerRetryMs = 900'000;

// The memory for the producers of all partitions that a broker leads.  Any thread may use it.
struct ProducerBudget {
    // A partition can always have this many producers.  Each further one takes a slot.
    static constexpr std::uint64_t kGuaranteedProducers = 1'000;
    // A slot covers the leader's table, and the broker's share of three replicas' tables.
    static constexpr std::uint64_t kSlotBytes = 768;

    explicit ProducerBudget(std::uint64_t size_bytes) : slots(size_bytes / kSlotBytes) {}

    const std::uint64_t slots;
    std::atomic<std::uint64_t> used_slots = 0;
    std::atomic<std::uint64_t> rejections = 0;  // Batches of new producers, at either limit.
};

// The count of one segment's leader.  Replicas forget producers only with the next segment, so the
// count includes the producers that the leader has expired since the segment's first batch.
class ProducerLimit {
public:
    // The table must fit into a batch of `max_batch_bytes`.  `budget` may be null.
    ProducerLimit(std::uint64_t max_batch_bytes, std::shared_ptr<ProducerBudget> budget);
    ProducerLimit(const ProducerLimit& other);
    ProducerLimit& operator=(const ProducerLimit& other);
    ~ProducerLimit() { set_count(0); }

    std::uint64_t count() const { return count_; }
    void set_count(std::uint64_t count);
    // Returns true if another producer would exceed a limit.
    bool is_reached() const;
    // Returns true from three quarters of a limit on.
    bool is_near() const;
    void note_rejection();
    // Returns true if a new segment is worth its cost, because it would start with only `remaining`
    // producers.
    bool wants_rollover(std::uint64_t remaining) const;

private:
    std::uint64_t partition_limit_;
    std::shared_ptr<ProducerBudget> budget_;
    std::uint64_t count_ = 0;
    bool has_rejected_ = false;
};

}  // namespace walrus::cluster
