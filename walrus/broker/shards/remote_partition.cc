#include "walrus/broker/shards/remote_partition.h"

#include <string>

namespace walrus::broker {

RemotePartition::RemotePartition(Core& core, PartitionPlace place, ShardClient& shard,
                                 std::shared_ptr<const SharedOffsets> offsets)
    : ClusterPartition(core, std::move(place)), shard_(shard) {
    follow_offsets(std::move(offsets));
}

// The offsets precede the reply, so the caller can read whatever the reply tells it about.
template <class Reply, class Work>
void RemotePartition::ask(std::function<void(Reply)> done, Work work) {
    shard_.request(std::move(done), [id = place().topic, work = std::move(work)](
                                        ShardBroker& broker, const auto& reply) {
        work(broker.partition(id), [&broker, id, reply](Reply result) {
            broker.partition(id).publish_offsets();
            reply(std::forward<Reply>(result));
        });
    });
}

// --- appends ---

void RemotePartition::append_kept(Bytes batch, const KeepBytes& keep, AppendOptions options,
                                  AppendCallback done) {
    if (topic() == nullptr) return ClusterPartition::append_kept(batch, keep, options, done);
    options.checked = nullptr;
    const AppendDone respond = [done](const AppendResult& result) {
        if (done.function != nullptr) done.function(done.context, result);
    };
    ask(respond, [copy = std::make_shared<const std::string>(as_text(batch)), options](
                     ClusterPartition& real, const auto& reply) {
        const auto on_result = [](void* context, const AppendResult& result) {
            (*std::unique_ptr<AppendDone>(static_cast<AppendDone*>(context)))(result);
        };
        real.append_kept(as_bytes(*copy), [&copy](Bytes) { return copy; }, options,
                         {on_result, std::make_unique<AppendDone>(reply).release()});
    });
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

// The shard reads even if the reader has expired, because each request needs a reply.
template <class Read>
void RemotePartition::ask_for_records(std::weak_ptr<const void> reader, FetchCallback done,
                                      Read read) {
    if (topic() == nullptr)
        return ClusterPartition::fetch_for(std::move(reader), {}, 0, std::move(done));
    ask(FetchCallback([reader = std::move(reader), done = std::move(done)](FetchedBatches batches) {
            if (!reader.expired()) done(std::move(batches));
        }),
        std::move(read));
}

void RemotePartition::fetch_for(std::weak_ptr<const void> reader, Offset from,
                                std::uint64_t max_bytes, FetchCallback done) {
    ask_for_records(std::move(reader), std::move(done),
                    [from, max_bytes](ClusterPartition& real, const auto& reply) {
                        real.fetch(from, max_bytes, reply);
                    });
}

void RemotePartition::fetch_committed(std::weak_ptr<const void> reader, Offset from,
                                      std::uint64_t max_bytes, FetchCallback done) {
    ask_for_records(std::move(reader), std::move(done),
                    [from, max_bytes](ClusterPartition& real, const auto& reply) {
                        real.fetch_committed(real.weak_from_this(), from, max_bytes, reply);
                    });
}

void RemotePartition::fetch_as_follower(std::weak_ptr<const void> reader, Offset from,
                                        std::uint64_t max_bytes, FollowerRead options,
                                        FetchCallback done) {
    ask_for_records(std::move(reader), std::move(done),
                    [from, max_bytes, options](ClusterPartition& real, const auto& reply) {
                        real.fetch_as_follower(real.weak_from_this(), from, max_bytes, options,
                                               reply);
                    });
}

WatchId RemotePartition::watch(Offset offset, std::function<void()> readable) {
    return await_growth(ClusterPartition::watch(offset, std::move(readable)), offset);
}

WatchId RemotePartition::watch_changes(Offset offset, std::function<void()> changed) {
    return await_growth(ClusterPartition::watch_changes(offset, std::move(changed)), offset);
}

WatchId RemotePartition::await_growth(WatchId watch, Offset offset) {
    if (watch == 0 || topic() == nullptr) return watch;
    const std::function<void(bool)> on_change = [this, self = kept(), watch, offset](bool) {
        grown();
        if (!watches().empty() && info().high_watermark <= offset) await_growth(watch, offset);
    };
    ask(on_change, [offset](ClusterPartition& real, const auto& reply) {
        real.watch_changes(offset, [reply] { reply(true); });
    });
    return watch;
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
