// OperationStream: draws and sends the requests of one operator, round by round.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "harness/driver/nodes.h"
#include "harness/metrics/paced_clock.h"
#include "harness/resilience/history/history_writer.h"
#include "harness/scenario/resilience.h"
#include "walrus/base/random.h"

namespace walrus::harness {

// Everything that is referred to must outlive the users of the context.
struct OperatorContext {
    Nodes& nodes;
    const ResilienceScenario& scenario;
    const std::vector<std::string>& load_topics;
    std::uint64_t timeout_ns;  // The time in which the operations must finish after the faults.
    HistoryWriter& history;
    PacedClock& clock;
};

// The stream works on a topic of its own for a few rounds, and then leaves the topic as it is for
// the final check.  It only reassigns and moves the topics of the load.  Used by one thread at a
// time.
class OperationStream {
public:
    // All streams of a run share `last_id`, and differ in `number`.
    OperationStream(const OperatorContext& context, std::uint32_t number,
                    std::atomic<std::uint64_t>& last_id);

    // Writes to each partition of the current topic, and then sends one request or two at once.
    void run_round();
    const std::vector<Operation>& operations() const { return operations_; }

private:
    // Writes one record to each partition, until a write fails.
    void fill(const InspectedTopic& topic);
    // Reassigns or moves a partition of the load, if the plan has the kind that is drawn.
    void relocate_load();
    // Draws the arguments of a request.  Only kCreate may be drawn for a missing topic.
    Operation draw(OperationKind kind, const InspectedTopic& topic);
    // Returns the target of a reassignment, which is sometimes invalid or a cancellation.
    std::vector<std::int32_t> draw_replicas(const InspectedTopic& topic);
    // Sends up to two requests at the same time, and records those that were sent.  Returns true if
    // all were accepted.
    bool send_together(std::vector<Operation> requests);

    template <class Element>
    Element pick(const std::vector<Element>& elements) {
        return elements[random_.below(elements.size())];
    }

    const OperatorContext context_;
    const std::uint32_t number_;
    std::atomic<std::uint64_t>& last_id_;
    SeededRandom random_;
    std::array<std::unique_ptr<OperatorClient>, 2> clients_;
    std::uint64_t topic_count_ = 0;
    std::string topic_;
    std::uint64_t rounds_left_ = 0;  // For `topic_`.
    std::uint64_t end_offset_ = 0;   // The offset after the last acknowledged record.
    std::vector<Operation> operations_;
};

}  // namespace walrus::harness
