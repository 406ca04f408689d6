#include "harness/resilience/operator/random_operator.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "harness/resilience/history/operation_checker.h"

namespace walrus::harness {
namespace {

// One stream continues while the other waits for a broker that a fault has hit.
constexpr std::uint32_t kOperationStreams = 2;
constexpr std::uint64_t kInspectionPollNs = 200'000'000;

}  // namespace

RandomOperator::RandomOperator(const OperatorContext& context)
    : context_(context), client_(context.nodes.operator_client()) {
    for (std::uint32_t number = 1; number <= kOperationStreams; ++number) {
        OperationStream& stream = streams_.emplace_back(context, number, last_id_);
        tasks_.emplace_back(context.clock, context.scenario.load.operator_plan.every_ns,
                            [&stream](const std::stop_token&) { stream.run_round(); });
    }
}

void RandomOperator::stop() {
    for (PeriodicTask& task : tasks_) task.begin_stop();
    tasks_.clear();
    for (const OperationStream& stream : streams_)
        operations_.insert(operations_.end(), stream.operations().begin(),
                           stream.operations().end());
    streams_.clear();
    if (const std::string lack = lack_of_operations(operations_); !lack.empty())
        context_.history.note(lack);
}

void RandomOperator::inspect_topics(std::size_t min_brokers) {
    if (has_timed_out_) return;
    std::set<std::string> names;
    for (const Operation& operation : operations_) names.insert(operation.topic);
    const std::uint64_t deadline_ns = context_.clock.monotonic_ns() + context_.timeout_ns;
    for (const std::string& name : names) {
        // Brokers that do not respond would cost each remaining topic several timeouts.
        if (has_timed_out_ && context_.clock.monotonic_ns() > deadline_ns + context_.timeout_ns)
            return;
        inspect(name, min_brokers, deadline_ns);
    }
}

void RandomOperator::inspect(const std::string& name, std::size_t min_brokers,
                             std::uint64_t deadline_ns) {
    const bool with_records = std::ranges::count(context_.load_topics, name) == 0;
    const bool has_disk_errors = std::ranges::any_of(
        context_.scenario.faults,
        [](const FaultPlan& fault) { return causes_disk_errors(fault_name(fault.kind)); });
    Result<InspectedTopic> topic = InspectedTopic{};
    TopicFindings findings;
    const auto is_settled = [&] {
        topic = client_->inspect(name, with_records);
        if (topic && topic->brokers.size() < min_brokers) {
            topic = Error{Errc::kTimeout, fmt::format("only {} of {} brokers are live",
                                                      topic->brokers.size(), min_brokers)};
        }
        if (!topic) return topic.error().code == Errc::kUnsupported;
        findings = check_topic(operations_, *topic, has_disk_errors);
        return findings.is_safe() && findings.unfinished.empty();
    };
    const std::uint64_t left_ns =
        deadline_ns - std::min(deadline_ns, context_.clock.monotonic_ns());
    if (!context_.clock.poll_until(left_ns, kInspectionPollNs, is_settled)) has_timed_out_ = true;
    if (!topic) {
        const std::string problem =
            fmt::format("cannot check topic {}: {}", name, topic.error().message);
        if (topic.error().code == Errc::kUnsupported) return context_.history.note(problem);
        return context_.history.stall(problem);
    }
    context_.history.inspected_topic(*topic);
    for (const std::string& what : findings.unfinished) context_.history.stall(what);
}

}  // namespace walrus::harness
