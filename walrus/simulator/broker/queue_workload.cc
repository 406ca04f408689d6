#include "walrus/simulator/broker/queue_workload.h"

#include <algorithm>
#include <utility>

#include "walrus/broker/share/share_groups.h"

namespace walrus::broker_sim {
namespace {

constexpr const char* kQueueTopic = "jobs";
constexpr const char* kDeadLetterTopic = "dlq.jobs";
constexpr const char* kQueueGroup = "workers";
constexpr std::int32_t kQueuePartitions = 2;
constexpr std::size_t kQueueMembers = 6;
constexpr std::uint32_t kRecordLockMs = 1'500;

std::string queue_key(std::size_t partition) {
    return fmt::format("partition{}", partition);
}

void configure_queue_group(BrokerCluster& cluster) {
    set_up(cluster,
           wire::AlterConfigsRequest{{{kGroupResource,
                                       kQueueGroup,
                                       {{"share.auto.offset.reset", "earliest"},
                                        {"errors.deadletterqueue.topic.name", kDeadLetterTopic},
                                        {"errors.deadletterqueue.copy.record.enable", "true"}}}}});
}

}  // namespace

void QueueWorkload::configure(BrokerSettings& settings) {
    broker::ShareOptions& share = settings.config.share;
    share.lock_ms = {kRecordLockMs, 1, kRecordLockMs};
    share.delivery_limit.standard = 3;
    share.max_locks = {30, 1, 30};
    share.session_ms = {2'000, 1, 2'000};
    share.heartbeat_ms = {500, 1, 500};
}

QueueWorkload::QueueWorkload(BrokerCluster& cluster)
    : cluster_(cluster), context_(cluster.context()), histories_(kQueuePartitions) {
    cluster.create_topic(
        {kQueueTopic, kQueuePartitions, cluster.replicas(), {{"walrus.segment.records", "24"}}});
    cluster.create_topic({kDeadLetterTopic,
                          1,
                          cluster.replicas(),
                          {{std::string(broker::kDeadLetterTargetConfig), "true"}}});
    configure_queue_group(cluster);
    topic_id_ = cluster.topic_id(kQueueTopic);
    for (std::size_t index = 0; index < histories_.size(); ++index) {
        const broker::TopicPartition partition{kQueueTopic, static_cast<std::int32_t>(index)};
        const auto next_record = [index] { return SimRecord{.key = queue_key(index)}; };
        partitions_.emplace_back(cluster, partition, CheckedPartition::Options{next_record, 150});
        readers_.emplace_back(cluster, partition, 200, [this, index](const FetchedRange& range) {
            for (const FetchedRecord& each : range.records)
                histories_[index][each.offset].id = each.record.id;
        });
    }
    readers_.emplace_back(cluster, broker::TopicPartition{kDeadLetterTopic, 0}, 200,
                          [this](const FetchedRange& range) {
                              for (const FetchedRecord& each : range.records)
                                  if (dead_letters_.emplace(each.record.key, each.record.id).second)
                                      context_.count("dead letters");
                          });
    for (std::size_t i = 0; i < kQueueMembers; ++i) {
        const std::size_t index = i % partitions_.size();
        members_.push_back({.id = fmt::format("member{}", i),
                            .partition = index,
                            .coordinator = ClientConnection(cluster),
                            .leader = ClientConnection(cluster, partitions_[index].partition()),
                            .connection = ++last_connection_});
        send_heartbeat(members_.back());
        send_request(members_.back());
    }
}

void QueueWorkload::send_heartbeat(Member& member) {
    wire::ShareGroupHeartbeatRequest beat{kQueueGroup, member.id, member.member_epoch};
    if (member.member_epoch == 0) beat.topics = {kQueueTopic};
    member.coordinator.send(beat, {}, [this, &member](ErrorCode error, const auto& response) {
        if (!member.coordinator.should_retry(error)) {
            member.member_epoch = error == ErrorCode::kNone ? response.member_epoch : 0;
            if (response.assignment && response.assignment->topics.empty())
                context_.fail("unexpected-error", "{} got no partition", member.id);
        }
        context_.after_ms(300, [this, &member] { send_heartbeat(member); });
    });
}

void QueueWorkload::send_request(Member& member) {
    const auto index = static_cast<std::int32_t>(member.partition);
    if (!member.leader.is_served()) member.connection = ++last_connection_;
    wire::ShareFetchRequest fetch{.group_id = kQueueGroup,
                                  .member_id = member.id,
                                  .session_epoch = member.session_epoch,
                                  .max_wait_ms = 200,
                                  .min_bytes = 1,
                                  .max_bytes = context_.one_in(4) ? 100 : 1 << 16,
                                  .max_records = 1 + context_.index_below(5),
                                  .topics = {{topic_id_, {{index}}}}};
    if (context_.one_in(2)) fetch.acquire_mode = wire::ShareAcquireMode::kRecordLimit;
    for (const auto& [offset, type] : member.pending) {
        const auto at = static_cast<std::int64_t>(offset);
        fetch.topics[0].partitions[0].acknowledgements.push_back({at, at, {type}});
        RecordHistory& history = histories_[member.partition][offset];
        history.is_accept_sent = history.is_accept_sent || type == AcknowledgeType::kAccept;
        if (type == AcknowledgeType::kRelease && history.holder == &member)
            history.holder = nullptr;
    }
    const auto finish = [this, &member, first = leadership_at(member), sent_ms = context_.now_ms()](
                            bool has_session, const wire::ShareFetchPartition& result) {
        on_response(member, has_session, result,
                    leadership_at(member) == first ? first : Leadership(), sent_ms);
        context_.after_ms(context_.between(5, 120), [this, &member] { send_request(member); });
    };
    if (member.pending.empty() || !context_.one_in(3))
        return member.leader.send(fetch, {}, [finish](ErrorCode error, const auto& response) {
            if (response.topics.empty()) return finish(error == ErrorCode::kNone, {});
            finish(response.error == ErrorCode::kNone, response.topics[0].partitions.at(0));
        });
    member.leader.send(wire::ShareAcknowledgeRequest{kQueueGroup, member.id, member.session_epoch,
                                                     false, fetch.topics},
                       {}, [finish](ErrorCode error, const auto& response) {
                           finish(!response.topics.empty(), {.acknowledge_error = error});
                       });
}

QueueWorkload::Leadership QueueWorkload::leadership_at(const Member& member) {
    const NodeId id = member.leader.broker();
    if (id == cluster::kNobody || !cluster_.host(id).is_running()) return {};
    const broker::PartitionView* const found =
        cluster_.host(id).broker().find(kQueueTopic, static_cast<std::int32_t>(member.partition));
    return {id, cluster_.host(id).incarnation(),
            found == nullptr ? -1 : found->info().leader_epoch};
}

void QueueWorkload::on_response(Member& member, bool has_session,
                                const wire::ShareFetchPartition& result,
                                const Leadership& leadership, std::uint64_t sent_ms) {
    const std::map<std::uint64_t, AcknowledgeType> sent = std::exchange(member.pending, {});
    for (const auto& [offset, type] : sent) {
        context_.trace("{} acknowledges {}-{} offset {} with type {}: {}", member.id, kQueueTopic,
                       member.partition, offset, static_cast<int>(type),
                       has_session ? static_cast<int>(result.acknowledge_error) : -1);
        RecordHistory& history = histories_[member.partition][offset];
        if (!has_session || result.acknowledge_error != ErrorCode::kNone ||
            type == AcknowledgeType::kRelease || history.confirmed_ms)
            continue;
        history.confirmed_ms = context_.now_ms();
        context_.count("queue records confirmed");
    }
    check_contents(member, result);
    for (const protocol::kafka::AcquiredRecords& range : result.acquired)
        for (std::int64_t offset = range.first_offset; offset <= range.last_offset; ++offset)
            on_delivery(member, static_cast<std::uint64_t>(offset), leadership, sent_ms);
    ++member.session_epoch;
    if (has_session && result.error == ErrorCode::kNone) return;
    member.leader.disconnect();
    member.pending.clear();
    member.session_epoch = protocol::kafka::kOpensShareSession;
    member.connection = ++last_connection_;
}

void QueueWorkload::check_contents(const Member& member, const wire::ShareFetchPartition& result) {
    FetchedRange all;
    for (Bytes rest = result.records; !rest.empty();) {
        const auto batch = records::RecordBatchView::parse(rest);
        if (!batch || !decode_records(*batch, all))
            return context_.fail("record-changed", "{} got a malformed batch", member.id);
        rest = rest.subspan(batch->bytes().size());
    }
    for (const protocol::kafka::AcquiredRecords& acquired : result.acquired) {
        FetchedRange range{static_cast<std::uint64_t>(acquired.first_offset),
                           static_cast<std::uint64_t>(acquired.last_offset) + 1, all.records};
        std::erase_if(range.records, [&](const FetchedRecord& each) {
            return each.offset < range.from || each.offset >= range.end;
        });
        partitions_[member.partition].checker().check(range);
    }
}

void QueueWorkload::on_delivery(Member& member, std::uint64_t offset, const Leadership& leadership,
                                std::uint64_t sent_ms) {
    context_.trace("{} acquires {}-{} offset {} from broker {}", member.id, kQueueTopic,
                   member.partition, offset, std::get<0>(leadership));
    RecordHistory& history = histories_[member.partition][offset];
    if (history.confirmed_ms && *history.confirmed_ms < sent_ms)
        context_.fail("queue-redelivered",
                      "offset {} of {}-{} was confirmed at {} ms, and delivered to a later fetch",
                      offset, kQueueTopic, member.partition, *history.confirmed_ms);
    if (history.holder != nullptr) {
        context_.count("queue records redelivered after a fault");
        if (history.holder->connection == history.holder_connection &&
            history.holder->leader.is_served() && history.leadership == leadership &&
            leadership != Leadership() &&
            context_.now_ms() < std::min(history.fetch_sent_ms, sent_ms) + kRecordLockMs)
            context_.fail("queue-double-lock", "{} got offset {} of {}-{}, which {} holds",
                          member.id, offset, kQueueTopic, member.partition, history.holder->id);
    }
    // Some records always fail, and so use up their deliveries.
    const bool is_abandoned = !is_finishing_ && context_.one_in(60);
    AcknowledgeType type = AcknowledgeType::kAccept;
    if (context_.one_in(20)) type = AcknowledgeType::kReject;
    if (offset % 29 == 0 || context_.one_in(8)) type = AcknowledgeType::kRelease;
    if (!is_abandoned) member.pending[offset] = type;
    history.holder = is_abandoned ? nullptr : &member;
    history.holder_connection = member.connection;
    history.fetch_sent_ms = sent_ms;
    history.leadership = leadership;
}

bool QueueWorkload::has_no_lag() {
    if (has_no_lag_ || std::exchange(is_asking_for_lag_, true)) return has_no_lag_;
    coordinator_.send(
        wire::DescribeShareGroupOffsetsRequest{{{kQueueGroup, std::nullopt}}}, {1},
        [this](ErrorCode error, const auto& response) {
            context_.after_ms(200, [this] { is_asking_for_lag_ = false; });
            if (coordinator_.should_retry(error) || response.groups.at(0).topics.empty()) return;
            const auto is_finished = [this](const wire::SharePartitionOffset& each) {
                const auto index = static_cast<std::size_t>(each.index);
                return each.lag == 0 &&
                       std::cmp_greater_equal(each.start_offset,
                                              partitions_[index].checker().known_end());
            };
            if (std::ranges::count_if(response.groups[0].topics[0].partitions, is_finished) <
                kQueuePartitions)
                return;
            // The readers must see what was written until now.
            if (!std::exchange(has_no_lag_, true))
                for (PartitionReader& reader : readers_) reader.rewind();
        });
    return false;
}

std::string QueueWorkload::finish() {
    is_finishing_ = true;
    bool is_idle = true;
    for (CheckedPartition& each : partitions_) is_idle &= each.stop_writing();
    if (!is_idle) return "a batch is not acknowledged";
    if (!has_no_lag()) return "the share group has unfinished records";
    bool is_verified = std::ranges::all_of(readers_, &PartitionReader::is_at_end);
    for (CheckedPartition& each : partitions_) is_verified &= each.verify();
    if (!is_verified) return "a consumer has not reached the end of its partition";
    for (std::size_t index = 0; index < histories_.size(); ++index)
        for (const auto& [offset, history] : histories_[index])
            if (!history.is_accept_sent && !dead_letters_.contains({queue_key(index), history.id}))
                context_.fail("queue-lost",
                              "offset {} of {}-{} was neither accepted nor made a dead letter",
                              offset, kQueueTopic, index);
    return "";
}

}  // namespace walrus::broker_sim
