#include "harness/resilience/group_member.h"

#include <tuple>
#include <utility>

namespace walrus::harness {
namespace {

constexpr std::uint32_t kGroupPollMs = 50;
constexpr std::uint64_t kRejoinBackoffNs = 200'000'000;
// A member learns its assignment from heartbeats, and a run is too short for the usual interval.
constexpr ShareConsumerOptions kShareMemberOptions{
    .max_records = 20, .heartbeat_ms = 500, .timeout_ms = 10'000};

}  // namespace

GroupMember::GroupMember(Streams& streams, const TopicSet& topics, HistoryWriter& history,
                         PacedClock& clock, const GroupMemberPlan& plan)
    : streams_(streams),
      topics_(topics),
      history_(history),
      clock_(clock),
      plan_(plan),
      id_(plan.member),
      next_offsets_(topics.partition_count()) {
    if (plan.processor) processor_.emplace(*plan.processor);
}

GroupMember::~GroupMember() {
    stop();
}

Status GroupMember::start() {
    WALRUS_RETURN_IF_ERROR(join());
    thread_ = std::thread([this] { run(); });
    return {};
}

void GroupMember::stop() {
    begin_stop();
    if (thread_.joinable()) thread_.join();
}

void GroupMember::run() {
    const std::uint64_t period_ns = plan_.rebalance_every_ns * plan_.members;
    std::uint64_t turn_ns = clock_.monotonic_ns() + plan_.rebalance_every_ns * (plan_.member + 1);
    while (!stopping_) {
        poll_begin_ns_ = clock_.monotonic_ns();
        Status polled = client_ == nullptr ? join() : client_->poll(kGroupPollMs);
        const bool has_received = !received_.empty();
        flush();
        const std::uint64_t now_ns = clock_.monotonic_ns();
        // Leaving only after some work lets the group progress, however short the interval is.
        const bool is_leaving = period_ns > 0 && now_ns >= turn_ns && has_received && !staying_ &&
                                (!processor_ || has_processed_);
        if (polled && has_received && processor_) polled = process(is_leaving);
        if (!polled) {
            history_.poll({.consumer = id_,
                           .begin_ns = poll_begin_ns_,
                           .end_ns = now_ns,
                           .error = polled.error().message,
                           .group = plan_.group});
            if (plan_.share_group == nullptr) leave();
            clock_.wait_until(now_ns + kRejoinBackoffNs);
        } else if (is_leaving) {
            leave();
            turn_ns += ((clock_.monotonic_ns() - turn_ns) / period_ns + 1) * period_ns;
        }
    }
    leave();
    // An open transaction would block the read of the output, which then reports the failure.
    if (processor_) std::ignore = processor_->reset();
}

Status GroupMember::join() {
    if (plan_.share_group != nullptr) {
        ShareConsumerOptions options = kShareMemberOptions;
        options.commit_sync = plan_.member % 2 == 1;  // A group uses both ways to acknowledge.
        client_ = plan_.share_group->consumer(options, *this);
        return {};
    }
    if (processor_) WALRUS_RETURN_IF_ERROR(processor_->reset());
    auto consumer = streams_.consumer(topics_, topics_.all(), topics_.groups[plan_.group], *this);
    if (!consumer) return std::move(consumer).error();
    client_ = std::move(*consumer);
    return {};
}

void GroupMember::leave() {
    if (client_ == nullptr) return;
    client_.reset();
    id_ += plan_.members;
    assignments_ = 0;
    has_processed_ = false;
}

void GroupMember::flush() {
    const std::uint64_t now_ns = clock_.monotonic_ns();
    for (auto& [partition, records] : received_) {
        PollOp& poll = records.poll;
        poll.consumer = id_;
        poll.topic = partition;
        poll.begin_ns = poll_begin_ns_;
        poll.end_ns = now_ns;
        poll.group = plan_.group;
        poll.assignment = assignments_;
        history_.poll(poll);
        if (!processor_ && records.runs.next_offset() > next_offsets_[partition]) {
            next_offsets_[partition] = records.runs.next_offset();
        }
    }
    received_.clear();
}

void GroupMember::received(const IncomingRecord& record) {
    Received& records = received_.try_emplace(record.partition, plan_.run_id).first->second;
    records.runs.add(record);
    if (processor_) processor_->add(record);
}

Status GroupMember::process(bool is_leaving) {
    using Ending = RecordProcessor::Ending;
    const Ending failure = id_ / plan_.members % 2 == 0 ? Ending::kAbort : Ending::kAbandon;
    const auto offsets = processor_->process(is_leaving ? failure : Ending::kCommit);
    if (!offsets) return offsets.error();
    for (const auto& [partition, offset] : *offsets) {
        committed(partition, offset);
        next_offsets_[partition] = static_cast<std::uint64_t>(offset);
        has_processed_ = true;
    }
    return {};
}

void GroupMember::revoked() {
    if (processor_) processor_->note_rebalance();
}

void GroupMember::joined(std::string_view group_metadata) {
    processor_->note_rebalance();
    processor_->set_group_metadata(group_metadata);
}

void GroupMember::committed(std::uint32_t partition, std::int64_t offset) {
    record_commit(partition, offset, true);
}

void GroupMember::commit_failed(std::uint32_t partition, std::int64_t offset) {
    record_commit(partition, offset, false);
}

void GroupMember::record_commit(std::uint32_t partition, std::int64_t offset, bool is_confirmed) {
    history_.commit({.group = plan_.group,
                     .topic = partition,
                     .offset = static_cast<std::uint64_t>(offset),
                     .at_ns = clock_.monotonic_ns(),
                     .member = id_,
                     .assignment = assignments_},
                    is_confirmed);
}

void GroupMember::accepted(const Acceptance& acceptance) {
    history_.accept(
        {.group = plan_.group, .at_ns = clock_.monotonic_ns(), .acceptance = acceptance});
    if (plan_.records_accepts_as_commits && acceptance.outcome == AcceptOutcome::kConfirmed)
        committed(acceptance.partition, acceptance.offset + 1);
}

void GroupMember::assigned(const std::vector<std::uint32_t>& partitions) {
    flush();  // Those records belong to the previous assignment.
    ++assignments_;
    history_.assignment({.group = plan_.group,
                         .member = id_,
                         .at_ns = clock_.monotonic_ns(),
                         .partitions = partitions});
}

}  // namespace walrus::harness
