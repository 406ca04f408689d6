#include "walrus/simulator/broker/fetch_workload.h"

#include <algorithm>
#include <utility>

#include "walrus/records/record_reader.h"
#include "walrus/simulator/broker/checkers/bucket_checker.h"

namespace walrus::broker_sim {
namespace {

constexpr const char* kWideTopic = "wide";
constexpr std::int32_t kWidePartitions = 6;

}  // namespace

FetchWorkload::Partition::Partition(BrokerCluster& cluster, const broker::TopicPartition& where)
    : index(where.partition),
      checker(cluster.context(), fmt::format("{}-{}", kWideTopic, index), std::nullopt),
      writer(cluster, where),
      leader(cluster, where) {}

FetchWorkload::FetchWorkload(BrokerCluster& cluster)
    : cluster_(cluster), context_(cluster.context()) {
    cluster.create_topic({kWideTopic,
                          kWidePartitions,
                          0,
                          {{"walrus.segment.records", "12"},
                           {"compression.type", context_.one_in(4) ? "lz4" : "producer"}}});
    for (std::int32_t index = 0; index < kWidePartitions; ++index) {
        Partition& partition =
            partitions_.emplace_back(cluster, broker::TopicPartition{kWideTopic, index});
        if (cluster.bucket() != nullptr)
            cluster.bucket()->checkpoints().watch(cluster, {kWideTopic, index}, partition.checker);
        init_producer_id(context_, partition.leader, [this, &partition](std::int64_t id) {
            partition.writer.set_producer(id, 0);
            write(partition);
        });
    }
    refresh_sources();
}

void FetchWorkload::write(Partition& partition) {
    if (!is_running_) return;
    partition.checker.write(
        partition.writer, {{.key = std::string(context_.between(1, 600), 'k')}}, nullptr,
        [this, &partition, time_ms = context_.wall_ms()](const ProduceResult& result) {
            look_up(partition, static_cast<std::int64_t>(result.base_offset), time_ms);
            context_.after_ms(context_.between(1, 900), [this, &partition] { write(partition); });
        });
}

// The timestamps of a partition's records rise strictly.
void FetchWorkload::look_up(Partition& partition, std::int64_t offset, std::int64_t time_ms) {
    constexpr std::int64_t kLatest = -1;
    constexpr std::int64_t kMaxTimestamp = -3;
    const std::int64_t wanted = context_.pick(std::array{time_ms, time_ms, kLatest, kMaxTimestamp});
    const auto check_end = [this, &partition, offset](ErrorCode error, const auto& response) {
        if (!partition.leader.should_retry(error) &&
            response.topics.at(0).partitions.at(0).end_offset <= offset)
            context_.fail("lookup-missed", "the leader epoch of offset {} of {}-{} ends before it",
                          offset, kWideTopic, partition.index);
    };
    const wire::ListOffsetsRequest request{
        -1, context_.one_in(4), {{kWideTopic, {{partition.index, -1, wanted}}}}, 5'000};
    partition.leader.send(
        request, wanted == kMaxTimestamp ? SendOptions{7} : SendOptions{1},
        [=, this, &partition](ErrorCode error, const auto& response) {
            if (partition.leader.should_retry(error)) return;
            const auto& found = response.topics.at(0).partitions.at(0);
            if (wanted == time_ms ? found.offset != offset
                                  : found.offset < offset + (wanted == kLatest))
                context_.fail(
                    "lookup-missed",
                    "ListOffsets({}) returned offset {} of {}-{} after offset {} was acknowledged",
                    wanted, found.offset, kWideTopic, partition.index, offset);
            if (found.leader_epoch >= 0)
                partition.leader.send(
                    wire::OffsetForLeaderEpochRequest{
                        -1, {{kWideTopic, {{partition.index, -1, found.leader_epoch}}}}},
                    {}, check_end);
        });
}

void FetchWorkload::refresh_sources() {
    while (sessions_.size() < cluster_.size())
        fetch(sessions_.emplace_back(Session{sessions_.size() + 1, {cluster_, AnyBroker()}}));
    const auto again = [this] { context_.after_ms(200, [this] { refresh_sources(); }); };
    if (std::ranges::count(partitions_, cluster::kNobody, &Partition::source) == 0) return again();
    any_broker_.disconnect();
    any_broker_.send(wire::MetadataRequest{std::vector{wire::MetadataTopic{kWideTopic}}}, {},
                     [this, again](ErrorCode, const auto& response) {
                         for (const wire::MetadataTopicResponse& topic : response.topics)
                             for (const wire::MetadataPartition& each : topic.partitions)
                                 partitions_.at(static_cast<std::size_t>(each.index)).source =
                                     static_cast<NodeId>(std::max(each.leader_id, 0));
                         again();
                     });
}

void FetchWorkload::fetch(Session& session) {
    const wire::Uuid& id = cluster_.topic_id(kWideTopic);
    wire::FetchRequest request{
        .max_wait_ms = 400,
        .min_bytes = context_.one_in(4) ? 1'000 : 1,
        .max_bytes = context_.one_in(2) ? 1 << 20 : 200 + context_.index_below(1'500),
        .session_id = session.id,
        .session_epoch = session.epoch,
        .topics = {{kWideTopic, {}, id}}};
    const bool rewinds = is_running_ && context_.one_in(15);
    for (Partition& each : partitions_) {
        if (each.source != session.broker) {
            if (session.offsets.erase(each.index) > 0)
                request.forgotten_topics.push_back({kWideTopic, {each.index}, id});
            continue;
        }
        if (rewinds) each.position = context_.between(0, each.position);
        const auto [known, is_new] = session.offsets.try_emplace(each.index);
        if (std::exchange(known->second, each.position) != each.position || is_new)
            request.topics[0].partitions.push_back(
                {.index = each.index,
                 .fetch_offset = static_cast<std::int64_t>(each.position),
                 .max_bytes = 2'000});
    }
    const auto again = [this, &session] {
        context_.after_ms(context_.between(1, 200), [this, &session] { fetch(session); });
    };
    if (session.offsets.empty() && request.forgotten_topics.empty()) return again();
    session.connection.connect(session.broker);
    session.connection.send(
        request, {4},
        [this, &session, again, max_bytes = request.max_bytes](ErrorCode error,
                                                               const auto& response) {
            on_fetched(session, response, static_cast<std::size_t>(max_bytes));
            if (error != ErrorCode::kNone || session.connection.broker() != session.broker)
                for (Partition& each : partitions_)
                    if (each.source == session.broker) each.source = cluster::kNobody;
            if (session.epoch > 0 && error == ErrorCode::kNone)
                context_.count("incremental fetches");
            session.id = response.session_id;
            session.epoch = session.id == 0 ? 0 : session.epoch + 1;
            if (session.id == 0) session.offsets.clear();
            again();
        });
}

void FetchWorkload::on_fetched(Session& session, const wire::FetchResponse& response,
                               std::size_t max_bytes) {
    std::size_t bytes = 0;
    for (const wire::FetchTopicResponse& topic : response.topics) {
        for (const wire::FetchPartitionResponse& part : topic.partitions) {
            if (is_retriable(part.error) || is_unknown_topic(part.error)) continue;
            if (!session.offsets.contains(part.index) || part.error != ErrorCode::kNone)
                return context_.fail("fetch-failed",
                                     "a fetch session returned {}-{} unasked or with an error ({})",
                                     kWideTopic, part.index, wire::error_name(part.error));
            const Result<FetchedRange> range = committed_records(part, session.offsets[part.index]);
            if (!range) return context_.fail("fetch-failed", "{}", range.error().message);
            if (range->end == range->from) continue;
            Partition& partition = partitions_.at(static_cast<std::size_t>(part.index));
            partition.checker.check(*range);
            partition.position = range->end;
            // Only the first batch of a response may exceed the limit.
            if (bytes == 0)
                max_bytes = std::max(
                    max_bytes, records::RecordBatchView::parse(*part.records)->bytes().size());
            bytes += part.records->size();
        }
    }
    if (bytes > max_bytes)
        context_.fail("fetch-too-large", "a response has {} bytes of records, and may have {}",
                      bytes, max_bytes);
}

std::string FetchWorkload::finish() {
    if (std::exchange(is_running_, false))
        for (Partition& each : partitions_) each.position = 0;
    for (const Partition& each : partitions_) {
        if (!each.writer.is_idle()) return "a batch is not acknowledged";
        if (each.position < each.checker.known_end())
            return "a fetch session has not returned all records";
    }
    return "";
}

}  // namespace walrus::broker_sim
