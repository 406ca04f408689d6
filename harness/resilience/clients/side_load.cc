#include "harness/resilience/clients/side_load.h"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "harness/resilience/clients/run_builder.h"

namespace walrus::harness {
namespace {

constexpr std::uint32_t kShortGroupPollMs = 100;
constexpr std::uint64_t kShortGroupTimeoutNs = 30'000'000'000;

struct FirstRecordListener final : ConsumerListener {
    void received(const IncomingRecord& /*record*/) override { has_received = true; }
    void assigned(const std::vector<std::uint32_t>& /*partitions*/) override {}
    void revoked() override {}

    bool has_received = false;
};

}  // namespace

void audit_partitions(const ChurnContext& context) {
    std::vector<PollOp> polls(context.topics.partition_count());
    const std::uint64_t begin_ns = context.clock.monotonic_ns();
    const Status read =
        context.clients.read_committed(context.topics, [&](const IncomingRecord& record) {
            PollOp& poll = polls[record.partition];
            poll.end_ns = context.clock.monotonic_ns();
            RunBuilder(context.run_id, poll).add(record);
        });
    const std::uint64_t end_ns = context.clock.monotonic_ns();
    for (std::uint32_t partition = 0; partition < polls.size(); ++partition) {
        PollOp& poll = polls[partition];
        poll.audit = true;
        poll.topic = partition;
        poll.begin_ns = begin_ns;
        if (poll.end_ns == 0) poll.end_ns = end_ns;
        if (!read) poll.error = read.error().message;
        context.history.poll(poll);
    }
}

SideLoad::SideLoad(const ChurnContext& context, Streams& streams)
    : context_(context), streams_(streams), topics_(context) {
    const ResilienceLoad& load = context.load;
    const auto every = [&](std::uint64_t interval_ns, PeriodicTask::Work work) {
        if (interval_ns > 0) tasks_.emplace_back(context.clock, interval_ns, std::move(work));
    };
    for (const bool transactional : {false, true}) {
        const std::uint64_t interval_ns =
            transactional ? load.churn.transactional_id_every_ns : load.churn.producer_every_ns;
        if (interval_ns == 0) continue;
        const auto writer = static_cast<std::uint32_t>(load.writers + producers_.size());
        ProducerChurn& churn = producers_.emplace_back(context, writer, transactional);
        every(interval_ns, [&churn](const std::stop_token& stop) { churn.run_once(stop); });
    }
    every(load.churn.group_every_ns, [this](const std::stop_token& stop) { run_group(stop); });
    every(load.churn.topic_every_ns, [this](const std::stop_token&) { topics_.run_once(); });
    // At this interval, each record is read again in the second half of its life.
    every(load.retention_ns / 3, [this](const std::stop_token&) { audit_partitions(context_); });
}

void SideLoad::stop() {
    for (PeriodicTask& task : tasks_) task.begin_stop();
    tasks_.clear();
    topics_.retire();
}

void SideLoad::run_group(const std::stop_token& stop) {
    const TopicSet& topics = context_.topics;
    const std::string group = fmt::format("{}-churn-{}", topics.names.front(), ++groups_);
    FirstRecordListener listener;
    auto consumer = streams_.consumer(topics, topics.all(), group, listener);
    if (!consumer) return context_.record_life("group", consumer.error());
    const std::uint64_t deadline_ns = context_.clock.monotonic_ns() + kShortGroupTimeoutNs;
    Status status;
    while (status && !listener.has_received) {
        if (stop.stop_requested()) return;
        status = context_.clock.monotonic_ns() < deadline_ns
                     ? (*consumer)->poll(kShortGroupPollMs)
                     : Error{Errc::kTimeout,
                             fmt::format("consumer group {} received no record in 30 s", group)};
    }
    consumer->reset();
    context_.record_life("group", status);
}

}  // namespace walrus::harness
