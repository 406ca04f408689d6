#include "walrus/simulator/broker/operator/topic_auditor.h"

#include <algorithm>
#include <utility>

#include "walrus/simulator/broker/partition_reader.h"

namespace walrus::broker_sim {

TopicAuditor::TopicAuditor(BrokerCluster& cluster, std::string topic, TopicModel& model)
    : cluster_(cluster), context_(cluster.context()), topic_(std::move(topic)), model_(model) {
    step_later();
}

void TopicAuditor::step_later() {
    context_.after_ms(audited_ ? 1 : context_.between(1, 200), [this] { step(); });
}

void TopicAuditor::step() {
    const auto is_undecided = [this](const AcknowledgedRecord& record) {
        return model_.may_be_gone(record, context_.now_ms()) && !model_.must_be_gone(record);
    };
    while (audited_ && *audited_ < model_.records.size() && is_undecided(model_.records[*audited_]))
        ++*audited_;
    if (audited_ == model_.records.size()) return;
    connection_.disconnect();
    connection_.send(
        wire::MetadataRequest{std::vector{wire::MetadataTopic{topic_}}, false}, {10},
        [this, is_final = audited_.has_value()](ErrorCode, const auto& response) {
            if (response.topics.empty() || is_retriable(response.topics[0].error))
                return step_later();
            const wire::MetadataTopicResponse& topic = response.topics[0];
            const std::size_t count = model_.records.size();
            if (is_final) return audit(topic, model_.records[*audited_], true);
            if (count > 0 && context_.one_in(2))
                return audit(
                    topic,
                    model_.records[count - context_.between(1, std::min<std::size_t>(count, 30))],
                    false);
            topic.partitions.empty() ? step_later() : write(topic, context_.pick(topic.partitions));
        });
}

void TopicAuditor::write(const wire::MetadataTopicResponse& topic,
                         const wire::MetadataPartition& first) {
    if (first.leader_id < 0) return step_later();
    const AcknowledgedRecord sent{
        .topic = topic.id, .value = ++last_value_, .sent_ms = context_.now_ms()};
    // Each key is used once in a partition, so compaction removes nothing.
    const std::string batch =
        encode_batch({{sent.value, std::to_string(sent.value)}}, context_.wall_ms());
    wire::ProduceRequest request{{}, -1, 1'000, {{"", {}, topic.id}}};
    for (const wire::MetadataPartition& each : topic.partitions)
        if (each.leader_id == first.leader_id && each.index >= first.index &&
            request.topics[0].partitions.size() < 3)
            request.topics[0].partitions.push_back({each.index, as_bytes(batch)});
    connection_.connect(static_cast<NodeId>(first.leader_id));
    connection_.send(request, {13}, [this, sent](ErrorCode, const auto& response) {
        for (const wire::ProduceTopicResponse& result : response.topics)
            for (const wire::ProducePartitionResponse& each : result.partitions)
                if (each.error == ErrorCode::kNone)
                    model_.records.push_back({sent.topic, each.index, each.base_offset, sent.value,
                                              sent.sent_ms, context_.now_ms()});
        step_later();
    });
}

void TopicAuditor::audit(const wire::MetadataTopicResponse& topic, const AcknowledgedRecord& record,
                         bool is_final) {
    const auto partition =
        std::ranges::find(topic.partitions, record.partition, &wire::MetadataPartition::index);
    if (topic.id != record.topic || partition == topic.partitions.end()) {
        if (is_final) judge(record, false, true);
        return step_later();
    }
    if (partition->leader_id < 0) return step_later();
    connection_.connect(static_cast<NodeId>(partition->leader_id));
    const wire::FetchRequest request{
        .max_wait_ms = 300,
        .min_bytes = 1,
        .topics = {{"",
                    {{.index = record.partition, .fetch_offset = record.offset, .max_bytes = 1}},
                    record.topic}}};
    connection_.send(
        request, {13}, [this, &record, is_final](ErrorCode error, const auto& response) {
            step_later();
            if (error == ErrorCode::kOffsetOutOfRange) judge(record, false, is_final);
            if (error != ErrorCode::kNone) return;
            const auto range = committed_records(response.topics.at(0).partitions.at(0),
                                                 static_cast<std::uint64_t>(record.offset));
            if (!range) return context_.fail("fetch-failed", "{}", range.error().message);
            if (range->end > range->from)
                judge(record,
                      !range->records.empty() && range->records[0].record.id == record.value,
                      is_final);
        });
}

void TopicAuditor::judge(const AcknowledgedRecord& record, bool exists, bool is_final) {
    context_.count(exists ? "audited records found" : "audited records found deleted");
    if (!exists && !model_.may_be_gone(record, context_.now_ms()))
        context_.fail(
            "record-lost",
            "no request or config allowed deleting offset {} of {}-{}, which was sent at {} ms",
            record.offset, topic_, record.partition, record.sent_ms);
    if (!is_final) return;
    ++*audited_;
    if (exists && model_.must_be_gone(record))
        context_.fail("operation-lost", "offset {} of {}-{} has outlived its deletion",
                      record.offset, topic_, record.partition);
}

std::string TopicAuditor::finish() {
    if (!audited_) audited_ = 0;
    return *audited_ == model_.records.size() ? "" : "a record of " + topic_ + " cannot be read";
}

}  // namespace walrus::broker_sim
