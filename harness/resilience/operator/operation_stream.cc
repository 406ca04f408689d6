#include "harness/resilience/operator/operation_stream.h"

#include <fmt/format.h>

#include <algorithm>
#include <thread>

#include "harness/resilience/history/operation_checker.h"

namespace walrus::harness {
namespace {

// A long run returns to its earlier topics, so that the cluster does not grow without limit.
constexpr std::uint64_t kTopicsPerStream = 32;
constexpr std::int32_t kMaxGrownPartitions = 16;
constexpr std::int32_t kUnknownBrokerId = 1'000'000;

// Returns true if the fault can destroy a replica, so that no partition can spare another one.
bool destroys_replica(const FaultPlan& fault) {
    using enum FaultKind;
    return is_permanent(fault.kind) || fault.kind == kWipe || fault.kind == kWipedFirst ||
           fault.kind == kBitFlip || fault.kind == kCommand;
}

}  // namespace

OperationStream::OperationStream(const OperatorContext& context, std::uint32_t number,
                                 std::atomic<std::uint64_t>& last_id)
    : context_(context),
      number_(number),
      last_id_(last_id),
      random_(context.scenario.seed ^ (std::uint64_t{number} << 32)),
      clients_{context.nodes.operator_client(), context.nodes.operator_client()} {}

void OperationStream::run_round() {
    if (random_.chance(1, 8)) relocate_load();
    if (rounds_left_ == 0) {
        topic_ = fmt::format("{}-operator-{}-{}", context_.load_topics.front(), number_,
                             topic_count_++ % kTopicsPerStream);
        rounds_left_ = 2 + random_.below(7);
    }
    const auto topic = clients_[0]->locate(topic_);
    if (!topic) return;
    fill(*topic);
    if (--rounds_left_ == 0) return;
    const std::vector<OperationKind>& kinds = context_.scenario.load.operator_plan.kinds;
    const bool exists = !topic->partitions.empty();
    const OperationKind first = exists ? pick(kinds) : OperationKind::kCreate;
    std::vector requests = {draw(first, *topic)};
    // Requests of the same kind are the most likely to conflict.
    if (random_.chance(1, 2))
        requests.push_back(draw(exists && random_.chance(3, 4) ? pick(kinds) : first, *topic));
    send_together(std::move(requests));
}

void OperationStream::fill(const InspectedTopic& topic) {
    std::int32_t index = 0;
    for (const InspectedPartition& partition : topic.partitions) {
        Operation write = draw(OperationKind::kWrite, topic);
        write.partition = index++;
        write.broker = partition.leader;
        if (!send_together({write})) return;
        end_offset_ = static_cast<std::uint64_t>(operations_.back().offset) + 1;
    }
}

void OperationStream::relocate_load() {
    const auto kind = random_.chance(1, 2) ? OperationKind::kReassign : OperationKind::kMove;
    if (std::ranges::count(context_.scenario.load.operator_plan.kinds, kind) == 0) return;
    // These faults expect the records to stay where they are.
    const auto needs_fixed_placement = [](const FaultPlan& fault) {
        return fault.kind == FaultKind::kCorrupt || fault.kind == FaultKind::kBitFlip ||
               fault.disk > 0;
    };
    if (std::ranges::any_of(context_.scenario.faults, needs_fixed_placement)) return;
    const auto topic = clients_[0]->locate(pick(context_.load_topics));
    if (topic && !topic->partitions.empty()) send_together({draw(kind, *topic)});
}

Operation OperationStream::draw(OperationKind kind, const InspectedTopic& topic) {
    using enum OperationKind;
    Operation request{
        .id = ++last_id_, .kind = kind, .topic = topic.name, .broker = pick(topic.brokers)};
    if (kind == kCreate || kind == kAlter) {
        request.has_invalid_config = random_.chance(1, 8);
        const bool expires = request.has_invalid_config || random_.chance(1, 4);
        request.retention_ms =
            static_cast<std::int64_t>(request.id) + (expires ? 0 : kLongRetentionMs);
    }
    if (kind == kCreate) request.partitions = static_cast<std::int32_t>(1 + random_.below(4));
    if (kind == kGrow) {
        request.partitions =
            std::min(kMaxGrownPartitions,
                     static_cast<std::int32_t>(topic.partitions.size() + random_.below(4)));
    }
    if (kind == kCreate || kind == kAlter || kind == kGrow || kind == kDelete) return request;

    const std::size_t index = random_.below(topic.partitions.size());
    const InspectedPartition& partition = topic.partitions[index];
    request.partition = static_cast<std::int32_t>(index);
    if (kind == kWrite || kind == kPurge) request.broker = partition.leader;
    // The highest offset is beyond the end of the log.
    if (kind == kPurge)
        request.offset = static_cast<std::int64_t>(1 + random_.below(end_offset_ + 1));
    if (kind == kReassign) request.replicas = draw_replicas(topic);
    if (kind == kMove) {
        if (!partition.replicas.empty()) request.broker = pick(partition.replicas);
        const auto paths = clients_[0]->directories(request.broker);
        const bool is_valid = paths && !paths->empty() && random_.chance(7, 8);
        request.directory = is_valid ? pick(*paths) : "/no-such-log-directory";
    }
    return request;
}

std::vector<std::int32_t> OperationStream::draw_replicas(const InspectedTopic& topic) {
    if (random_.chance(1, 8)) return {};
    const std::uint32_t factor = clients_[0]->replication_factor();
    // If every broker has a replica, only a change of the replication factor copies any records.
    const bool may_shrink = topic.name == topic_ && factor >= 3 &&
                            std::ranges::none_of(context_.scenario.faults, destroys_replica);
    std::vector<std::int32_t> replicas = topic.brokers;
    for (std::size_t left = replicas.size(); left > 1; --left)
        std::swap(replicas[left - 1], replicas[random_.below(left)]);
    replicas.resize(factor - (may_shrink ? random_.below(2) : 0), kUnknownBrokerId);
    if (random_.chance(1, 8)) replicas.back() = kUnknownBrokerId;
    return replicas;
}

bool OperationStream::send_together(std::vector<Operation> requests) {
    std::array<bool, 2> was_sent{};
    const auto send = [&](std::size_t i) {
        requests[i].begin_ns = context_.clock.monotonic_ns();
        was_sent[i] = static_cast<bool>(clients_[i]->send(requests[i]));
        requests[i].end_ns = context_.clock.monotonic_ns();
    };
    {
        const auto second = requests.size() > 1 ? std::jthread(send, 1U) : std::jthread();
        send(0);
    }
    for (std::size_t i = 0; i < requests.size(); ++i) {
        if (was_sent[i]) context_.history.operation(operations_.emplace_back(requests[i]));
    }
    return std::ranges::count(requests, OperationOutcome::kAccepted, &Operation::outcome) ==
           std::ssize(requests);
}

}  // namespace walrus::harness
