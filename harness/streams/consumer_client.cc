#include "harness/streams/consumer_client.h"

#include <utility>

#include "harness/workload/payload.h"
#include "walrus/base/thread_name.h"

namespace walrus::harness {
namespace {

constexpr std::uint32_t kConsumerPollMs = 100;
constexpr std::uint32_t kPausedPollMs = 5;  // The time to resume is part of a backlog's time.

}  // namespace

ConsumerClient::ConsumerClient(ClientContext& context, std::uint64_t number)
    : context_(context),
      number_(number),
      group_(number / context.plan.workload.stream.consumers),
      subscription_(static_cast<std::uint32_t>(group_ % context.plan.workload.readers)),
      is_paused_(context.plan.starts_paused),
      thread_([this] { run(); }) {}

ConsumerClient::~ConsumerClient() {
    is_stopping_ = true;
    if (thread_.joinable()) thread_.join();
}

void ConsumerClient::begin_phase(const StreamPhase& phase) {
    const std::lock_guard lock(mutex_);
    window_ = phase.window;
    tally_ = {};
    is_paused_ = !phase.consumes;
    is_measuring_ = phase.consumes;
}

void ConsumerClient::end_phase(PhaseTally& total) {
    const std::lock_guard lock(mutex_);
    is_measuring_ = false;
    total.add(tally_);
}

void ConsumerClient::add_status(GeneratorStatus& status) const {
    const std::lock_guard lock(mutex_);
    status.add(status_);
}

void ConsumerClient::finish(std::vector<ConsumedRange>& ranges) {
    is_stopping_ = true;
    if (thread_.joinable()) thread_.join();
    ranges.insert(ranges.end(), ranges_.begin(), ranges_.end());
}

void ConsumerClient::run() {
    set_thread_name("consumer");
    while (!is_stopping_) {
        const Status status = run_membership();
        if (!status) return context_.fail(status.error().message);
    }
}

Status ConsumerClient::run_membership() {
    const GeneratorPlan& plan = context_.plan;
    const StreamWorkload& stream = plan.workload.stream;
    const auto consumer =
        context_.streams.consumer(plan.topics, context_.topics_of(group_, plan.workload.readers),
                                  plan.topics.groups[group_], *this);
    if (!consumer) return consumer.error();
    const bool causes_rebalances = stream.rebalance_every_ns > 0 && number_ % stream.consumers == 0;
    std::uint64_t member_since_ns = context_.clock.monotonic_ns();
    for (bool is_paused = false; !is_stopping_;) {
        if (is_paused != is_paused_) {
            is_paused = !is_paused;
            WALRUS_RETURN_IF_ERROR((*consumer)->set_paused(is_paused));
        }
        WALRUS_RETURN_IF_ERROR((*consumer)->poll(is_paused ? kPausedPollMs : kConsumerPollMs));
        if (!causes_rebalances) continue;
        // The interval counts only time with an assignment, so the consumer always makes progress.
        const std::uint64_t now_ns = context_.clock.monotonic_ns();
        const std::lock_guard lock(mutex_);
        if (!is_measuring_ || status_.assigned_consumers == 0) member_since_ns = now_ns;
        if (window_.contains(now_ns) && now_ns >= member_since_ns + stream.rebalance_every_ns)
            break;
    }
    return {};
}

void ConsumerClient::received(const IncomingRecord& record) {
    const auto [last, is_first] = last_range_.try_emplace(record.partition, 0);
    const GeneratorPlan& plan = context_.plan;
    const std::int64_t gap = is_first ? -1 : record.offset - ranges_[last->second].end;
    if (gap < 0 || (gap > 0 && !plan.topics.transactional)) {
        last->second = ranges_.size();
        ranges_.push_back({subscription_, record.partition, record.offset, record.offset});
    } else {
        ranges_[last->second].gaps += gap;
    }
    ranges_[last->second].end = record.offset + 1;

    const auto stamp = decode_stamp(record.stamp, run_tag_of(plan.run_id));
    const std::uint64_t now_ns = context_.clock.monotonic_ns();
    const std::size_t slot =
        std::size_t{subscription_} * plan.topics.partition_count() + record.partition;
    const std::lock_guard lock(mutex_);
    const bool is_new = raise_to(context_.consumed_ends[slot], record.offset + 1);
    if (!stamp) return;  // Another client of an existing topic wrote it.
    if (!is_new) {
        ++tally_.redelivered;
        return;
    }
    const std::uint64_t bytes = record.key.size() + record.value.size() + record.omitted_bytes;
    ++status_.consumed;
    status_.consumed_bytes += bytes;
    status_.last_consumed_ns = now_ns;
    // Records that arrive after the window count too, or a stalled consumer would look fast.
    if (window_.contains(stamp->due_ns)) {
        tally_.end_to_end_ns.record(now_ns > stamp->due_ns ? now_ns - stamp->due_ns : 0);
    }
    if (!window_.contains(now_ns)) return;
    const std::size_t interval = window_.interval_of(now_ns);
    if (interval >= tally_.consumed.size()) tally_.consumed.resize(interval + 1);
    ++tally_.consumed[interval];
    tally_.consumed_bytes += bytes;
}

void ConsumerClient::assigned(const std::vector<std::uint32_t>& partitions) {
    // Another member may have received the records since this consumer last had a partition.
    if (context_.plan.topics.transactional) last_range_.clear();
    const std::lock_guard lock(mutex_);
    status_.assigned_consumers = 1;
    status_.assigned_partitions = partitions.size();
    if (std::exchange(was_assigned_, true)) ++tally_.rebalances;
}

void ConsumerClient::revoked() {
    const std::lock_guard lock(mutex_);
    status_.assigned_consumers = 0;
    status_.assigned_partitions = 0;
}

}  // namespace walrus::harness
