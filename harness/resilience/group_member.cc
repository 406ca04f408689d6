#include "harness/resilience/group_member.h"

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
      next_offsets_(topics.partition_count()) {}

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
        const Status polled = client_ == nullptr ? join() : client_->poll(kGroupPollMs);
        const bool has_received = !received_.empty();
        flush();
        const std::uint64_t now_ns = clock_.monotonic_ns();
        if (!polled) {
            history_.poll({.consumer = id_,
                           .begin_ns = poll_begin_ns_,
                           .end_ns = now_ns,
                           .error = polled.error().message,
                           .group = plan_.group});
            if (plan_.share_group == nullptr) leave();
            clock_.wait_until(now_ns + kRejoinBackoffNs);
        } else if (period_ns > 0 && now_ns >= turn_ns && has_received && !staying_) {
            // Leaving only after a delivery lets the group progress, however short the interval is.
            leave();
            turn_ns += ((clock_.monotonic_ns() - turn_ns) / period_ns + 1) * period_ns;
        }
    }
    leave();
}

Status GroupMember::join() {
    if (plan_.share_group != nullptr) {
        ShareConsumerOptions options = kShareMemberOptions;
        options.commit_sync = plan_.member % 2 == 1;  // A group uses both ways to acknowledge.
        client_ = plan_.share_group->consumer(options, *this);
        return {};
    }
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
        if (records.runs.next_offset() > next_offsets_[partition]) {
            next_offsets_[partition] = records.runs.next_offset();
        }
    }
    received_.clear();
}

void GroupMember::received(const IncomingRecord& record) {
    Received& records = received_.try_emplace(record.partition, plan_.run_id).first->second;
    records.runs.add(static_cast<std::uint64_t>(record.offset), record.value);
}

void GroupMember::committed(std::uint32_t partition, std::int64_t offset) {
    if (!plan_.records_commits) return;
    history_.commit({.group = plan_.group,
                     .topic = partition,
                     .offset = static_cast<std::uint64_t>(offset),
                     .at_ns = clock_.monotonic_ns()});
}

void GroupMember::accepted(const Acceptance& acceptance) {
    history_.accept(
        {.group = plan_.group, .at_ns = clock_.monotonic_ns(), .acceptance = acceptance});
    if (acceptance.outcome == AcceptOutcome::kConfirmed)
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
