#include "walrus/client/backup/send_records.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/client/backup/copy_records.h"

namespace walrus::client::backup {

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
    for (const auto& [place, end] : *ends)
        WALRUS_RETURN_IF_ERROR(
            check_no_other_producer(place,
                                    find_topic(manifest.topics, place.first)
                                        ->partitions[static_cast<std::size_t>(place.second)],
                                    end));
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

Status RecordRestorer::check_no_other_producer(const Place& place, const Partition& partition,
                                               std::int64_t end) {
    if (end <= partition.start_offset) return {};
    const auto origin = origin_of_batch(nodes_, place, end - 1);
    if (!origin) return origin.error();
    if (*origin == BatchOrigin::kCopy && end <= partition.end_offset) return {};
    return Error{Errc::kFenced,
                 fmt::format("{}: another producer has written to the topic during the restore, so "
                             "the records cannot keep their offsets; restore this topic into "
                             "another cluster, and the other topics with --topics",
                             to_string(place))};
}

Status RecordRestorer::send_one(const Place& place, const Partition& partition, std::int64_t next,
                                RecordSender& sender) {
    if (!sender.send_gap(place, next, partition.start_offset)) return {};
    next = std::max(next, partition.start_offset);
    for (const Piece& piece : partition.pieces) {
        if (piece.end_offset <= next) continue;
        const auto sent = send_piece(place, piece, next, sender);
        if (!sent) return sent.error();
        if (!*sent) return {};
    }
    return {};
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
        const std::int64_t from = std::max(next, (*batch)->base_offset());
        if (!sender.send_gap(place, next, from) || !sender.send(place, **batch, from)) return false;
        next = end;
        records_ += static_cast<std::uint64_t>((*batch)->record_count());
        bytes_ += (*batch)->size_bytes();
        observer_.progress(records_, bytes_);
    }
}

}  // namespace walrus::client::backup
