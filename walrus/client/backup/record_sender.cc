#include "walrus/client/backup/record_sender.h"

#include <fmt/format.h>

#include <utility>

#include "walrus/records/batch_copy.h"

namespace walrus::client::backup {

using namespace protocol::kafka;

namespace {

constexpr std::int16_t kProduceVersion = 7;
constexpr std::int16_t kAllCopies = -1;
constexpr std::size_t kMaxUnderWay = 256;
constexpr std::size_t kMaxBytesUnderWay = 16 << 20;
constexpr std::int64_t kSequences = std::int64_t{1} << 31;

Error refusal(const Place& place, std::int64_t offset, std::size_t bytes, ErrorCode code) {
    const std::string what = fmt::format("{}, offset {}", to_string(place), offset);
    switch (code) {
        // One before it did not arrive, or it did and the answer was lost.
        case ErrorCode::kOutOfOrderSequenceNumber:
        case ErrorCode::kDuplicateSequenceNumber:
        case ErrorCode::kUnknownTopicOrPartition:
            return kafka_error(ErrorCode::kLeaderNotAvailable, what, error_name(code));
        case ErrorCode::kMessageTooLarge:
            return {Errc::kTooLarge,
                    fmt::format("{}: a record batch of {} bytes exceeds the broker's limit; "
                                "increase the broker's ring_size_bytes and run the command again",
                                what, bytes)};
        case ErrorCode::kKafkaStorageError:
            return {Errc::kNoSpace, what + ": the broker cannot write to its disk"};
        default: return kafka_error(code, what);
    }
}

}  // namespace

Result<RecordSender::Lane*> RecordSender::lane_to(const Place& place) {
    const std::int32_t id = nodes_.leader_id(place.first, place.second);
    if (id < 0) return Error{Errc::kNotLeader, to_string(place) + ": the partition has no leader"};
    const auto found = lanes_.find(id);
    if (found != lanes_.end() && !found->second->link.lost()) return found->second.get();
    auto link = nodes_.connect(id);
    if (!link) return std::move(link).error();
    lanes_[id] = std::make_unique<Lane>(Lane{.link = std::move(*link), .sent = {}});
    return lanes_[id].get();
}

bool RecordSender::send(const Place& place, std::int64_t offset, std::string batch) {
    if (failed_.contains(place)) return false;
    const auto lane = lane_to(place);
    if (!lane) {
        fail(place, lane.error());
        return false;
    }
    const MutableBytes bytes(reinterpret_cast<std::byte*>(batch.data()), batch.size());
    records::set_producer(bytes, {.id = producer_id_,
                                  .epoch = 0,
                                  .base_sequence = static_cast<std::int32_t>(offset % kSequences)});
    const ProduceRequest request{
        .acks = kAllCopies,
        .timeout_ms = static_cast<std::int32_t>(nodes_.options().timeout_ms),
        .topics = {{.name = place.first,
                    .partitions = {{.index = place.second, .records = Bytes(bytes)}}}}};
    (*lane)->sent.push_back({place, offset, batch.size()});
    (*lane)->bytes += batch.size();
    if (const Status sent = (*lane)->link.send(request, kProduceVersion); !sent)
        lose(**lane, sent.error());
    while ((*lane)->sent.size() > kMaxUnderWay || (*lane)->bytes > kMaxBytesUnderWay)
        receive(**lane);
    return !failed_.contains(place);
}

void RecordSender::receive(Lane& lane) {
    const auto answer = lane.link.receive<ProduceResponse>();
    if (!answer) return lose(lane, answer.error());
    const Sent sent = std::move(lane.sent.front());
    lane.sent.pop_front();
    lane.bytes -= sent.bytes;
    if (answer->topics.size() != 1 || answer->topics.front().partitions.size() != 1)
        return fail(sent.place, {Errc::kIo, "the Produce response does not match the request"});
    const ProducePartitionResponse& partition = answer->topics.front().partitions.front();
    if (partition.error != ErrorCode::kNone)
        return fail(sent.place, refusal(sent.place, sent.offset, sent.bytes, partition.error));
    if (partition.base_offset != sent.offset)
        return fail(sent.place,
                    {Errc::kFenced,
                     fmt::format("{}: the batch for offset {} was stored at offset {} because "
                                 "another producer is writing to the topic; stop that producer, "
                                 "delete the topic and run the command again",
                                 to_string(sent.place), sent.offset, partition.base_offset)});
    bytes_ += sent.bytes;
}

void RecordSender::lose(Lane& lane, const Error& error) {
    for (const Sent& sent : lane.sent) fail(sent.place, error);
    lane.sent.clear();
    lane.bytes = 0;
}

void RecordSender::finish() {
    for (const auto& [id, lane] : lanes_)
        while (!lane->sent.empty()) receive(*lane);
    std::erase_if(lanes_, [](const auto& lane) { return lane.second->link.lost(); });
}

std::map<Place, Error> RecordSender::take_failed() {
    return std::exchange(failed_, {});
}

}  // namespace walrus::client::backup
