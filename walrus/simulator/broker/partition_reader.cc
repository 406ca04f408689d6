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

bool is_abort_marker(const records::RecordBatchView& batch) {
    if (!batch.is_control()) return false;
    auto reader = records::RecordReader::open(batch);
    records::Record marker;
    return reader && reader->next(marker).value_or(false) && marker.key->back() == std::byte{0};
}

}  // namespace

const FetchedRecord* FetchedRange::find(std::uint64_t offset) const {
    const auto found = std::ranges::lower_bound(records, offset, {}, &FetchedRecord::offset);
    return found != records.end() && found->offset == offset ? &*found : nullptr;
}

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

Result<FetchedRange> committed_records(const wire::FetchPartitionResponse& response,
                                       std::uint64_t from) {
    FetchedRange range{from, from};
    auto announced =
        response.aborted_transactions.value_or(std::vector<wire::AbortedTransaction>());
    for (Bytes rest = response.records.value_or(Bytes()); !rest.empty();) {
        const auto batch = records::RecordBatchView::parse(rest);
        if (!batch) return batch.error();
        rest = rest.subspan(batch->bytes().size());
        range.end = static_cast<std::uint64_t>(batch->last_offset()) + 1;
        const auto covers_batch = [&](const wire::AbortedTransaction& each) {
            return batch->is_transactional() && each.producer_id == batch->producer_id() &&
                   each.first_offset <= batch->last_offset();
        };
        if (is_abort_marker(*batch)) std::erase_if(announced, covers_batch);
        if (!batch->is_control() && std::ranges::none_of(announced, covers_batch))
            WALRUS_RETURN_IF_ERROR(decode_records(*batch, range));
    }
    return range;
}

PartitionReader::PartitionReader(BrokerCluster& cluster, const broker::TopicPartition& partition,
                                 std::uint64_t idle_ms, Consumer consumer)
    : cluster_(cluster),
      context_(cluster.context()),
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

void PartitionReader::fetch() {
    if (position_ >= next_rack_change_) {
        next_rack_change_ = position_ + 10;
        rack_ = fmt::format("rack-{}", context_.between(0, 2));
    }
    if (context_.one_in(10) && !std::exchange(rack_, "").empty()) connection_.disconnect();
    const wire::FetchPartition wanted{.index = partition_.partition,
                                      .fetch_offset = static_cast<std::int64_t>(position_),
                                      .max_bytes = context_.one_in(4) ? 300 : 1 << 16};
    const wire::FetchRequest request{
        .max_wait_ms = context_.one_in(2) ? 0 : 300,
        .min_bytes = 1,
        .isolation_level = 1,
        .topics = {{partition_.topic, {wanted}, cluster_.topic_id(partition_.topic)}},
        .rack_id = rack_};
    connection_.send(request, {.min_version = 4},
                     [this, rewinds = rewinds_](ErrorCode error, const auto& response) {
                         context_.after_ms(rewinds == rewinds_ ? on_response(error, response) : 0,
                                           [this] { fetch(); });
                     });
}

std::uint64_t PartitionReader::on_response(ErrorCode error, const wire::FetchResponse& response) {
    constexpr std::uint64_t kRetryMs = 100;
    is_at_end_ = false;
    if (connection_.should_retry(error)) return kRetryMs;
    const wire::FetchPartitionResponse& part = response.topics.at(0).partitions.at(0);
    const Result<FetchedRange> decoded = committed_records(part, position_);
    if (error != ErrorCode::kNone || !decoded) {
        context_.fail("fetch-failed", "a fetch of {}-{} at offset {} failed: {}", partition_.topic,
                      partition_.partition, position_,
                      decoded ? wire::error_name(error) : decoded.error().message);
        return kRetryMs;
    }
    if (part.preferred_read_replica >= 0) {
        connection_.connect(static_cast<NodeId>(part.preferred_read_replica));
        return 2;
    }
    const FetchedRange& range = *decoded;
    context_.trace("fetch of {}-{} from broker {}: offsets {} to {}, high watermark {}",
                   partition_.topic, partition_.partition, connection_.broker(), range.from,
                   range.end, part.high_watermark);
    BrokerHost& host = cluster_.host(connection_.broker());
    const broker::PartitionView* const view =
        host.is_running() ? host.broker().find(partition_.topic, partition_.partition) : nullptr;
    const bool is_from_leader = view != nullptr && std::cmp_equal(view->info().leader, host.id());
    if (!is_from_leader && !range.records.empty()) context_.count("reads from followers");
    if (!is_from_leader && rack_.empty()) connection_.disconnect();
    position_ = range.end;
    is_at_end_ = is_from_leader && std::cmp_greater_equal(position_, part.high_watermark);
    consumer_(range);
    const bool has_more = range.end > range.from && !is_at_end_;
    return has_more ? 2 : context_.between(idle_ms_ / 2, idle_ms_ * 3 / 2);
}

}  // namespace walrus::broker_sim
