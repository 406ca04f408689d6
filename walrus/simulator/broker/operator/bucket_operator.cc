#include "walrus/simulator/broker/operator/bucket_operator.h"

#include <utility>

#include "walrus/broker/remote/remote_storage.h"
#include "walrus/simulator/broker/operator/admin_client.h"

namespace walrus::broker_sim {
namespace {

constexpr std::size_t kMaxRestoredTopics = 3;
constexpr std::uint64_t kRestoredRetentionMs = 2'000'000;

// Calls `done` once, never before this returns.  kTimeout: the outcome is unknown.
void call_restore(SimContext& context, BrokerHost& host, const broker::TopicRestoreRequest& request,
                  std::function<void(const Status&)> done) {
    const auto finish =
        [pending = std::make_shared<decltype(done)>(std::move(done))](const Status& status) {
            if (*pending) std::exchange(*pending, nullptr)(status);
        };
    context.after_ms(host.is_ready() ? 4'000 : 1, [finish] {
        finish(Error{Errc::kTimeout, "no response"});
    });
    if (!host.is_ready()) return;
    host.loop().post([&context, &host, request, finish] {
        if (host.platform().admin() == nullptr) return;
        host.broker().remote_storage()->restore_topic(
            request, [&context, finish](const Result<broker::RestoredTopic>& result) {
                context.after_ms(1,
                                 [finish, result] { finish(result ? Status() : result.error()); });
            });
    });
}

}  // namespace

bool BucketOperator::Target::exists() const {
    const TopicRequest& last = model.requests.back();
    return last.kind == TopicRequest::Kind::kCreate &&
           last.outcome == TopicRequest::Outcome::kAccepted;
}

BucketOperator::BucketOperator(BrokerCluster& cluster)
    : cluster_(cluster), context_(cluster.context()), bucket_(*cluster.bucket()) {
    step_later();
}

void BucketOperator::step_later() {
    is_busy_ = false;
    context_.after_ms(context_.between(1, 700), [this] { step(); });
}

void BucketOperator::step() {
    if (is_stopped_) return;
    is_busy_ = true;
    admin_.disconnect();
    if (context_.one_in(8))
        call_admin(context_, cluster_.random_host(),
                   context_.pick(std::array{"checkpoints", "checkpoint", "checkpoint-verify"}));
    if (context_.one_in(4)) return switch_tiering();
    if (targets_.empty() || context_.one_in(4)) return restore_under_new_name();
    Target& target = targets_[context_.random().below(targets_.size())];
    if (!target.exists()) return restore_under_new_name();
    context_.one_in(2) ? verify(target) : delete_and_restore(target);
}

void BucketOperator::switch_tiering() {
    BrokerHost& host = cluster_.random_host();
    if (!host.is_running() || host.broker().topic_names().empty()) return step_later();
    const std::string name = context_.pick(host.broker().topic_names());
    const cluster::Topic* const first = host.member().state().find_topic(name);
    const bool enables = first != nullptr && !cluster::has_remote_storage(first->config);
    const wire::IncrementalAlterConfigsResource topic{
        kTopicResource, name, {{cluster::kRemoteStorageConfig, 0, enables ? "true" : "false"}}};
    admin_.send(wire::IncrementalAlterConfigsRequest{{topic}}, {},
                [=, this](ErrorCode error, const auto&) {
                    context_.trace("operator: tiering of {} to {}: {}", name, enables,
                                   wire::error_name(error));
                    if (error == ErrorCode::kNone)
                        context_.count(enables ? "tiering turned on" : "tiering turned off");
                    step_later();
                });
}

