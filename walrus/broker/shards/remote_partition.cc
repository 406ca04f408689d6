#include "walrus/broker/shards/remote_partition.h"

#include <algorithm>

namespace walrus::broker {

RemotePartition::RemotePartition(Core& core, PartitionPlace place, ShardClient& shard)
    : ClusterPartition(core, std::move(place)), shard_(shard) {
    set_reported_offsets({});
}

PartitionInfo RemotePartition::info() const {
    PartitionInfo info = ClusterPartition::info();
    info.directory = shard_.directory();
    return info;
}

bool RemotePartition::note_offsets(const ReadableOffsets& offsets) {
    set_reported_offsets(offsets);
    reported_end_ = offsets.high_watermark;
    return !watches().empty();
}

// The offsets precede the reply, so the caller can read whatever the reply tells it about.
template <class Reply, class Work>
void RemotePartition::ask(std::function<void(Reply)> done, Work work) {
    shard_.request(std::move(done), [id = place().topic, work = std::move(work)](
                                        ShardBroker& broker, const auto& reply) {
        work(broker.partition(id), [&broker, id, reply](Reply result) {
            broker.report_offsets(id);
            reply(std::forward<Reply>(result));
        });
    });
}

// --- appends ---

void RemotePartition::append_kept(Bytes batch, const KeepBytes& keep, AppendOptions options,
                                  AppendCallback done) {
    if (topic() == nullptr) return ClusterPartition::append_kept(batch, keep, options, done);
    ShardAppend request{.partition = place().topic,
                        .batch = batch,
                        .owner = keep(batch),
                        .source = options.source,
                        .adds_partition = options.adds_partition,
                        .is_awaited = !watches().empty()};
    if (request.owner != nullptr && options.checked != nullptr) request.checked = *options.checked;
    if (request.owner == nullptr && options.request != nullptr) {
        request.owner = *options.request;
        request.must_copy = true;
    } else if (request.owner == nullptr && !batch.empty()) {
        auto copy = std::make_shared_for_overwrite<std::byte[]>(batch.size());
        std::ranges::copy(batch, copy.get());
        request.batch = {copy.get(), batch.size()};
        request.owner = std::move(copy);
    }
    shard_.append(std::move(request), done);
}

void RemotePartition::append_checked(cluster::Batch batch, AppendDone done) {
    if (topic() == nullptr) return ClusterPartition::append_checked(batch, std::move(done));
    ask(std::move(done),
        [batch](ClusterPartition& real, const auto& reply) { real.append_checked(batch, reply); });
}

void RemotePartition::end_transaction(cluster::ProducerId producer, cluster::Index decided,
                                      AppendDone done) {
    if (topic() == nullptr)
        return ClusterPartition::end_transaction(producer, decided, std::move(done));
    ask(std::move(done), [producer, decided](ClusterPartition& real, const auto& reply) {
        real.end_transaction(producer, decided, reply);
    });
}

// --- reads ---

void RemotePartition::note_fetched(Offset from, const FetchedBatches& batches) {
    // The shard's report may follow later, and a consumer must never be ahead of info().
    if (batches.high_watermark > reported_end_)
        note_offsets(
            {batches.high_watermark, batches.last_stable_offset, readable_offsets().open_bytes});
    if (batches.end <= from) return;
    record_bytes_ = std::max(batches.size_bytes / (batches.end - from) + 1, record_bytes_ / 4 * 3);
}

std::uint64_t RemotePartition::remote_bytes(Offset from) const {
    constexpr std::uint64_t kAssumedRecordBytes = 1 << 10;
    if (from >= reported_end_) return 0;
    return std::min<std::uint64_t>(reported_end_ - from, UINT32_MAX) *
           (record_bytes_ == 0 ? kAssumedRecordBytes : record_bytes_);
}

void RemotePartition::send_fetch(ShardFetch request, FetchCallback done) {
    const cluster::Topic* const found = topic();
    if (found == nullptr)
        return ClusterPartition::fetch_for(request.reader, request.from, request.max_bytes,
                                           std::move(done));
    // A consumer that has read everything costs the shard nothing.
    if (request.from == reported_end_ && request.from >= found->log_start_offset()) {
        const ReadableOffsets offsets = readable_offsets();
        if (offsets.stable && offsets.high_watermark == request.from)
            return done({.log_start_offset = found->log_start_offset(),
                         .high_watermark = offsets.high_watermark,
                         .last_stable_offset = offsets.stable});
    }
    request.partition = place().topic;
    shard_.fetch(std::move(request), std::move(done));
}

void RemotePartition::fetch_for(std::weak_ptr<const void> reader, Offset from,
                                std::uint64_t max_bytes, FetchCallback done) {
    send_fetch({.reader = std::move(reader), .from = from, .max_bytes = max_bytes},
               std::move(done));
}

void RemotePartition::fetch_committed(std::weak_ptr<const void> reader, Offset from,
                                      std::uint64_t max_bytes, FetchCallback done) {
    send_fetch({.reader = std::move(reader),
                .from = from,
                .max_bytes = max_bytes,
                .is_read_committed = true},
               std::move(done));
}

void RemotePartition::fetch_as_follower(std::weak_ptr<const void> reader, Offset from,
                                        std::uint64_t max_bytes, FollowerRead options,
                                        FetchCallback done) {
    send_fetch({.reader = std::move(reader),
                .from = from,
                .max_bytes = max_bytes,
                .is_read_committed = options.is_read_committed,
                .is_follower_read = true,
                .since_ms = options.since_ms},
               std::move(done));
}

ReadRoute RemotePartition::route_read(Offset from, std::string_view rack) {
    const ReadRoute route = ClusterPartition::route_read(from, rack);
    if (route.preferred_replica < 0) return route;
    // This makes the leader look for hanging transactions, although it serves no consumer.
    const ReadableOffsets offsets = readable_offsets();
    if (offsets.stable && *offsets.stable < offsets.high_watermark)
        stable_offset([](const Result<Offset>&) {});
    return route;
}

void RemotePartition::offset_at(std::int64_t timestamp_ms, TimeCallback done) {
    if (topic() == nullptr) return ClusterPartition::offset_at(timestamp_ms, std::move(done));
    ask(std::move(done), [timestamp_ms](ClusterPartition& real, const auto& reply) {
        real.offset_at(timestamp_ms, reply);
    });
}

void RemotePartition::find_expired(ExpiryTimes times, OffsetCallback done) {
    if (topic() == nullptr) return ClusterPartition::find_expired(times, std::move(done));
    ask(std::move(done),
        [times](ClusterPartition& real, const auto& reply) { real.find_expired(times, reply); });
}

void RemotePartition::end_offset(OffsetCallback done) {
    if (topic() == nullptr) return ClusterPartition::end_offset(std::move(done));
    ask(std::move(done), [](ClusterPartition& real, const auto& reply) { real.end_offset(reply); });
}

void RemotePartition::stable_offset(OffsetCallback done) {
    if (topic() == nullptr) return ClusterPartition::stable_offset(std::move(done));
    ask(std::move(done),
        [](ClusterPartition& real, const auto& reply) { real.stable_offset(reply); });
}

void RemotePartition::list_producers(ProducersCallback done) {
    if (topic() == nullptr) return ClusterPartition::list_producers(std::move(done));
    ask(std::move(done),
        [](ClusterPartition& real, const auto& reply) { real.list_producers(reply); });
}

}  // namespace walrus::broker
