#include "walrus/simulator/broker/partition_reader.h"

#include <algorithm>
#include <utility>

#include "walrus/base/text.h"
#include "walrus/broker/partition/batch_cursor.h"
#include "walrus/records/record_reader.h"

namespace walrus::broker_sim {
namespace {

bool is_aborted(const records::RecordBatchView& batch,
                const std::vector<records::AbortedRange>& aborted) {
    const Offset offset{static_cast<std::uint64_t>(batch.base_offset())};
    return batch.is_transactional() && std::ranges::any_of(aborted, [&](const auto& range) {
               return std::cmp_equal(range.producer, batch.producer_id()) &&
                      range.first <= offset && offset < range.marker;
           });
}

}  // namespace

Status decode_records(const records::RecordBatchView& batch, FetchedRange& range) {
    auto reader = records::RecordReader::open(batch);
    if (!reader) return reader.error();
    for (records::Record record;;) {
        const Result<bool> has_record = reader->next(record);
        if (!has_record) return has_record.error();
        if (!*has_record) return {};
        const auto offset = static_cast<std::uint64_t>(record.offset);
        if (offset < range.from) continue;
        std::erase_if(record.headers, [](const records::RecordHeader& header) {
            return header.key.starts_with("__dlq.");
        });
        if (record.headers.size() != 1 || !record.key ||
            (record.value && as_text(*record.value) != as_text(*record.headers[0].value)))
            return Error{Errc::kCorruption, "a record differs from the one that was produced"};
        const auto id = parse_number<std::uint64_t>(as_text(*record.headers[0].value));
        range.records.push_back(
            {offset, {id.value_or(0), std::string(as_text(*record.key)), !record.value}});
    }
}

Result<FetchedRange> committed_records(broker::FetchedBatches fetched, std::uint64_t from) {
    FetchedRange range{from, from};
    const std::vector<records::AbortedRange> aborted = std::move(fetched.aborted);
    broker::BatchCursor cursor(std::move(fetched));
    for (;;) {
        const auto next = cursor.next();
        if (!next) return next.error();
        if (!*next) return range;
        const records::RecordBatchView& batch = **next;
        if (std::cmp_greater(batch.base_offset(), range.end))
            return Error{Errc::kCorruption, "the batches of a response leave out offsets"};
        range.end = static_cast<std::uint64_t>(batch.last_offset()) + 1;
        if (!batch.is_control() && !is_aborted(batch, aborted))
            WALRUS_RETURN_IF_ERROR(decode_records(batch, range));
    }
}

PartitionReader::PartitionReader(BrokerCluster& cluster, const broker::TopicPartition& partition,
                                 std::uint64_t idle_ms, Consumer consumer)
    : context_(cluster.context()),
      partition_(partition),
      idle_ms_(idle_ms),
      consumer_(std::move(consumer)),
      connection_(cluster, partition) {
    fetch();
}

void PartitionReader::rewind() {
    position_ = next_rack_change_ = 0;
    is_at_end_ = false;
    ++rewinds_;
}

PartitionReader::Response PartitionReader::decode(broker::FetchedBatches fetched,
                                                  std::uint64_t from) {
    const std::uint64_t high_watermark = fetched.high_watermark.value;
    if (!fetched.status) return {fetched.status};
    Result<FetchedRange> range = committed_records(std::move(fetched), from);
    if (!range) return {range.error()};
    return {{}, *std::move(range), high_watermark};
}

void PartitionReader::serve(NodeId id, broker::Partition* partition, std::uint64_t from,
                            std::uint64_t max_bytes, const std::string& rack,
                            const Respond<Response>& respond) const {
    if (partition == nullptr) return respond({broker::no_topic(partition_.topic)});
    const broker::ReadRoute route =
        rack.empty() ? broker::ReadRoute() : partition->route_read(Offset{from}, rack);
    if (route.preferred_replica >= 0)
        return respond({.preferred_replica = route.preferred_replica});
    const bool is_follower = !rack.empty() && !partition->is_led_here();
    const auto done = [this, id, respond, from, is_follower](broker::FetchedBatches fetched) {
        context_.trace("fetch of {}-{} at offset {} from broker {}: {} bytes, high watermark {}{}",
                       partition_.topic, partition_.partition, from, id, fetched.size_bytes,
                       fetched.high_watermark.value,
                       fetched.status ? "" : ", " + fetched.status.error().message);
        for (const records::AbortedRange& range : fetched.aborted)
            context_.trace("  producer {} aborted offsets {} to {}", range.producer,
                           range.first.value, range.marker.value);
        Response response = decode(std::move(fetched), from);
        response.is_from_follower = is_follower;
        respond(std::move(response));
    };
    if (is_follower)
        partition->fetch_as_follower(partition->weak_from_this(), Offset{from}, max_bytes,
                                     {.is_read_committed = true}, done);
    else
        partition->fetch_committed(partition->weak_from_this(), Offset{from}, max_bytes, done);
}

void PartitionReader::fetch() {
    if (position_ >= next_rack_change_) {
        next_rack_change_ = position_ + 10;
        rack_ = fmt::format("rack-{}", context_.between(0, 2));
    }
    if (context_.one_in(10)) rack_.clear();
    const std::uint64_t max_bytes = context_.one_in(4) ? 300 : 1 << 16;
    connection_.request<Response>(
        [this, from = position_, max_bytes, rack = rack_](BrokerHost& host,
                                                          const Respond<Response>& respond) {
            host.with_partition(partition_, [=, this, id = host.id()](broker::Partition* found) {
                serve(id, found, from, max_bytes, rack, respond);
            });
        },
        [this, rewinds = rewinds_](const std::optional<Response>& response) {
            context_.after_ms(rewinds == rewinds_ ? on_response(response) : 0, [this] { fetch(); });
        });
}

std::uint64_t PartitionReader::on_response(const std::optional<Response>& response) {
    constexpr std::uint64_t kRetryMs = 100;
    is_at_end_ = false;
    if (!response) return kRetryMs;
    if (!response->status) {
        // No workload deletes records, and no fault corrupts a disk.
        const Error& error = response->status.error();
        if (error.code == Errc::kOutOfRange || error.code == Errc::kCorruption)
            context_.fail("fetch-failed", "a fetch of {}-{} at offset {} failed: {}",
                          partition_.topic, partition_.partition, position_, error.to_string());
        connection_.disconnect();
        return kRetryMs;
    }
    if (response->preferred_replica >= 0) {
        connection_.connect(static_cast<NodeId>(response->preferred_replica));
        return 2;
    }
    const FetchedRange& range = response->range;
    if (response->is_from_follower && !range.records.empty())
        context_.count("reads from followers");
    position_ = range.end;
    is_at_end_ = !response->is_from_follower && position_ >= response->high_watermark;
    consumer_(range);
    const bool has_more = range.end > range.from && !is_at_end_;
    return has_more ? 2 : context_.between(idle_ms_ / 2, idle_ms_ * 3 / 2);
}

}  // namespace walrus::broker_sim
