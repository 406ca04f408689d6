// Queries, commits and reads the offset ranges of all partitions of a TopicSet.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "compare/kafka/rdkafka_handle.h"
#include "compare/kafka/streams/stream_clients.h"
#include "compare/kafka/streams/topic_handles.h"
#include "compare/kafka/wait_until.h"
#include "harness/metrics/paced_clock.h"

namespace walrus::compare {
namespace {

using harness::TopicSet;
using Offsets = std::vector<std::int64_t>;

constexpr int kListOffsetsMs = 10'000;
constexpr int kScanPollMs = 100;
constexpr std::uint64_t kOffsetsTimeoutNs = 60'000'000'000;

// Returns the offsets that `which` selects (look_up_offsets).  Retries while a leader is missing.
Result<Offsets> list_offsets(rd_kafka_t& client, const TopicSet& topics, std::int64_t which) {
    Offsets offsets(topics.partition_count());
    const client::RdPartitions list = partition_list(topics, offsets);
    rd_kafka_resp_err_t code = RD_KAFKA_RESP_ERR_NO_ERROR;
    wait_until(kOffsetsTimeoutNs, [&] {
        code = look_up_offsets(client, *list, which, kListOffsetsMs);
        return code == RD_KAFKA_RESP_ERR_NO_ERROR ||
               code == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED;
    });
    for (std::size_t i = 0; i < offsets.size(); ++i) offsets[i] = list->elems[i].offset;
    if (code == RD_KAFKA_RESP_ERR_NO_ERROR) return offsets;
    return rd_error(code, "list the offsets of topic " + topics.names.front());
}

// Reads [next, end) of each partition, and advances `next`.
Status read_ranges(rd_kafka_t& client, const TopicSet& topics, Offsets& next, const Offsets& ends,
                   const std::function<void(const harness::IncomingRecord&)>& visit) {
    const TopicHandles handles(client, topics, topics.all());
    std::size_t unfinished = 0;
    for (std::size_t i = 0; i < next.size(); ++i) unfinished += next[i] < ends[i] ? 1 : 0;
    const auto code = rd_kafka_assign(&client, partition_list(topics, next).get());
    if (code != RD_KAFKA_RESP_ERR_NO_ERROR) return rd_error(code, "assign partitions");
    std::string last_error;
    for (std::uint64_t idle_ns = 0; unfinished > 0;) {
        const client::RdMessage message(rd_kafka_consumer_poll(&client, kScanPollMs));
        const bool is_end = message != nullptr && message->err == RD_KAFKA_RESP_ERR__PARTITION_EOF;
        if (message == nullptr || (message->err != RD_KAFKA_RESP_ERR_NO_ERROR && !is_end)) {
            if (message != nullptr) last_error = rd_kafka_message_errstr(message.get());
            idle_ns += std::uint64_t{kScanPollMs} * 1'000'000;
            if (idle_ns < kOffsetsTimeoutNs) continue;
            return Error{Errc::kTimeout,
                         fmt::format("{} partitions returned no record for 60 s before their end{}",
                                     unfinished, last_error.empty() ? "" : ": " + last_error)};
        }
        idle_ns = 0;
        const auto number = handles.number(message->rkt, message->partition);
        if (!number || next[*number] >= ends[*number]) continue;
        // Transaction markers have offsets and are never delivered, so the end is reported too.
        next[*number] = is_end ? message->offset : message->offset + 1;
        if (!is_end && message->offset < ends[*number]) visit(*handles.record(*message));
        if (next[*number] >= ends[*number]) --unfinished;
    }
    return {};
}

}  // namespace

Result<Offsets> query_end_offsets(const harness::Settings& properties, const TopicSet& topics) {
    harness::Settings uncommitted = properties;
    uncommitted["isolation.level"] = "read_uncommitted";
    const auto client = make_rd_handle(RD_KAFKA_CONSUMER, uncommitted);
    if (!client) return client.error();
    return list_offsets(**client, topics, RD_KAFKA_OFFSET_END);
}

Result<Offsets> query_committed_offsets(harness::Settings properties, const TopicSet& topics,
                                        const std::string& group, std::uint64_t timeout_ns) {
    properties["group.id"] = group;
    const auto client = make_rd_handle(RD_KAFKA_CONSUMER, properties);
    if (!client) return client.error();
    Offsets offsets(topics.partition_count());
    rd_kafka_resp_err_t code = RD_KAFKA_RESP_ERR_NO_ERROR;
    wait_until(timeout_ns, [&] {
        const client::RdPartitions list = partition_list(topics, offsets);
        code = rd_kafka_committed(client->get(), list.get(), kListOffsetsMs);
        for (std::size_t i = 0; i < offsets.size() && code == RD_KAFKA_RESP_ERR_NO_ERROR; ++i) {
            const rd_kafka_topic_partition_t& entry = list->elems[i];
            offsets[i] = std::max<std::int64_t>(-1, entry.offset);
            code = entry.err;
        }
        return code == RD_KAFKA_RESP_ERR_NO_ERROR;
    });
    if (code == RD_KAFKA_RESP_ERR_NO_ERROR) return offsets;
    return rd_error(code, "fetch the committed offsets of consumer group " + group);
}

Status commit_start_offsets(harness::Settings properties, const TopicSet& topics,
                            const std::string& group) {
    properties["group.id"] = group;
    const auto client = make_rd_handle(RD_KAFKA_CONSUMER, properties);
    if (!client) return client.error();
    rd_kafka_resp_err_t code = RD_KAFKA_RESP_ERR_NO_ERROR;
    // On a new cluster, the group coordinator takes a few seconds to become available.
    wait_until(kOffsetsTimeoutNs, [&] {
        code =
            rd_kafka_commit(client->get(), partition_list(topics, topics.start_offsets).get(), 0);
        return code == RD_KAFKA_RESP_ERR_NO_ERROR ||
               code == RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED ||
               code == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED;
    });
    if (code == RD_KAFKA_RESP_ERR_NO_ERROR) return {};
    return rd_error(code, "commit the start offsets of consumer group " + group);
}

Result<harness::ScanOutcome> scan_partitions(
    harness::Settings properties, const TopicSet& topics,
    const std::function<void(const harness::IncomingRecord&)>& visit,
    const std::string& isolation_level) {
    // assign() requires a group id.  The client neither joins the group nor commits to it.
    properties["group.id"] = topics.groups.empty() ? topics.names.front() : topics.groups.front();
    properties["enable.partition.eof"] = "true";
    properties["isolation.level"] = topics.transactional ? "read_committed" : isolation_level;
    properties["auto.offset.reset"] = "earliest";
    const auto client = make_rd_handle(RD_KAFKA_CONSUMER, properties);
    if (!client) return client.error();
    rd_kafka_poll_set_consumer(client->get());
    // The markers of the last commits may not be written yet, so the last stable offset is too low.
    const auto ends = topics.transactional ? query_end_offsets(properties, topics)
                                           : list_offsets(**client, topics, RD_KAFKA_OFFSET_END);
    if (!ends) return ends.error();
    Offsets next = topics.start_offsets;
    WALRUS_RETURN_IF_ERROR(read_ranges(**client, topics, next, *ends, visit));
    // This comes last, because retention may also delete records during the scan.
    const auto beginnings = list_offsets(**client, topics, RD_KAFKA_OFFSET_BEGINNING);
    if (!beginnings) return beginnings.error();
    return harness::ScanOutcome{
        .truncated = !std::ranges::equal(*beginnings, topics.start_offsets, std::less_equal<>())};
}

}  // namespace walrus::compare
