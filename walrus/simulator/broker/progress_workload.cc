#include "walrus/simulator/broker/progress_workload.h"

#include <algorithm>

namespace walrus::broker_sim {
namespace {

// This is the default of Kafka's clients, so a timeout does not rescue a client from a sick broker.
constexpr std::uint64_t kDefaultRequestTimeoutMs = 30'000;

}  // namespace

ProgressWorkload::Clients::Clients(BrokerCluster& cluster, const broker::TopicPartition& partition)
    : checker(cluster.context(), fmt::format("{}-{}", kTopic, partition.partition), std::nullopt),
      writer(cluster, partition, kDefaultRequestTimeoutMs),
      reader(cluster, partition, 150, [this, &cluster](const FetchedRange& range) {
          checker.check(range);
          if (!range.records.empty()) read_ms = cluster.context().now_ms();
      }) {}

ProgressWorkload::ProgressWorkload(BrokerCluster& cluster)
    : cluster_(cluster), context_(cluster.context()), coordinator_(cluster) {
    const auto count = static_cast<std::int32_t>(cluster.size() * context_.between(1, 2));
    cluster.create_topic({kTopic, static_cast<std::uint32_t>(count), 3, {}});
    for (std::int32_t index = 0; index < count; ++index) {
        Clients& clients = partitions_.emplace_back(cluster, broker::TopicPartition{kTopic, index});
        init_producer_id(context_, coordinator_, [this, &clients](std::int64_t id) {
            clients.writer.set_producer(id, 0);
            write(clients);
        });
    }
    commit();
}

void ProgressWorkload::write(Clients& clients) {
    if (!is_running_) return;
    const std::size_t backlog = batch_bytes_ > 0 ? 12 : 1;
    while (clients.writer.queued() < backlog) {
        clients.checker.write(clients.writer, {{.key = std::string(batch_bytes_, 'k')}}, nullptr,
                              [this, &clients, bytes = batch_bytes_](const ProduceResult&) {
                                  clients.written_ms = context_.now_ms();
                                  acknowledged_bytes_ += bytes;
                              });
    }
    context_.after_ms(context_.between(100, 300), [this, &clients] { write(clients); });
}

void ProgressWorkload::commit() {
    if (!is_running_) return;
    coordinator_.send(
        commit_request(cluster_, kTopic, kTopic, context_.wall_ms()),
        {.timeout_ms = kDefaultRequestTimeoutMs}, [this](ErrorCode error, const auto&) {
            if (error == ErrorCode::kNone)
                committed_ms_ = context_.now_ms();
            else if (!coordinator_.should_retry(error))
                context_.fail("unexpected-error", "an offset commit failed with error code {}",
                              static_cast<int>(error));
            context_.after_ms(error == ErrorCode::kNone ? 400 : 100, [this] { commit(); });
        });
}

bool ProgressWorkload::has_started() const {
    return committed_ms_ > 0 && std::ranges::all_of(partitions_, [](const Clients& each) {
               return each.written_ms > 0 && each.read_ms > 0;
           });
}

void ProgressWorkload::check_writes(std::size_t partition, std::uint64_t max_gap_ms) {
    if (context_.now_ms() - partitions_.at(partition).written_ms > max_gap_ms)
        context_.fail("unavailable", "partition {} has acknowledged no write for {} ms", partition,
                      max_gap_ms);
}

void ProgressWorkload::check_reads_and_commits(std::uint64_t max_gap_ms) {
    for (std::size_t index = 0; index < partitions_.size(); ++index)
        if (context_.now_ms() - partitions_[index].read_ms > max_gap_ms)
            context_.fail("unavailable", "partition {} has served no new record for {} ms", index,
                          max_gap_ms);
    if (context_.now_ms() - committed_ms_ > max_gap_ms)
        context_.fail("unavailable", "no offset has been committed for {} ms", max_gap_ms);
}

std::string ProgressWorkload::finish() {
    is_running_ = false;
    for (const Clients& each : partitions_) {
        if (!each.writer.is_idle()) return "a batch is not acknowledged";
        if (each.reader.position() < each.checker.known_end())
            return "a consumer has not read all acknowledged records";
    }
    return "";
}

}  // namespace walrus::broker_sim
