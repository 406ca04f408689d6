// ConsumerClient: one member of a consumer group in a Kafka workload, with its polling thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>
#include <thread>
#include <unordered_map>
#include <vector>

#include "harness/streams/client_context.h"

namespace walrus::harness {

// The consumer runs from its construction to finish(), over all phases.  The methods are called by
// one thread.
class ConsumerClient final : private ConsumerListener {
public:
    // `number` counts the consumers of all groups.
    ConsumerClient(ClientContext& context, std::uint64_t number);
    ~ConsumerClient() override;

    void begin_phase(const StreamPhase& phase);
    void end_phase(PhaseTally& total);
    void add_status(GeneratorStatus& status) const;
    // Makes the consumer leave its group, without waiting for it.
    void request_stop() { is_stopping_ = true; }
    // Waits until the consumer has left its group, and appends the offsets that it received.
    void finish(std::vector<ConsumedRange>& ranges);

private:
    void run();
    // Joins the group and consumes until the consumer is stopped or should leave for a rebalance.
    Status run_membership();
    void received(const IncomingRecord& record) override;
    void assigned(const std::vector<std::uint32_t>& partitions) override;
    void revoked() override;

    ClientContext& context_;
    const std::uint64_t number_;
    const std::uint64_t group_;  // The position in TopicSet::groups.
    const std::uint32_t subscription_;

    // Only the polling thread uses these three.
    std::vector<ConsumedRange> ranges_;
    std::unordered_map<std::uint32_t, std::size_t> last_range_;  // By partition.
    bool was_assigned_ = false;

    mutable std::mutex mutex_;  // Guards the next three members.
    Window window_;
    PhaseTally tally_;
    GeneratorStatus status_;

    std::atomic<bool> is_paused_;
    std::atomic<bool> is_measuring_{false};
    std::atomic<bool> is_stopping_{false};
    std::thread thread_;
};

}  // namespace walrus::harness
