#include "walrus/simulator/broker/transaction_workload.h"

#include <algorithm>

#include "walrus/simulator/broker/checkers/bucket_checker.h"
#include "walrus/simulator/broker/compaction_workload.h"

namespace walrus::broker_sim {

TransactionWorkload::TransactionWorkload(BrokerCluster& cluster)
    : cluster_(cluster), context_(cluster.context()) {
    constexpr std::int32_t kPartitions = TransactionChecker::kOffsetPartitions;
    broker::TopicSpec topic{
        "orders", kPartitions, cluster.replicas(), {{"walrus.segment.records", "40"}}};
    CheckedPartition::Options options{[this] { return SimRecord{.key = std::to_string(++keys_)}; },
                                      500};
    if (context_.one_in(4)) {
        options.tombstone_retention_ms = 1'000;
        topic.configs = compacted_topic_configs(*options.tombstone_retention_ms);
    }
    cluster.create_topic(topic);
    for (std::int32_t index = 0; index < kPartitions; ++index)
        partitions_.emplace_back(cluster, broker::TopicPartition{topic.name, index}, options);
    for (const char* name : {"billing", "shipping"})
        supervise(checkers_.emplace_back(cluster, name, topic.name), nullptr);
    if (cluster.bucket() == nullptr) return;
    for (TransactionChecker& checker : checkers_) cluster.bucket()->checkpoints().watch(checker);
}

// The producers crash instead of ending their transactions, so the coordinator must end them.
std::string TransactionWorkload::finish() {
    is_finishing_ = true;
    for (TransactionalProducer& producer : producers_) producer.crash();
    bool is_idle = std::ranges::all_of(producers_, &TransactionalProducer::is_idle);
    for (CheckedPartition& each : partitions_) is_idle &= each.stop_writing();
    if (!is_idle) return "a producer waits for a response";
    if (!std::ranges::all_of(checkers_, &TransactionChecker::has_ended))
        return "a transaction has not ended";
    if (!std::ranges::all_of(checkers_, &TransactionChecker::check_offsets))
        return "the offsets of a transaction are still pending";
    bool is_verified = true;
    for (CheckedPartition& each : partitions_) is_verified &= each.verify();
    if (!is_verified) return "a consumer has not reached the high watermark";
    // The consumers may have found further committed transactions.
    for (CheckedPartition& each : partitions_) each.checker().check_hidden_records();
    for (TransactionChecker& checker : checkers_) checker.check_offsets();
    return "";
}

void TransactionWorkload::supervise(TransactionChecker& checker, TransactionalProducer* newest) {
    if (is_finishing_) return;
    checker.check_offsets();
    if (newest != nullptr && context_.one_in(40)) newest->crash();
    if (newest == nullptr || context_.one_in(newest->has_stopped() ? 2 : 20))
        newest = &producers_.emplace_back(cluster_, checker, partitions_);
    context_.after_ms(context_.between(50, 350),
                      [this, &checker, newest] { supervise(checker, newest); });
}

}  // namespace walrus::broker_sim