void BucketOperator::restore_under_new_name() {
    std::vector<std::pair<const CheckpointImage*, std::string>> sources;
    for (const CheckpointImage* const checkpoint : bucket_.kept())
        for (const auto& [name, topic] : checkpoint->topics)
            if (topic.is_decoded && topic.is_complete &&
                (topic.partitions.size() < 10 || context_.one_in(4)))
                sources.emplace_back(checkpoint, name);
    // Early checkpoints have few records, so the restores are spread over the run.
    if (sources.empty() ||
        targets_.size() >= std::min(kMaxRestoredTopics, context_.now_ms() / 3'000))
        return step_later();
    const auto [checkpoint, source] = context_.pick(sources);
    Target& target = targets_.emplace_back(Target{fmt::format("restored{}", targets_.size()),
                                                  *checkpoint->find(source), context_.one_in(2)});
    for (auto& [index, partition] : target.origin.partitions) {
        if (!target.has_groups) partition.offsets.clear();
        partition.config.settings["retention.ms"] = std::to_string(kRestoredRetentionMs);
    }
    bucket_.checkpoints().watch(target.name, target.model, &target.origin);
    restore(target, source, checkpoint->id);
}

// A restore that has failed may still take effect, so its name is never used for other records.
void BucketOperator::restore(Target& target, const std::string& source,
                             broker::CheckpointId checkpoint, int retries) {
    const bool expires = target.origin.partitions.begin()->second.config.retention.max_age_ms != 0;
    TopicRequest& sent = target.model.requests.emplace_back(
        TopicRequest{.sent_ms = context_.now_ms(),
                     .partitions = static_cast<std::uint32_t>(target.origin.partitions.size()),
                     .retention_ms = expires ? kRestoredRetentionMs : 0});
    broker::TopicRestoreRequest request{
        .topic = source, .checkpoint = checkpoint, .with_groups = target.has_groups};
    if (source != target.name) {
        request.new_name = target.name;
        request.configs = {{"retention.ms", std::to_string(kRestoredRetentionMs)}};
    }
    BrokerHost& host = cluster_.random_host();
    call_restore(context_, host, request, [=, this, &target, &sent, &host](const Status& status) {
        context_.trace("operator: restore {} of {} as {} from {} ms at broker {}: {}", source,
                       broker::remote_name(checkpoint), target.name, sent.sent_ms, host.id(),
                       status ? "done" : status.error().to_string());
        if (!status && status.error().code == Errc::kTimeout && retries > 0)
            return context_.after_ms(
                100, [=, this, &target] { restore(target, source, checkpoint, retries - 1); });
        if (!status) {
            context_.count("topic restores failed");
            return step_later();
        }
        sent.ended_ms = context_.now_ms();
        sent.outcome = TopicRequest::Outcome::kAccepted;
        context_.count(source == target.name ? "deleted topics restored"
                                             : "topics restored under a new name");
        verify(target);
    });
}

const CheckpointImage* BucketOperator::draw_checkpoint(const std::string& topic) {
    std::vector<const CheckpointImage*> usable = bucket_.kept();
    std::erase_if(usable, [&](const CheckpointImage* each) {
        return each->find(topic) == nullptr || !each->find(topic)->is_complete;
    });
    return usable.empty() ? nullptr : context_.pick(usable);
}

void BucketOperator::delete_and_restore(Target& target) {
    if (draw_checkpoint(target.name) == nullptr) return step_later();
    TopicRequest& sent = target.model.requests.emplace_back(
        TopicRequest{TopicRequest::Kind::kDelete, context_.now_ms()});
    const auto undo = [this, &target] {
        const CheckpointImage* const checkpoint = draw_checkpoint(target.name);
        checkpoint == nullptr ? step_later() : restore(target, target.name, checkpoint->id);
    };
    admin_.send(wire::DeleteTopicsRequest{{target.name}, {{target.name}}, kRequestTimeoutMs}, {},
                [this, &target, &sent, undo](ErrorCode error, const auto&) {
                    context_.trace("operator: delete {}: {}", target.name, wire::error_name(error));
                    if (error != ErrorCode::kNone) return step_later();
                    sent.ended_ms = context_.now_ms();
                    sent.outcome = TopicRequest::Outcome::kAccepted;
                    context_.after_ms(context_.between(1, 1'200), undo);
                });
}

void BucketOperator::verify(const Target& target) {
    const std::int32_t index =
        context_.index_below(static_cast<std::int32_t>(target.origin.partitions.size()));
    if (!target.origin.partitions.contains(index)) return step_later();
    if (leader_) leader_->disconnect();
    leader_.emplace(cluster_, broker::TopicPartition{target.name, index});
    const std::uint64_t start = target.origin.partitions.at(index).range.from;
    read(target, index, {start, start});
}

void BucketOperator::read(const Target& target, std::int32_t index, const FetchedRange& range) {
    const wire::FetchPartition wanted{.index = index,
                                      .fetch_offset = static_cast<std::int64_t>(range.end),
                                      .max_bytes = context_.one_in(4) ? 300 : 1 << 16};
    const wire::FetchRequest request{.max_wait_ms = 300,
                                     .min_bytes = 1,
                                     .isolation_level = 1,
                                     .topics = {{target.name, {wanted}}}};
    leader_->send(request, {5, 12}, [=, this, &target](ErrorCode error, const auto& response) {
        if (leader_->should_retry(error))
            return context_.after_ms(100, [=, this, &target] { read(target, index, range); });
        const wire::FetchPartitionResponse& part = response.topics.at(0).partitions.at(0);
        Result<FetchedRange> all = committed_records(part, range.end);
        if (error != ErrorCode::kNone || !all)
            return context_.fail("fetch-failed", "a fetch of {}-{} at offset {} failed: {}",
                                 target.name, index, range.end,
                                 all ? wire::error_name(error) : all.error().message);
        all->from = static_cast<std::uint64_t>(part.log_start_offset);
        all->records.insert(all->records.begin(), range.records.begin(), range.records.end());
        if (std::cmp_less(all->end, part.high_watermark)) return read(target, index, *all);
        const std::string problem = compare_with_origin(*all, target.origin.partitions.at(index));
        if (!problem.empty())
            context_.fail("restore-differs", "partition {}-{} {}", target.name, index, problem);
        context_.count("restored partitions read");
        is_stopped_ || context_.one_in(2) ? step_later() : append(target, index);
    });
}

void BucketOperator::append(const Target& target, std::int32_t index) {
    const std::uint64_t id = context_.now_ms();
    const std::string batch =
        encode_batch({{id, fmt::format("appended{}", id)}}, context_.wall_ms());
    leader_->send(wire::ProduceRequest{{}, -1, 1'000, {{target.name, {{index, as_bytes(batch)}}}}},
                  {3, 12}, [this](ErrorCode, const auto&) { step_later(); });
}

std::string BucketOperator::finish() {
    is_stopped_ = true;
    if (is_busy_) return "a restored topic cannot be read";
    if (!cluster_.first_member().member().state().data().topic_restores.empty())
        return "the restore of a topic has not ended";
    if (std::string missing = bucket_.check_placement(cluster_); !missing.empty()) return missing;
    if (verified_ == targets_.size()) return "";
    const Target& target = targets_[verified_++];
    is_busy_ = target.exists();
    if (is_busy_) verify(target);
    return "a restored topic has not been read";
}

}  // namespace walrus::broker_sim
