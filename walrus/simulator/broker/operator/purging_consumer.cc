#include "walrus/simulator/broker/operator/purging_consumer.h"

#include <utility>

#include "walrus/simulator/broker/checkers/bucket_checker.h"

namespace walrus::broker_sim {
namespace {

constexpr const char* kPurgedTopic = "repartition";
constexpr std::int32_t kPurgedPartitions = 2;
constexpr std::uint64_t kPurgedRetentionMs = 1'000'000;

}  // namespace

PurgingConsumer::PurgingConsumer(BrokerCluster& cluster)
    : cluster_(cluster), context_(cluster.context()) {
    const std::uint64_t sent_ms = context_.now_ms();
    cluster.create_topic({kPurgedTopic,
                          kPurgedPartitions,
                          0,
                          {{"retention.ms", std::to_string(kPurgedRetentionMs)},
                           {"walrus.segment.records", context_.one_in(2) ? "4" : "30"}}});
    model_.requests.push_back({TopicRequest::Kind::kCreate, sent_ms, context_.now_ms(),
                               TopicRequest::Outcome::kAccepted, kPurgedPartitions,
                               kPurgedRetentionMs});
    for (std::int32_t index = 0; index < kPurgedPartitions; ++index)
        leaders_.emplace_back(cluster, broker::TopicPartition{kPurgedTopic, index});
    auditor_.emplace(cluster, kPurgedTopic, model_);
    cluster.bucket()->checkpoints().watch(kPurgedTopic, model_);
    step_later();
}

void PurgingConsumer::step_later() {
    context_.after_ms(context_.between(1, 500), [this] { step(); });
}

template <class Message>
void PurgingConsumer::submit(ClientConnection& connection, const TopicRequest& request,
                             const Message& message, std::function<void()> then) {
    TopicRequest& sent = model_.requests.emplace_back(request);
    sent.sent_ms = context_.now_ms();
    is_waiting_ = true;
    connection.send(
        message, {},
        [this, &connection, &sent, then = std::move(then)](ErrorCode error, const auto&) {
            is_waiting_ = false;
            context_.trace("consumer: {} of {}-{}@{} from {} ms: {}",
                           wire::api_of(Message::kKey).name, kPurgedTopic, sent.partition,
                           sent.offset, sent.sent_ms, wire::error_name(error));
            if (error != ErrorCode::kNone) {
                connection.disconnect();
                return step_later();
            }
            sent.ended_ms = context_.now_ms();
            sent.outcome = TopicRequest::Outcome::kAccepted;
            then();
        });
}

void PurgingConsumer::step() {
    using enum TopicRequest::Kind;
    if (is_stopped_) return;
    if (consumed_ == model_.records.size()) return step_later();
    consumed_ = context_.between(consumed_ + 1, model_.records.size());
    const std::int32_t index = model_.records[consumed_ - 1].partition;
    const std::int64_t offset = model_.records[consumed_ - 1].offset + 1;
    wire::OffsetCommitRequest commit = commit_request(cluster_, "streams", kPurgedTopic, offset);
    commit.topics[0].partitions[0].index = index;
    submit(
        coordinator_, {.kind = kCommit, .partition = index, .offset = offset}, commit, [=, this] {
            submit(
                leaders_.at(static_cast<std::size_t>(index)),
                {.kind = kPurge, .partition = index, .offset = offset},
                wire::DeleteRecordsRequest{{{kPurgedTopic, {{index, offset}}}}, kRequestTimeoutMs},
                [this] { step_later(); });
        });
}

std::string PurgingConsumer::finish() {
    is_stopped_ = true;
    return is_waiting_ ? "a commit or a purge has no response" : auditor_->finish();
}

}  // namespace walrus::broker_sim
