#include "walrus/simulator/broker/checked_partition.h"

#include <utility>

#include "walrus/simulator/broker/checkers/bucket_checker.h"

namespace walrus::broker_sim {

CheckedPartition::CheckedPartition(BrokerCluster& cluster, broker::TopicPartition partition,
                                   Options options)
    : context_(cluster.context()),
      partition_(std::move(partition)),
      options_(std::move(options)),
      checker_(context_, fmt::format("{}-{}", partition_.topic, partition_.partition),
               options_.tombstone_retention_ms),
      any_broker_(cluster),
      writer_(cluster, partition_),
      follower_(cluster, partition_, 80, [this](const auto& range) { checker_.check(range); }),
      scanner_(cluster, partition_, 400, [this](const auto& range) { checker_.check(range); }) {
    init_producer_id(context_, any_broker_, [this](std::int64_t id) {
        writer_.set_producer(id, 0);
        write();
    });
    rescan();
    cluster.checked_partitions().push_back(this);
    if (cluster.bucket() != nullptr)
        cluster.bucket()->checkpoints().watch(cluster, partition_, checker_);
}

bool CheckedPartition::stop_writing() {
    is_writing_ = false;
    return writer_.is_idle();
}

bool CheckedPartition::verify() {
    if (!std::exchange(is_verifying_, true)) scanner_.rewind();
    if (!scanner_.is_at_end() || follower_.position() < scanner_.position()) return false;
    // The followers can acknowledge records before a leader with a slow disk can serve them.
    constexpr std::uint64_t kVisibilityTimeoutMs = 3'000;
    if (!first_at_end_ms_) first_at_end_ms_ = context_.now_ms();
    if (scanner_.position() < checker_.known_end() &&
        context_.now_ms() < *first_at_end_ms_ + kVisibilityTimeoutMs)
        return false;
    if (scanner_.position() < checker_.known_end())
        context_.fail("record-lost", "{}-{} ends at offset {}, but had a record at offset {}",
                      partition_.topic, partition_.partition, scanner_.position(),
                      checker_.known_end() - 1);
    checker_.check_hidden_records();
    return true;
}

void CheckedPartition::write() {
    constexpr std::size_t kMaxQueued = 6;
    if (!is_writing_) return;
    std::uint64_t batches = context_.one_in(4) ? 3 : 1;
    for (; batches > 0 && writer_.queued() < kMaxQueued; --batches) {
        std::vector<SimRecord> records(context_.between(1, 3));
        for (SimRecord& record : records) record = options_.next_record();
        checker_.write(writer_, std::move(records), nullptr, [](const ProduceResult&) {});
    }
    context_.after_ms(context_.between(1, 2 * options_.write_interval_ms), [this] { write(); });
}

void CheckedPartition::rescan() {
    if (is_verifying_) return;
    if (scanner_.is_at_end()) scanner_.rewind();
    context_.after_ms(context_.between(500, 2'500), [this] { rescan(); });
}

}  // namespace walrus::broker_sim
