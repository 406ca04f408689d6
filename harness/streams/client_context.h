// ClientContext: the state that all producers and consumers of one generator share.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "harness/streams/load_generator.h"
#include "harness/streams/record_source.h"

namespace walrus::harness {

// Thread-safe.
class ClientContext {
public:
    ClientContext(Streams& system, PacedClock& run_clock, GeneratorPlan load, ValuePool values)
        : streams(system),
          clock(run_clock),
          plan(std::move(load)),
          pool(std::move(values)),
          acknowledged_ends(plan.topics.partition_count()),
          consumed_ends(std::size_t{plan.workload.readers} * plan.topics.partition_count()) {}

    // Returns the topics of the client `number`, where each topic has `per_topic` such clients.
    TopicRange topics_of(std::uint64_t number, std::uint64_t per_topic) const {
        if (!plan.workload.stream.clients_per_topic) return {0, plan.workload.topics};
        const auto topic = static_cast<std::uint32_t>(number / per_topic);
        return {topic, topic + 1};
    }

    // Records the error, unless there is an earlier one.
    void fail(const std::string& message) {
        const std::lock_guard lock(mutex_);
        if (error_.empty()) error_ = message;
    }
    std::string error() const {
        const std::lock_guard lock(mutex_);
        return error_;
    }

    Streams& streams;
    PacedClock& clock;
    const GeneratorPlan plan;
    const ValuePool pool;
    // Both are laid out as in GeneratorPositions.
    std::vector<std::atomic<std::int64_t>> acknowledged_ends;
    std::vector<std::atomic<std::int64_t>> consumed_ends;
    std::atomic<bool> is_throttled{false};

private:
    mutable std::mutex mutex_;
    std::string error_;
};

// Raises `value` to at least `minimum`.  Returns true if it was lower.
inline bool raise_to(std::atomic<std::int64_t>& value, std::int64_t minimum) {
    std::int64_t seen = value.load(std::memory_order_relaxed);
    while (seen < minimum) {
        if (value.compare_exchange_weak(seen, minimum, std::memory_order_relaxed)) return true;
    }
    return false;
}

}  // namespace walrus::harness
