#include "walrus/cluster/member/segment_host.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/cluster/member/batch_limit.h"
#include "walrus/cluster/member/channels.h"
#include "walrus/cluster/metadata/coordinator_logs.h"
#include "walrus/cluster/segments/message_codec.h"
#include "walrus/cluster/store/reserve_shares.h"
#include "walrus/wal/read_cache.h"

namespace walrus::member {
namespace {

const std::vector<cluster::Batch>* batches_of(const cluster::Message& message) {
    if (const auto* append = std::get_if<cluster::AppendRequest>(&message.body)) {
        return &append->batches;
    }
    const auto* read = std::get_if<cluster::ReadReply>(&message.body);
    return read != nullptr ? &read->batches : nullptr;
}

StoreContext with_submit_hook(StoreContext context,
                              std::function<void(const cluster::DiskWrite&)> on_submit) {
    context.on_submit = std::move(on_submit);
    return context;
}

}  // namespace

void send_frame(net::FrameSender& transport, SegmentFrame frame) {
    if (frame.is_control)
        return transport.send_control(frame.to, kSegmentsChannel, std::move(frame.rest));
    transport.send_shared(frame.to, kSegmentsChannel, frame.front, std::move(frame.rest));
}

SegmentHost::SegmentHost(SegmentHostOptions options, StoreContext context, StoreParts parts,
                         ReplicaPlacement& placement)
    : options_(std::move(options)),
      member_(context.options),
      state_(context.state),
      jobs_(context.jobs),
      wake_(context.wake),
      placement_(placement),
      stores_(with_submit_hook(std::move(context),
                               [this](const cluster::DiskWrite& write) { trace_write(write); }),
              std::move(parts), placement) {}

void SegmentHost::start() {
    cluster::SegmentNodeOptions node = options_.node;
    node.disk = disk();
    node.leader.max_batch_bytes = max_batch_bytes(member_.ring_size_bytes);
    if (placement_.has_several_stores())
        node.is_lost = [this](const cluster::SegmentKey& key) { return stores_.is_lost(key); };
    node.full_disk_copy_bytes = member_.log_file_bytes / 4 / std::max(member_.shards.count, 1U);
    node.copy_headroom = [this](const cluster::SegmentKey& key) {
        return store_of(key).budget().balance().copy_headroom_bytes;
    };
    node.lost_power = std::ranges::any_of(
        stores_.online(), [](StoreHost* host) { return host->store().wals().lost_power(); });
    ShardStores::Restored restored = stores_.restore();
    node_ = std::make_unique<cluster::SegmentNode>(node, state_, std::move(restored.active),
                                                   restored.retired);
    const std::uint64_t rate = member_.repair.rate_bytes_per_second;
    const std::uint64_t shards = std::max(member_.shards.count, 1U);
    mover_.emplace(ReplicaMover::Parts{
        .options = member_,
        .state = state_,
        .node = *node_,
        .stores = stores_,
        .placement = placement_,
        .jobs = jobs_,
        .wake = wake_,
        .on_read_error = [this](const cluster::SegmentKey& key,
                                const Error& error) { note_damage(store_of(key), key, error); },
        .bytes_per_tick = rate == 0 ? 0 : rate / shards * member_.tick_ms / 1000 + 1});
    metadata_replaced();
    // A job that ran in place would wait for the WAL that its own thread has to write.
    if (!member_.run_elsewhere) return;
    for (StoreHost* const host : stores_.online()) host->driver().start();
}

void SegmentHost::pause_driving() {
    for (StoreHost* const host : stores_.online()) host->driver().pause();
}

void SegmentHost::stop_driving() {
    for (StoreHost* const host : stores_.online()) host->driver().stop();
}

Status SegmentHost::close() {
    Status first;
    for (StoreHost* const host : stores_.online()) {
        const Status closed = host->store().close(replica_store::trusted_by(*node_));
        if (first) first = closed;
    }
    return first;
}

void SegmentHost::tick(std::uint64_t wall_ms) {
    ++ticks_;
    has_wanted_cache_ = false;
    node_->tick(wall_ms);
    const auto vanished = node_->take_vanished_replicas();
    for (StoreHost* const host : stores_.online()) {
        host->tick(*node_);
        // After a failure, the next start merely assumes another power failure.
        if (vanished) std::ignore = host->store().record_vanished(*vanished);
    }
    if (placement_.has_several_stores()) mover_->tick();
}

void SegmentHost::watch_disk(bool wants_probes) {
    constexpr std::uint64_t kExtraDiskProbeTicks = 200;
    disk_status_ = {};
    for (StoreHost* const host : stores_.online()) {
        const bool is_due = host != &stores_.at(0) && (ticks_ + 1) % kExtraDiskProbeTicks == 0;
        const cluster::DiskStatus status = host->watch(wants_probes || is_due);
        if (status.stalled_ticks > disk_status_.stalled_ticks) slowest_ = host;
        disk_status_ = {std::max(disk_status_.stalled_ticks, status.stalled_ticks),
                        disk_status_.is_full || status.is_full};
    }
}

Status SegmentHost::receive(net::PeerId from, const Payload& frame) {
    Result<cluster::Message> message = cluster::decode_message(frame);
    if (!message) return message.error();
    if (message->from != from) {
        return Error{Errc::kCorruption, "segments: a message falsely names its sender as broker " +
                                            std::to_string(message->from)};
    }
    const std::vector<cluster::Batch>* batches = batches_of(*message);
    const auto fits = [&](const cluster::Batch& batch) {
        return batch.data.size() + batch.preamble.size() <=
               max_batch_bytes(member_.ring_size_bytes);
    };
    if (batches != nullptr && !std::ranges::all_of(*batches, fits)) {
        return Error{Errc::kTooLarge,
                     "received a batch that is too large for this broker's WAL; set "
                     "the same ring_size_bytes on all brokers"};
    }
    // The sender repeats a dropped message, or uses other replicas.
    if (exceeds_capacity(*message) || exceeds_disk_budget(*message)) return {};
    trace_copy(*message);
    step(*std::move(message));
    return {};
}

void SegmentHost::step(cluster::Message message) {
    if (const cluster::SegmentKey* key = key_of(message)) touched_.push_back(*key);
    node_->step(std::move(message));
}

Status SegmentHost::work(SegmentEffects& effects) {
    do {
        stores_.take_done(
            [this](const replica_store::Done& done) { report_durable(done); },
            [this](const replica_store::Done& done) { mover_->on_durable(done.ticket); });
        while (node_->has_output()) take_output(effects);
        stores_.submit();
        WALRUS_RETURN_IF_ERROR(check_stores());
    } while (node_->has_output() || stores_.has_done());
    give_up_confirms(effects);
    note_readable(effects);
    return {};
}

void SegmentHost::give_up_confirms(SegmentEffects& effects) {
    while (!confirms_.empty() &&
           ticks_ - confirms_.begin()->second.tick >= options_.confirm_ticks) {
        const auto late = confirms_.extract(confirms_.begin());
        effects.answers.push_back(
            [done = late.mapped().done,
             read = cluster::ReadDone{.request = late.key(), .topic = late.mapped().topic}] {
                done(read);
            });
    }
}

void SegmentHost::take_output(SegmentEffects& effects) {
    auto owned = spare_output_ ? std::move(spare_output_) : std::make_unique<cluster::Output>();
    cluster::Output& output = *owned;
    node_->take_output(output);
    // A write of the same output may revive a retired replica, or remove it.
    for (const cluster::SegmentKey& key : output.retired) store_of(key).retire(key);
    // The disk first: it works while the messages are made.
    for (cluster::DiskWrite& each : output.writes) {
        mover_->before_write(each.key);
        want_read_cache(each.key.topic);
        stores_.write(std::move(each));
    }
    if (!output.messages.empty()) send(output.messages);
    touched_.insert(touched_.end(), output.readable.begin(), output.readable.end());
    for (const cluster::DiskRead& read : output.reads) {
        want_read_cache(read.key.topic);
        read_for_peer(read);
    }
    std::ranges::move(output.proposals, std::back_inserter(effects.proposals));
    std::ranges::move(output.between_shards, std::back_inserter(effects.between_shards));
    if (!output.appends.empty()) answer(output.appends, effects);
    if (!output.reads_done.empty()) answer(output.reads_done, effects);
    for (const cluster::SegmentKey& key : output.retired) readable_.erase(key);
    output.clear();
    spare_output_ = std::move(owned);
}

void SegmentHost::send(const std::vector<cluster::Message>& messages) {
    for (const cluster::Message& message : messages) {
        SegmentFrame frame{.to = message.to, .is_control = cluster::is_control(message)};
        frame.rest = cluster::encode(message, frame.front);
        options_.send(std::move(frame));
    }
}

// --- disk ---

void SegmentHost::want_read_cache(cluster::TopicId id) {
    constexpr std::uint64_t kCacheFillNs = 10'000'000'000;
    if (has_wanted_cache_ || member_.read_cache == nullptr) return;
    const cluster::Topic* const partition = state_.topic(id);
    has_wanted_cache_ = partition != nullptr && !cluster::is_coordinator_log(*partition);
    if (has_wanted_cache_) member_.read_cache->fill_for(kCacheFillNs);
}

void SegmentHost::report_durable(const replica_store::Done& done) {
    node_->persisted(done.key, done.ticket);
    const cluster::Replica* const copy = node_->replica(done.key);
    if (const auto end = traced(done.key, copy == nullptr ? 0 : copy->durable_length()))
        options_.trace->durable(done.key.topic, options_.node.id, *end);
    touched_.push_back(done.key);
}

Status SegmentHost::check_stores() {
    const Result<bool> has_lost_store = stores_.drop_failed_stores();
    if (!has_lost_store) return has_lost_store.error();
    if (*has_lost_store) {
        mover_->cancel();
        node_->replicas_lost();
    }
    full_stores_ = 0;
    has_full_disk_ = false;
    admissible_bytes_ = UINT64_MAX;
    for (const StoreHost* const host : stores_.online()) {
        if (host->store().out_of_space()) ++full_stores_;
        if (host->store().budget().is_full())
            has_full_disk_ = true;
        else
            admissible_bytes_ = std::min(admissible_bytes_, host->admissible_bytes());
    }
    return {};
}

void SegmentHost::flush() {
    for (StoreHost* const host : stores_.online()) host->flush();
}

bool SegmentHost::wants_flush() const {
    return std::ranges::any_of(stores_.online(), &StoreHost::wants_flush);
}

// --- disk space ---

Status SegmentHost::check_disk_budget(const cluster::Topic& partition) const {
    if (cluster::is_coordinator_log(partition)) {
        const StoreHost& host = last_host(partition);
        return host.store().wals().accepts_coordinator_batches() ? Status()
                                                                 : host.check_disk_budget();
    }
    if (has_full_disk_) {
        const StoreHost& host = last_host(partition);
        if (!partition.is_companion() || !host.store().wals().balance().accepts_compaction)
            WALRUS_RETURN_IF_ERROR(host.check_disk_budget());
    }
    if (!node_->disks().is_any_full()) return {};
    const cluster::NodeId follower = node_->disks().blocking_follower(state_.data(), partition);
    if (follower == cluster::kNobody) return {};
    return Error{Errc::kNoSpace,
                 fmt::format("too few replicas can store the records, because broker {} has a full "
                             "disk; delete topics, lower their retention, or enlarge the disk",
                             follower)};
}

// A follower has to store what the leader has accepted, even if its disk is full by then.
std::optional<std::uint64_t> SegmentHost::low_follower_window(cluster::TopicId id) const {
    const cluster::DiskReports& disks = node_->disks();
    const cluster::Topic* const partition = disks.is_any_low() ? state_.topic(id) : nullptr;
    // A coordinator log has one batch in flight, and must not wait for blocked partitions.
    if (partition == nullptr || cluster::is_coordinator_log(*partition)) return std::nullopt;
    for (const cluster::ReplicaId& replica : partition->last().replicas) {
        if (replica.node == member_.id || !disks.has_low_disk(replica.node)) continue;
        const std::uint64_t bytes =
            std::max(member_.log_file_bytes / 4, disks.find(replica.node)->stored_bytes / 10'000);
        return bytes / std::max(member_.shards.count, 1U);
    }
    return std::nullopt;
}

bool SegmentHost::exceeds_disk_budget(const cluster::Message& message) const {
    const auto* const request = std::get_if<cluster::AppendRequest>(&message.body);
    if (!has_full_disk_ || request == nullptr) return false;
    const auto is_marker = [](const cluster::Batch& batch) { return batch.producer.is_marker(); };
    if (std::ranges::all_of(request->batches, is_marker)) return false;
    replica_store::StoreWals& wals = store_of(request->key).wals();
    const cluster::Topic* const partition = state_.topic(request->key.topic);
    if (partition != nullptr && cluster::is_coordinator_log(*partition))
        return !wals.accepts_coordinator_batches(request->recovery);
    const replica_store::DiskBalance balance = wals.balance();
    if (balance.accepts_replication) return false;
    if (request->recovery)
        return !balance.accepts_failover_copies ||
               stores_.host_of(request->key).admissible_bytes() == 0;
    // The last file is kept for the WAL rewrite in any case.
    if (!balance.accepts_failover_copies &&
        balance.available_bytes < replica_store::reserve_floor_bytes(member_.log_file_bytes))
        return true;
    // If the ack quorum needs this replica, the leader rejects producers too.  The records that it
    // has already accepted must be committed, or no marker and no rollover could follow them.
    std::uint64_t end = request->first;
    for (const cluster::Batch& batch : request->batches) end += batch.records;
    if (partition != nullptr && partition->is_companion() && balance.accepts_compaction)
        return false;
    return partition == nullptr || end <= request->high_watermark ||
           node_->disks().blocking_follower(state_.data(), *partition) == cluster::kNobody;
}

// --- the limit on replicas ---

Status SegmentHost::check_capacity(cluster::Durability durability) const {
    for (const StoreHost* const host : stores_.online())
        WALRUS_RETURN_IF_ERROR(host->check_capacity(durability));
    return {};
}

Status SegmentHost::check_capacity(const cluster::Topic& partition) const {
    const cluster::Segment& last = partition.last();
    if (check_capacity(last.durability)) return {};
    const StoreHost& host = last_host(partition);
    if (host.store().has_replica({partition.id, last.number})) return {};
    return host.check_capacity(last.durability);
}

bool SegmentHost::exceeds_capacity(const cluster::Message& message) const {
    using replica_store::ReplicaOrigin;
    const bool is_repair = std::holds_alternative<cluster::CopyRequest>(message.body);
    const auto* append = std::get_if<cluster::AppendRequest>(&message.body);
    if (!is_repair && (append == nullptr || append->batches.empty())) return false;
    const cluster::SegmentKey& key = *key_of(message);
    const replica_store::ReplicaStore& store = store_of(key);
    if (store.has_replica(key)) return false;
    const cluster::Segment* segment = state_.segment(key);
    const auto origin = is_repair ? ReplicaOrigin::kOwnRequest : ReplicaOrigin::kOtherLeader;
    return segment != nullptr && !store.has_capacity(segment->durability, origin);
}

// --- for who looks ---

std::optional<Offset> SegmentHost::traced(const cluster::SegmentKey& key,
                                          std::uint64_t length) const {
    if (options_.trace == nullptr || !options_.trace->is_on()) return {};
    const cluster::Segment* const segment = state_.segment(key);
    if (segment == nullptr) return {};
    return segment->base + length;
}

void SegmentHost::trace_write(const cluster::DiskWrite& write) const {
    const auto* const stored = std::get_if<cluster::StoreBatches>(&write.operation);
    if (stored == nullptr || stored->ends.empty()) return;
    if (const auto end = traced(write.key, stored->ends.back().length))
        options_.trace->staged(write.key.topic, *end);
}

void SegmentHost::trace_copy(const cluster::Message& message) const {
    const auto* const reply = std::get_if<cluster::AppendReply>(&message.body);
    if (reply == nullptr || reply->status != cluster::AppendStatus::kOk) return;
    if (const auto end = traced(reply->key, reply->durable_length))
        options_.trace->durable(reply->key.topic, message.from, *end);
}

// --- corruption ---

void SegmentHost::note_damage(const replica_store::ReplicaStore& store,
                              const cluster::SegmentKey& key, const Error& error) {
    if (&store != &store_of(key)) return;  // The replica has moved, or its store has failed.
    const cluster::Replica* copy = node_->replica(key);
    if (!replica_store::is_damage(error) || !node_->stored_end(key)) return;
    if (copy != nullptr && copy->damaged()) return;
    const cluster::Topic* const partition = state_.topic(key.topic);
    log(LogLevel::kError,
        "this broker's replica of segment " + std::to_string(key.segment) + " of partition id " +
            std::to_string(key.topic) + (partition != nullptr ? " (" + partition->name + ")" : "") +
            " is corrupt: " + error.to_string() +
            "; it will be rebuilt once another replica is verified to be complete");
    node_->found_damaged(key);
}

// --- callers ---

void SegmentHost::append(cluster::TopicId topic, cluster::Batch batch, AppendCallback done) {
    // The caller must learn of rejections in order.  If it learned of this one first, it could
    // submit this batch again before it knows that an earlier batch is waiting too.
    if (node_->rejects_appends(topic))
        return node_->append(appends_.add(std::move(done)), topic, std::move(batch));
    // While the other replicas acknowledge, the writes that wait for space must not fill the
    // memory.
    const cluster::Topic* const partition =
        full_stores_ > 0 || has_full_disk_ ? state_.topic(topic) : nullptr;
    if (admissible_bytes_ == 0 || (partition != nullptr && last_host(*partition).holds_too_much()))
        return done({0, topic, cluster::AppendOutcome::kBusy, {}});
    // The rewrite may be about to free a file, so the caller should try again.
    if (partition != nullptr && cluster::is_coordinator_log(*partition) &&
        !check_disk_budget(*partition))
        return done({0, topic, cluster::AppendOutcome::kBusy, {}});
    if (const std::optional<std::uint64_t> window = low_follower_window(topic)) {
        if (low_follower_bytes_ > *window)
            return done({0, topic, cluster::AppendOutcome::kBusy, {}});
        low_follower_bytes_ += batch.data.size();
        done = [this, size = batch.data.size(),
                inner = std::move(done)](const cluster::AppendDone& result) {
            low_follower_bytes_ -= size;
            inner(result);
        };
    }
    admissible_bytes_ -= std::min<std::uint64_t>(admissible_bytes_, batch.data.size());
    node_->append(appends_.add(std::move(done)), topic, std::move(batch));
}

std::optional<Offset> SegmentHost::append_now(cluster::TopicId topic, const cluster::Batch& batch) {
    const std::optional<cluster::DirectAppend> direct = node_->plan_direct(topic, batch);
    if (!direct) return {};
    StoreHost& host = stores_.host_of(direct->key);
    if (host.store().budget().is_full() || !host.store().write_now(*direct, batch)) return {};
    host.count_written(batch.data.size());
    want_read_cache(topic);
    node_->appended(*direct, batch);
    if (options_.trace != nullptr && options_.trace->is_on()) {
        options_.trace->staged(topic, direct->offset + batch.records);
        options_.trace->durable(topic, options_.node.id, direct->offset + batch.records);
    }
    return direct->offset;
}

void SegmentHost::confirm_read(cluster::TopicId topic, ConfirmCallback done) {
    confirms_.emplace(++last_confirm_, Confirm{topic, ticks_, std::move(done)});
    node_->confirm_read(last_confirm_, topic);
}

void SegmentHost::answer(const std::vector<cluster::AppendDone>& dones, SegmentEffects& effects) {
    for (const cluster::AppendDone& done : dones) {
        auto callback = appends_.take(done.request);
        if (callback) effects.appended.push_back({*std::move(callback), done});
    }
}

void SegmentHost::answer(const std::vector<cluster::ReadDone>& dones, SegmentEffects& effects) {
    for (const cluster::ReadDone& done : dones) {
        auto found = confirms_.extract(done.request);
        if (found.empty()) continue;
        effects.answers.push_back(
            [callback = std::move(found.mapped().done), done] { callback(done); });
    }
}

void SegmentHost::note_readable(SegmentEffects& effects) {
    if (touched_.empty()) return;
    if (touched_.size() > 1) std::ranges::sort(touched_);
    touched_.erase(std::unique(touched_.begin(), touched_.end()), touched_.end());
    for (const cluster::SegmentKey& key : touched_) {
        const std::uint64_t length = readable_length(key);
        // A retired replica does not grow.
        if (length == 0 || node_->replica(key) == nullptr) {
            if (length > 0) effects.readable.push_back(key);
            readable_.erase(key);
            continue;
        }
        std::uint64_t& known = readable_[key];
        if (length > known) effects.readable.push_back(key);
        known = length;
    }
    touched_.clear();
}

}  // namespace walrus::member
