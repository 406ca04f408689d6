#include "walrus/client/backup/send_records.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/records/batch_copy.h"

namespace walrus::client::backup {

using namespace protocol::kafka;

namespace {

constexpr std::int64_t kMostEmpty = 100'000;

// Where the records of a backup begin, whether they can be read or not.
std::int64_t first_offset(const Partition& partition) {
    return partition.pieces.empty() ? partition.end_offset : partition.pieces.front().base_offset;
}

}  // namespace

Status RecordRestorer::run(const Manifest& manifest) {
    RecordSender sender(nodes_, producer_id_);
    WALRUS_RETURN_IF_ERROR(
        nodes_.persist([&] { return send_all(manifest, sender); }, &sender.acknowledged_bytes()));
    for (const Topic& topic : manifest.topics)
        for (std::size_t i = 0; i < topic.partitions.size(); ++i)
            if (const std::int64_t start = topic.partitions[i].start_offset; start > 0)
                WALRUS_RETURN_IF_ERROR(
                    delete_before(nodes_, {topic.name, static_cast<std::int32_t>(i)}, start));
    return {};
}

// What could not be sent for the moment is told by the error and sent by the next call.
Status RecordRestorer::send_all(const Manifest& manifest, RecordSender& sender) {
    std::vector<Place> places;
    for (const Topic& topic : manifest.topics)
        for (std::size_t i = 0; i < topic.partitions.size(); ++i)
            if (const Place place{topic.name, static_cast<std::int32_t>(i)}; !done_.contains(place))
                places.push_back(place);
    const auto ends = offsets_at(nodes_, places, Edge::kEnd);
    if (!ends) return ends.error();
    for (const Topic& topic : manifest.topics)
        for (std::size_t i = 0; i < topic.partitions.size(); ++i) {
            const Place place{topic.name, static_cast<std::int32_t>(i)};
            if (done_.contains(place)) continue;
            const auto end = ends->find(place);
            if (end == ends->end())
                return Error{
                    Errc::kNotLeader,
                    to_string(place) + ": the partition is no longer in the cluster metadata"};
            WALRUS_RETURN_IF_ERROR(send_one(place, topic.partitions[i], end->second, sender));
        }
    sender.finish();
    const std::map<Place, Error> failed = sender.take_failed();
    for (const Place& place : places)
        if (!failed.contains(place)) done_.insert(place);
    Status worst;
    for (const auto& [place, error] : failed)
        if (worst || error.code == Errc::kFenced) worst = error;
    return worst;
}

Status RecordRestorer::send_one(const Place& place, const Partition& partition, std::int64_t next,
                                RecordSender& sender) {
    if (next > partition.end_offset)
        return Error{Errc::kFenced,
                     fmt::format("{}: the partition has more records than the backup because "
                                 "another producer is writing to the topic; stop that producer, "
                                 "delete the topic and run the restore again",
                                 to_string(place))};
    if (!send_empty(place, next, first_offset(partition), sender)) return {};
    for (const Piece& piece : partition.pieces) {
        if (piece.end_offset <= next) continue;
        const auto sent = send_piece(place, piece, next, sender);
        if (!sent) return sent.error();
        if (!*sent) return {};
    }
    return {};
}

bool RecordRestorer::send_empty(const Place& place, std::int64_t& next, std::int64_t end,
                                RecordSender& sender) {
    while (next < end) {
        const std::int64_t count = std::min(kMostEmpty, end - next);
        if (count == kMostEmpty && empty_.empty())
            empty_ = records::empty_records(static_cast<std::int32_t>(count), 0);
        std::string batch = count == kMostEmpty
                                ? empty_
                                : records::empty_records(static_cast<std::int32_t>(count), 0);
        if (!sender.send(place, next, std::move(batch))) return false;
        next += count;
        observer_.progress(records_, bytes_);
    }
    return true;
}

Result<bool> RecordRestorer::send_piece(const Place& place, const Piece& piece, std::int64_t& next,
                                        RecordSender& sender) {
    auto reader = store_.open_piece(piece);
    if (!reader) return std::move(reader).error();
    while (true) {
        const auto batch = reader->next();
        if (!batch) return batch.error();
        if (!*batch) return true;
        const std::int64_t end = (*batch)->last_offset() + 1;
        if (end <= next) continue;
        if ((*batch)->base_offset() != next)
            return Error{
                Errc::kFenced,
                fmt::format("{}: the partition ends at offset {}, inside a batch of the backup, "
                            "because another producer is writing to the topic; stop that producer, "
                            "delete the topic and run the restore again",
                            to_string(place), next)};
        auto copy = records::with_own_times(**batch);
        if (!copy) return std::move(copy).error();
        if (!sender.send(place, next, std::move(*copy))) return false;
        next = end;
        records_ += static_cast<std::uint64_t>((*batch)->record_count());
        bytes_ += (*batch)->size_bytes();
        observer_.progress(records_, bytes_);
    }
}

}  // namespace walrus::client::backup
