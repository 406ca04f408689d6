#include "walrus/broker/shards/shard_broker.h"

#include <algorithm>

namespace walrus::broker {
namespace {

// Returns true if the producer will send the same batch again.
bool is_retriable(const Status& status) {
    if (status) return false;
    const Errc code = status.error().code;
    return code != Errc::kInvalidArgument && code != Errc::kTooLarge && code != Errc::kCorruption &&
           code != Errc::kUnsupported;
}

}  // namespace

ShardBroker::ShardBroker(ClusterBrokerOptions options, ClusterConfigs configs,
                         const member::ShardLink& link, Handlers handlers)
    : core_{.options = std::move(options),
            .loop = link.loop,
            .configs = std::move(configs),
            .member = &link.host},
      handlers_(std::move(handlers)),
      append_replies_(link.to_main, handlers_.on_appended),
      fetch_replies_(link.to_main, handlers_.on_fetched),
      missing_(std::make_shared<ClusterPartition>(core_, PartitionPlace{.name = "(deleted)"})) {
    core_.implicit_adds = &implicit_adds_;
    link.to_main.before_flush([this, &to_main = link.to_main] {
        to_main.enqueue([this, report = ShardReport{core_.counters, core_.room.bytes(),
                                                    rejections_}] { handlers_.on_report(report); });
    });
    compactor_.wait();
}

ShardBroker::~ShardBroker() {
    close();
}

void ShardBroker::close() {
    if (std::exchange(core_.member, nullptr) == nullptr) return;
    compactor_.close();
    core_.reads.close();
    for (const cluster::TopicId id : partition_ids()) partition(id).close();
    for (const auto& each : deleted_) each->close();
}

// --- partitions ---

std::vector<cluster::TopicId> ShardBroker::partition_ids() const {
    std::vector<cluster::TopicId> ids;
    ids.reserve(partitions_.size());
    for (const auto& [id, entry] : partitions_) ids.push_back(id);
    std::ranges::sort(ids);
    return ids;
}

ClusterPartition& ShardBroker::partition(cluster::TopicId id) {
    const auto found = partitions_.find(id);
    return found == partitions_.end() ? *missing_ : *found->second.partition;
}

void ShardBroker::add_partition(PartitionPlace place) {
    const cluster::TopicId id = place.topic;
    partitions_.emplace(id, Entry{std::make_shared<ClusterPartition>(core_, std::move(place))});
    report_after_change(id);
}

void ShardBroker::topic_changed(cluster::TopicId id) {
    constexpr std::uint64_t kFreeDeletedMs = 1'000;
    const auto found = partitions_.find(id);
    if (found == partitions_.end() || core_.member == nullptr) return;
    found->second.partition->changed();
    if (core_.topic(id) != nullptr) return report_after_change(id);
    deleted_.push_back(std::move(partitions_.extract(found).mapped().partition));
    if (std::exchange(is_freeing_, true)) return;
    const auto free_idle = [this] {
        is_freeing_ = false;
        std::erase_if(deleted_, [](const auto& each) { return each->is_idle(); });
    };
    core_.later(free_idle, kFreeDeletedMs);
}

void ShardBroker::state_replaced() {
    for (const cluster::TopicId id : partition_ids()) topic_changed(id);
}

void ShardBroker::space_is_gone() {
    for (const cluster::TopicId id : partition_ids()) partition(id).space_is_gone();
}

void ShardBroker::readable(const cluster::SegmentKey& key) {
    report_offsets(key.topic);
    partition(key.topic).grown();
}

void ShardBroker::report_offsets(cluster::TopicId id) {
    const auto found = partitions_.find(id);
    if (found == partitions_.end()) return;
    const ReadableOffsets offsets = found->second.partition->readable_offsets();
    if (std::exchange(found->second.reported, offsets) != offsets)
        append_replies_.send({.partition = id, .offsets = offsets});
}

void ShardBroker::report_after_change(cluster::TopicId id) {
    constexpr std::uint64_t kRecheckMs = 100;
    report_offsets(id);
    Entry& entry = partitions_.at(id);
    if (entry.reported.stable || !entry.partition->is_led_here() ||
        std::exchange(entry.awaits_producers, true))
        return;
    const auto recheck = [this, id] {
        const auto found = partitions_.find(id);
        if (found == partitions_.end() || core_.member == nullptr) return;
        found->second.awaits_producers = false;
        report_after_change(id);
    };
    core_.later(recheck, kRecheckMs);
}

// --- requests ---

Status ShardBroker::check_order(const ShardAppend& request) {
    if (request.known_rejections == rejections_) rejected_.clear();
    const auto found = rejected_.find({request.partition, request.source});
    if (found == rejected_.end() || found->second.number <= request.known_rejections) return {};
    return found->second.status;
}

void ShardBroker::append(const ShardAppend& request) {
    if (const Status in_order = rejected_.empty() ? Status() : check_order(request); !in_order) {
        ++core_.counters.refused;
        return reply(request.ticket, request.partition, {.status = in_order});
    }
    if (free_pending_.empty()) free_pending_.push_back(&pending_.emplace_back());
    PendingAppend* const pending = free_pending_.back();
    free_pending_.pop_back();
    *pending = {this, request.ticket, request.partition, request.source};
    ClusterPartition& target = partition(request.partition);
    if (request.is_awaited) target.expect_reader();
    const auto keep = [&request](Bytes) { return request.must_copy ? nullptr : request.owner; };
    target.append_kept(request.batch, keep,
                       {.adds_partition = request.adds_partition,
                        .checked = request.checked ? &*request.checked : nullptr},
                       {&ShardBroker::on_appended, pending});
}

void ShardBroker::on_appended(void* context, const AppendResult& result) {
    auto* const pending = static_cast<PendingAppend*>(context);
    ShardBroker& self = *pending->broker;
    if (result.outcome == AppendOutcome::kFailed && pending->source != nullptr &&
        is_retriable(result.status))
        self.rejected_[{pending->partition, pending->source}] = {++self.rejections_, result.status};
    self.reply(pending->ticket, pending->partition, result);
    self.free_pending_.push_back(pending);
}

void ShardBroker::reply(std::uint64_t ticket, cluster::TopicId id, const AppendResult& result) {
    ReadableOffsets offsets;
    if (const auto found = partitions_.find(id); found != partitions_.end())
        offsets = found->second.reported = found->second.partition->readable_offsets();
    append_replies_.send({ticket, id, offsets, result});
}

void ShardBroker::fetch(ShardFetch& request) {
    ClusterPartition& source = partition(request.partition);
    const auto done = [this, ticket = request.ticket](FetchedBatches batches) {
        fetch_replies_.send({ticket, std::move(batches)});
    };
    if (request.is_follower_read)
        source.fetch_as_follower(std::move(request.reader), request.from, request.max_bytes,
                                 {request.is_read_committed, request.since_ms}, done);
    else if (request.is_read_committed)
        source.fetch_committed(std::move(request.reader), request.from, request.max_bytes, done);
    else
        source.fetch_for(std::move(request.reader), request.from, request.max_bytes, done);
}

}  // namespace walrus::broker
