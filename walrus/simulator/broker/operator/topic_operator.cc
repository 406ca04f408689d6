#include "walrus/simulator/broker/operator/topic_operator.h"

#include <algorithm>
#include <utility>

#include "walrus/broker/topics/topic_checks.h"
#include "walrus/simulator/broker/checkers/bucket_checker.h"

namespace walrus::broker_sim {
namespace {

constexpr std::int32_t kTopicTimeoutMs = 4'000;
constexpr std::uint64_t kDefaultRetentionMs = 604'800'000;

}  // namespace

TopicOperator::TopicOperator(BrokerCluster& cluster, std::string topic)
    : cluster_(cluster), context_(cluster.context()), topic_(std::move(topic)) {
    auditor_.emplace(cluster, topic_, model_);
    if (cluster.bucket() != nullptr) cluster.bucket()->checkpoints().watch(topic_, model_);
    step();
}

void TopicOperator::step() {
    using enum TopicRequest::Kind;
    constexpr std::array kKinds = {kCreate, kAlter, kAlter, kAlter, kGrow,
                                   kGrow,   kPurge, kPurge, kDelete};
    if (is_stopped_) return;
    BrokerHost& host = cluster_.random_host();
    check_view(host);
    if (context_.one_in(8)) {
        const bool seems_absent = host.is_running() && host.broker().find(topic_, 0) == nullptr;
        const TopicRequest::Kind kind = seems_absent ? kCreate : context_.pick(kKinds);
        send(kind);
        if (context_.one_in(2)) send(context_.one_in(2) ? kind : context_.pick(kKinds));
    }
    context_.after_ms(context_.between(1, 150), [this] { step(); });
}

// Creating a larger topic needs several commands, and so does every change of the largest.
std::uint32_t TopicOperator::draw_partitions() {
    if (cluster_.settings().machine.disk_bytes == 0 && context_.one_in(400))
        return cluster::kTopicSlicePartitions + 4;
    return static_cast<std::uint32_t>(context_.between(1, 6) + (context_.one_in(20) ? 36 : 0));
}

std::uint64_t TopicOperator::draw_retention_ms() {
    return (context_.one_in(4) ? 1'000 : 1'000'000) + model_.requests.size();
}

template <class Message>
void TopicOperator::submit(TopicRequest& request, const Message& message,
                           std::int16_t min_version) {
    using enum TopicRequest::Outcome;
    ClientConnection& connection =
        request.kind == TopicRequest::Kind::kPurge
            ? connections_.emplace_back(cluster_, broker::TopicPartition{topic_, request.partition})
            : connections_.emplace_back(cluster_, AnyBroker());
    ++in_flight_;
    connection.send(message, {min_version, INT16_MAX, kTopicTimeoutMs},
                    [this, &request, &connection](ErrorCode error, const auto& response) {
                        --in_flight_;
                        connection.disconnect();
                        context_.trace(
                            "operator: {} of {} from {} ms at broker {}, {} partitions, retention "
                            "{}, purge {}@{}: {}",
                            wire::api_of(Message::kKey).name, topic_, request.sent_ms,
                            connection.broker(), request.partitions, request.retention_ms,
                            request.partition, request.offset, wire::error_name(error));
                        if (is_retriable(error)) return;
                        if constexpr (Message::kKey == wire::ApiKey::kMetadata) {
                            // The response does not say whether this request has created the topic.
                            if (error == ErrorCode::kNone) request.ended_ms = context_.now_ms();
                            return;
                        }
                        request.ended_ms = context_.now_ms();
                        request.outcome = error == ErrorCode::kNone ? kAccepted : kRefused;
                        if constexpr (Message::kKey == wire::ApiKey::kCreateTopics)
                            request.id = response.topics.at(0).id;
                    });
}

void TopicOperator::send(TopicRequest::Kind kind) {
    using enum TopicRequest::Kind;
    if (kind == kPurge && model_.records.empty()) return;
    TopicRequest& request = model_.requests.emplace_back(TopicRequest{kind, context_.now_ms()});
    switch (kind) {
        case kCreate: return create(request);
        case kAlter: return alter(request);
        case kDelete: return remove(request);
        case kPurge: return purge(request);
        case kCommit: return;  // No group reads this topic.
        case kGrow:
            request.partitions = draw_partitions();
            return submit(request, wire::CreatePartitionsRequest{
                                       {{topic_, static_cast<std::int32_t>(request.partitions)}},
                                       kTopicTimeoutMs});
    }
}

void TopicOperator::create(TopicRequest& request) {
    const bool is_automatic = context_.one_in(4);
    request.partitions = is_automatic ? 1 : draw_partitions();
    request.retention_ms = is_automatic ? kDefaultRetentionMs : draw_retention_ms();
    if (is_automatic)
        return submit(request, wire::MetadataRequest{std::vector{wire::MetadataTopic{topic_}}});
    wire::CreatableTopic topic{topic_, static_cast<std::int32_t>(request.partitions),
                               static_cast<std::int16_t>(cluster_.replicas())};
    topic.configs = {{"retention.ms", std::to_string(request.retention_ms)},
                     {"walrus.segment.records", "4"}};
    submit(request, wire::CreateTopicsRequest{{topic}, kTopicTimeoutMs});
}

void TopicOperator::alter(TopicRequest& request) {
    request.retention_ms = draw_retention_ms();
    const std::string retention = std::to_string(request.retention_ms);
    if (context_.one_in(5))
        return submit(request, wire::AlterConfigsRequest{
                                   {{kTopicResource, topic_, {{"retention.ms", retention}}}}});
    wire::IncrementalAlterConfigsResource topic{
        kTopicResource, topic_, {{"retention.ms", 0, retention}}};
    if (context_.one_in(3))
        topic.configs.push_back({"cleanup.policy", 0,
                                 context_.pick(std::array{"delete", "compact,delete", "invalid"})});
    submit(request, wire::IncrementalAlterConfigsRequest{{topic}});
}

void TopicOperator::remove(TopicRequest& request) {
    if (model_.records.empty() || context_.one_in(2))
        return submit(request, wire::DeleteTopicsRequest{{topic_}, {{topic_}}, kTopicTimeoutMs});
    request.id = model_.records.back().topic;
    submit(request, wire::DeleteTopicsRequest{{}, {{"", *request.id}}, kTopicTimeoutMs}, 6);
}

// Some purges go beyond the end of the partition, and must be refused.
void TopicOperator::purge(TopicRequest& request) {
    const AcknowledgedRecord record =
        context_.one_in(2) ? model_.records.back() : context_.pick(model_.records);
    request.partition = record.partition;
    request.offset = record.offset + context_.index_below(3);
    submit(request, wire::DeleteRecordsRequest{{{topic_, {{request.partition, request.offset}}}},
                                               kTopicTimeoutMs});
}

void TopicOperator::check_view(BrokerHost& host) {
    if (!host.is_running()) return;
    const auto shown = host.broker().describe(topic_);
    if (!shown) return;
    const cluster::ClusterState& state = host.member().state();
    const std::uint64_t retention_ms = state.find_topic(topic_)->config.retention.max_age_ms;
    if (!model_.explains_retention(retention_ms))
        context_.fail("refused-but-applied", "broker {} shows a retention of {} ms for {}",
                      host.id(), retention_ms, topic_);
    for (const broker::PartitionInfo& each : shown->partitions) {
        const cluster::Topic* const partition =
            state.find_topic(broker::cluster_topic_name(topic_, each.index));
        if (partition != nullptr && partition->config.retention.max_age_ms != retention_ms &&
            may_clean_up(state.data(), *partition))
            context_.fail("topic-torn",
                          "partition {} deletes by another retention than its topic reports",
                          partition->name);
    }
    if (!model_.explains_partitions(shown->spec.partitions))
        context_.fail("topic-torn",
                      "broker {} shows {} partitions of {}, which no request asked for", host.id(),
                      shown->spec.partitions, topic_);
}

std::string TopicOperator::check_outcome() {
    BrokerHost& host = cluster_.first_member();
    const cluster::ClusterState& state = host.member().state();
    for (BrokerHost* const other : cluster_.members())
        if (other->member().state().applied_index() != state.applied_index())
            return "the brokers have not applied the same metadata";
    if (state.data().notes.contains(cluster::kDefaultsPendingNote)) return "retention is paused";
    const cluster::Topic* const first = state.find_topic(topic_);
    const cluster::TopicRecord* const record = find_record(state.data(), topic_);
    if (first != nullptr && (record == nullptr || record->remaining_work() > 0))
        return "a topic operation or a conversion has not finished";
    check_view(host);
    const TopicRequest* const lost =
        first == nullptr
            ? model_.find_lost_request(0, 0)
            : model_.find_lost_request(record->partition_count, first->config.retention.max_age_ms);
    if (lost != nullptr)
        context_.fail("operation-lost", "the request for {} at {} ms", topic_, lost->sent_ms);
    return "";
}

std::string TopicOperator::finish() {
    is_stopped_ = true;
    if (in_flight_ > 0) return "a topic operation has no response";
    std::string missing = check_outcome();
    return missing.empty() && auditor_ ? auditor_->finish() : missing;
}

}  // namespace walrus::broker_sim
