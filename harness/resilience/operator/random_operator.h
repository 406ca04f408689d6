// RandomOperator: changes topics during the faults, and records their state afterwards.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "harness/resilience/clients/periodic_task.h"
#include "harness/resilience/operator/operation_stream.h"

namespace walrus::harness {

// Used by the thread that opened the system.  The requests are sent on other threads.
class RandomOperator {
public:
    // Starts sending requests.  The nodes must offer an OperatorClient.
    explicit RandomOperator(const OperatorContext& context);

    // Waits for the requests in flight.  Invalidates the run if too few were accepted.
    void stop();
    // Waits until each topic agrees with its requests or the recovery timeout has passed, and
    // writes the topic to the history.  Call stop() first.  Does nothing if an earlier call timed
    // out.
    // At least `min_brokers` brokers must describe each topic.
    void inspect_topics(std::size_t min_brokers);

private:
    // Does that for one topic.
    void inspect(const std::string& name, std::size_t min_brokers, std::uint64_t deadline_ns);

    const OperatorContext context_;
    const std::unique_ptr<OperatorClient> client_;
    std::atomic<std::uint64_t> last_id_{0};
    std::vector<Operation> operations_;  // stop() collects them from the streams.
    bool has_timed_out_ = false;
    std::deque<OperationStream> streams_;
    std::deque<PeriodicTask> tasks_;  // Last, because the tasks use the other members.
};

}  // namespace walrus::harness
