#include "walrus/simulator/broker/checkers/checkpoint_checker.h"

#include <algorithm>
#include <utility>

namespace walrus::broker_sim {
namespace {

// The operator changes the replication and the tiering of every topic, so those are not compared.
bool keeps_config(const cluster::TopicConfig& restored, const cluster::TopicConfig& original) {
    const auto is_kept = [&](const auto& setting) {
        return setting.first == cluster::kRemoteStorageConfig ||
               setting.first == "/tiering-default" || setting.first.starts_with("walrus.") ||
               std::ranges::count(restored.settings, setting) > 0;
    };
    return restored.limits == original.limits && restored.durability == original.durability &&
           std::ranges::all_of(original.settings, is_kept);
}

}  // namespace

void CheckpointChecker::watch(BrokerCluster& cluster, const broker::TopicPartition& partition,
                              RecordChecker& checker) {
    if (context_.violation()) return;
    fixed_[partition.topic][partition.partition] = {
        &checker, cluster.first_member().member().state().find_topic(partition.topic)->config,
        context_.now_ms()};
}

void CheckpointChecker::watch(const std::string& topic, const TopicModel& model,
                              const TopicImage* origin) {
    changing_[topic] = {&model, origin};
}

bool CheckpointChecker::is_watched(const std::string& topic) const {
    return fixed_.contains(topic) || changing_.contains(topic);
}

void CheckpointChecker::check(const CheckpointImage& checkpoint) {
    context_.count(checkpoint.is_complete ? "checkpoints restored"
                                          : "partial checkpoints restored");
    check_shape(checkpoint);
    TransactionFates fates;
    for (const auto& [name, partitions] : fixed_)
        for (const auto& [index, expected] : partitions)
            check_fixed(checkpoint, {name, index}, expected, fates);
    check_transactions(checkpoint, fates);
    const std::uint64_t cut_ms = latest_cut_ms(checkpoint);
    for (const auto& [name, watched] : changing_) {
        const bool exists = checkpoint.topics.contains(name);
        if (!exists && checkpoint.written_ms >= deletions_ms_) continue;
        // A topic that is deleted during the uploads is left out.
        const TopicModel past =
            watched.model->as_of(checkpoint.began_ms, exists ? cut_ms : checkpoint.written_ms);
        check_requests(checkpoint, name, past);
        check_records(checkpoint, name, past, cut_ms);
        if (!exists) continue;
        watched.origin == nullptr ? check_commits(checkpoint, name, past)
                                  : check_origin(checkpoint, name, *watched.origin);
    }
}

void CheckpointChecker::check_shape(const CheckpointImage& checkpoint) {
    for (const auto& [name, topic] : checkpoint.topics) {
        for (const auto& [index, partition] : topic.partitions) {
            if (changing_.contains(name) && index >= std::ssize(topic.partitions))
                fail("checkpoint-topic-torn", checkpoint, {name, index},
                     "follows a missing partition");
            const std::string defect = partition.defect.value_or("");
            if (defect.ends_with("corrupt"))  // No simulated fault corrupts an object.
                fail("checkpoint-broken", checkpoint, {name, index}, "is incomplete: " + defect);
            if (defect.find("deleted") != std::string::npos)
                fail("checkpoint-unpinned", checkpoint, {name, index}, "is incomplete: " + defect);
        }
    }
}

void CheckpointChecker::check_fixed(const CheckpointImage& checkpoint,
                                    const broker::TopicPartition& name,
                                    const FixedPartition& expected, TransactionFates& fates) {
    const PartitionImage* const partition = checkpoint.find(name.topic, name.partition);
    if (partition == nullptr) {
        const bool is_deleted =
            checkpoint.written_ms >= deletions_ms_ && !checkpoint.topics.contains(name.topic);
        if (checkpoint.began_ms > expected.created_ms && !is_deleted)
            fail("checkpoint-topic-torn", checkpoint, name, "is missing");
        return;
    }
    if (!keeps_config(partition->config, expected.config) ||
        partition->config.retention != expected.config.retention)
        fail("checkpoint-config", checkpoint, name, "has lost a config");
    if (!partition->defect)
        expected.checker->check_restored(partition->range, checkpoint.began_ms, fates);
}

void CheckpointChecker::check_transactions(const CheckpointImage& checkpoint,
                                           const TransactionFates& fates) {
    for (const auto& [transaction, fate] : fates)
        if (fate.has_present && fate.has_absent)
            context_.fail("checkpoint-atomicity", "checkpoint {} has a part of transaction {}",
                          broker::remote_name(checkpoint.id), transaction->number);
    for (TransactionChecker* const checker : transactions_) {
        const TopicImage* const topic = checkpoint.find(checker->topic());
        if (topic == nullptr) continue;
        for (const auto& [index, partition] : topic->partitions) {
            const auto found = partition.offsets.find(checker->transactional_id());
            const std::uint64_t offset = found == partition.offsets.end() ? 0 : found->second;
            // A restore lowers an offset that lies beyond the end of its partition.
            if (!partition.defect && offset < partition.range.end)
                checker->check_restored(offset, fates);
        }
    }
}

// The end offsets are taken last, and a record beyond them was acknowledged even later.
std::uint64_t CheckpointChecker::latest_cut_ms(const CheckpointImage& checkpoint) const {
    std::uint64_t cut_ms = checkpoint.written_ms;
    for (const auto& [name, watched] : changing_) {
        for (const AcknowledgedRecord& record : watched.model->records) {
            const PartitionImage* const partition = checkpoint.find(name, record.partition);
            if (partition != nullptr && !partition->defect &&
                checkpoint.find(name)->id == record.topic &&
                std::cmp_greater_equal(record.offset, partition->range.end))
                cut_ms = std::min(cut_ms, record.acknowledged_ms);
        }
    }
    return std::max(cut_ms, checkpoint.began_ms);
}

void CheckpointChecker::check_requests(const CheckpointImage& checkpoint, const std::string& name,
                                       const TopicModel& past) {
    const TopicImage* const topic = checkpoint.find(name);
    std::uint32_t count = 0;
    std::uint64_t retention_ms = 0;
    if (topic != nullptr) {
        count = static_cast<std::uint32_t>(topic->partitions.size());
        retention_ms = topic->partitions.begin()->second.config.retention.max_age_ms;
        if (!past.explains_partitions(count))
            fail("checkpoint-topic-torn", checkpoint, {name, topic->partitions.rbegin()->first},
                 "is the last partition, which no request asked for");
        for (const auto& [index, partition] : topic->partitions)
            if (partition.config.retention.max_age_ms != retention_ms ||
                !past.explains_retention(retention_ms))
                fail("checkpoint-config", checkpoint, {name, index}, "has a wrong retention");
    }
    if (const TopicRequest* const lost = past.find_lost_request(count, retention_ms))
        fail("checkpoint-operation-lost", checkpoint, {name, 0},
             fmt::format("contradicts the request at {} ms", lost->sent_ms));
}

void CheckpointChecker::check_records(const CheckpointImage& checkpoint, const std::string& name,
                                      TopicModel past, std::uint64_t cut_ms) {
    const TopicImage* const topic = checkpoint.find(name);
    const auto report = [&](std::string_view invariant, const AcknowledgedRecord& record,
                            std::string_view verb) {
        fail(invariant, checkpoint, {name, record.partition},
             fmt::format("{} offset {}, which was acknowledged at {} ms", verb, record.offset,
                         record.acknowledged_ms));
    };
    const TopicModel with_deletions{past.requests, {}};
    // The deletion of a topic is no excuse for keeping only a part of it.
    std::erase_if(past.requests, [](const TopicRequest& each) {
        return each.kind == TopicRequest::Kind::kDelete;
    });
    for (const AcknowledgedRecord& record : past.records) {
        const bool is_due = record.acknowledged_ms < checkpoint.began_ms;
        if (topic == nullptr || topic->id != record.topic) {
            if (is_due && !with_deletions.may_be_gone(record, 0))
                report("checkpoint-record-lost", record, "lacks the topic of");
            continue;
        }
        const PartitionImage* const partition = checkpoint.find(name, record.partition);
        if (partition == nullptr && is_due)
            report("checkpoint-topic-torn", record, "is missing with");
        if (partition == nullptr || partition->defect) continue;
        const auto offset = static_cast<std::uint64_t>(record.offset);
        const FetchedRecord* const found = partition->range.find(offset);
        if (offset < partition->range.from) {
            if (!past.may_be_gone(record, cut_ms))
                report("checkpoint-unpinned", record, "starts after");
        } else if (found == nullptr || found->record.id != record.value) {
            if (is_due || offset < partition->range.end)
                report("checkpoint-record-lost", record, "lacks");
        } else if (with_deletions.must_be_gone(record)) {
            report("checkpoint-operation-lost", record, "has the deleted");
        }
    }
}

void CheckpointChecker::check_commits(const CheckpointImage& checkpoint, const std::string& name,
                                      const TopicModel& past) {
    for (const auto& [index, partition] : checkpoint.find(name)->partitions) {
        if (partition.defect) continue;
        const std::uint64_t offset =
            partition.offsets.empty() ? 0 : partition.offsets.begin()->second;
        if (offset > 0) context_.count("group offsets compared with a log start");
        if (!past.explains_commit(index, static_cast<std::int64_t>(offset)))
            fail("checkpoint-operation-lost", checkpoint, {name, index},
                 fmt::format("has the group offset {}", offset));
        // The group purges only what it has committed, but a commit can take effect late.
        const auto may_be_late = [&, number = index](const TopicRequest& each) {
            return each.kind == TopicRequest::Kind::kCommit && each.partition == number &&
                   std::cmp_equal(each.offset, offset) && each.ended_ms == UINT64_MAX;
        };
        if (offset > 0 && offset < partition.range.from &&
            std::ranges::none_of(past.requests, may_be_late))
            fail("checkpoint-unpinned", checkpoint, {name, index},
                 fmt::format("starts at offset {}, after the group offset {}", partition.range.from,
                             offset));
    }
}

void CheckpointChecker::check_origin(const CheckpointImage& checkpoint, const std::string& name,
                                     const TopicImage& origin) {
    context_.count("restored topics found in checkpoints");
    for (const auto& [index, expected] : origin.partitions) {
        const PartitionImage* const partition = checkpoint.find(name, index);
        if (partition == nullptr || partition->defect) continue;
        std::string problem = compare_with_origin(partition->range, expected);
        if (partition->offsets != expected.offsets) problem = "has other group offsets";
        if (!keeps_config(partition->config, expected.config)) problem = "has lost a config";
        if (!problem.empty()) fail("restore-differs", checkpoint, {name, index}, problem);
    }
}

void CheckpointChecker::fail(std::string_view invariant, const CheckpointImage& checkpoint,
                             const broker::TopicPartition& partition, const std::string& problem) {
    context_.fail(invariant, "in checkpoint {}, taken from {} to {} ms, partition {}-{} {}",
                  broker::remote_name(checkpoint.id), checkpoint.began_ms, checkpoint.written_ms,
                  partition.topic, partition.partition, problem);
}

}  // namespace walrus::broker_sim
