#include "walrus/broker/shards/shard_client.h"

#include "walrus/broker/shards/remote_partition.h"

namespace walrus::broker {

ShardClient::ShardClient(Core& core, member::ShardLink link)
    : core_(core),
      link_(std::move(link)),
      append_requests_(link_.to_shard,
                       [this](const auto& requests) {
                           for (const ShardAppend& each : requests) broker_->append(each);
                       }),
      fetch_requests_(link_.to_shard,
                      [this](auto& requests) {
                          for (ShardFetch& each : requests) broker_->fetch(each);
                      }),
      callbacks_(link_.to_main) {
    ClusterBrokerOptions options = core_.options;
    options.compaction_key_bytes /= core_.cluster_member->shard_count();
    const ShardBroker::Handlers handlers{
        .on_appended = [this](const auto& replies) { on_appended(replies); },
        .on_fetched = [this](auto& replies) { on_fetched(replies); },
        .on_report = [this](const ShardReport& report) { on_report(report); }};
    link_.run_and_wait([&] {
        auto broker = std::make_unique<ShardBroker>(options, core_.configs, link_, handlers);
        broker_ = broker.get();
        link_.set_watcher(std::move(broker));
    });
}

void ShardClient::close() {
    partitions_.clear();
    link_.run_and_wait([this] { broker_->close(); });
    // Replies are left if one of their callbacks has led to this call.
    for (const std::uint64_t ticket : appends_.tickets()) {
        const std::optional<AppendCallback> done = appends_.take(ticket);
        if (done && done->function != nullptr)
            done->function(done->context, {.status = broker_closed()});
    }
}

std::shared_ptr<ClusterPartition> ShardClient::add_partition(const PartitionPlace& place) {
    auto partition = std::make_shared<RemotePartition>(core_, place, *this);
    partitions_.emplace(place.topic, partition.get());
    link_.to_shard.send([&broker = *broker_, place] { broker.add_partition(place); });
    return partition;
}

RemotePartition* ShardClient::find(cluster::TopicId id) const {
    const auto found = partitions_.find(id);
    return found == partitions_.end() ? nullptr : found->second;
}

void ShardClient::append(ShardAppend request, AppendCallback done) {
    request.ticket = appends_.add(done);
    request.known_rejections = report_.rejections;
    append_requests_.send(std::move(request));
}

// Consumers are woken last, so that each finds the news of all partitions.
void ShardClient::on_appended(const std::vector<ShardAppendReply>& replies) {
    std::vector<cluster::TopicId> watched;
    for (const ShardAppendReply& reply : replies) {
        RemotePartition* const partition = find(reply.partition);
        if (partition != nullptr && partition->note_offsets(reply.offsets))
            watched.push_back(reply.partition);
        const std::optional<AppendCallback> done = appends_.take(reply.ticket);
        if (done && done->function != nullptr) done->function(done->context, reply.result);
    }
    for (const cluster::TopicId id : watched)
        if (RemotePartition* const partition = find(id)) partition->grown();
}

void ShardClient::fetch(ShardFetch request, FetchCallback done) {
    if (fetches_.size() >= next_fetch_check_) forget_abandoned_fetches();
    request.ticket =
        fetches_.add({request.partition, request.from, request.reader, std::move(done)});
    fetch_requests_.send(std::move(request));
}

void ShardClient::forget_abandoned_fetches() {
    constexpr std::size_t kUncheckedFetches = 1'000;
    for (const std::uint64_t ticket : fetches_.tickets()) {
        const PendingFetch* const pending = fetches_.find(ticket);
        if (pending != nullptr && pending->reader.expired()) fetches_.take(ticket);
    }
    next_fetch_check_ = 2 * fetches_.size() + kUncheckedFetches;
}

void ShardClient::on_fetched(std::vector<ShardFetchReply>& replies) {
    for (ShardFetchReply& reply : replies) {
        const std::optional<PendingFetch> pending = fetches_.take(reply.ticket);
        if (!pending || pending->reader.expired()) continue;
        if (RemotePartition* const partition = find(pending->partition))
            partition->note_fetched(pending->from, reply.batches);
        pending->done(std::move(reply.batches));
    }
}

void ShardClient::on_report(const ShardReport& report) {
    const std::uint64_t before = std::exchange(report_, report).waiting_bytes;
    if (report.waiting_bytes >= before)
        core_.room.add(report.waiting_bytes - before);
    else
        core_.room.remove(before - report.waiting_bytes);
}

void ShardClient::add_counters(BrokerCounters& sum) const {
    using C = BrokerCounters;
    for (const auto field : {&C::appends, &C::append_records, &C::append_bytes, &C::duplicates,
                             &C::refused, &C::appends_waited, &C::fetches, &C::fetched_bytes})
        sum.*field += report_.counters.*field;
    sum.append_latency.add(report_.counters.append_latency);
}

}  // namespace walrus::broker
