#include "walrus/cluster/member/segment_host.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/cluster/member/batch_limit.h"
#include "walrus/cluster/member/channels.h"
#include "walrus/cluster/segments/message_codec.h"

namespace walrus::member {
namespace {

constexpr std::uint64_t kMaintainTicks = 50;

const std::vector<cluster::Batch>* batches_of(const cluster::Message& message) {
    if (const auto* append = std::get_if<cluster::AppendRequest>(&message.body)) {
        return &append->batches;
    }
    const auto* read = std::get_if<cluster::ReadReply>(&message.body);
    return read != nullptr ? &read->batches : nullptr;
}

std::string_view limit_setting(const replica_store::ReplicaUsage& usage) {
    return usage.is_limited_by_wal ? "the cluster version to 3, or ring_size_bytes"
                                   : "max_segment_replicas";
}

}  // namespace

void send_frame(net::Transport& transport, SegmentFrame frame) {
    if (frame.is_control)
        return transport.send_control(frame.to, kSegmentsChannel, std::move(frame.rest));
    transport.send_shared(frame.to, kSegmentsChannel, frame.front, std::move(frame.rest));
}

SegmentHost::SegmentHost(SegmentHostOptions options,
                         std::unique_ptr<replica_store::ReplicaStore> store,
                         const cluster::ClusterState& state, Jobs& jobs)
    : options_(std::move(options)), state_(state), jobs_(jobs), store_(std::move(store)) {}

void SegmentHost::start(cluster::DiskId disk) {
    cluster::SegmentNodeOptions node = options_.node;
    node.disk = disk;
    node.leader.max_batch_bytes = max_batch_bytes(store_->options().ring_size_bytes);
    node_ = std::make_unique<cluster::SegmentNode>(node, state_, store_->take_restored(),
                                                   store_->take_retired());
    metadata_replaced();
}

void SegmentHost::tick(std::uint64_t wall_ms) {
    ++ticks_;
    if (state_.cluster_version() >= cluster::kClusterVersion3) store_->allow_version3();
    if (store_->out_of_space() || store_->deferred_bytes() > 0) store_->retry();
    if (ticks_ % kMaintainTicks == 0) watch_capacity();
    node_->tick(wall_ms);
    write_checkpoint();
}

void SegmentHost::watch_disk(bool wants_probes) {
    const std::uint32_t probe_ticks = probe_.tick(wants_probes && store_->is_first_part());
    disk_status_ = {.stalled_ticks = std::max(store_->tick_stall(), probe_ticks),
                    .is_full = out_of_space() || logged_capacity_ == Capacity::kExhausted};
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
               max_batch_bytes(store_->options().ring_size_bytes);
    };
    if (batches != nullptr && !std::ranges::all_of(*batches, fits)) {
        return Error{Errc::kTooLarge,
                     "received a batch that is too large for this broker's WAL; set "
                     "the same ring_size_bytes on all brokers"};
    }
    if (exceeds_capacity(*message)) return {};  // The sender repeats it, or uses other replicas.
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
        WALRUS_RETURN_IF_ERROR(report_durable());
        while (node_->has_output()) take_output(effects);
        write_held();
        store_->drive();
        sync_promises();
        WALRUS_RETURN_IF_ERROR(store_->status());
    } while (node_->has_output() || store_->has_done());
    if (ticks_ - maintained_tick_ >= kMaintainTicks) {
        maintained_tick_ = ticks_;
        WALRUS_RETURN_IF_ERROR(maintain());
    }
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
    for (const cluster::SegmentKey& key : output.retired) store_->retire(key);
    // The disk first: it works while the messages are made.
    for (cluster::DiskWrite& each : output.writes) write(std::move(each));
    send(output.messages);
    touched_.insert(touched_.end(), output.readable.begin(), output.readable.end());
    for (const cluster::DiskRead& read : output.reads) read_for_peer(read);
    std::ranges::move(output.proposals, std::back_inserter(effects.proposals));
    std::ranges::move(output.between_shards, std::back_inserter(effects.between_shards));
    answer(output.appends, effects);
    answer(output.reads_done, effects);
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

void SegmentHost::write(cluster::DiskWrite write) {
    held_bytes_ += replica_store::cost_bytes(write);
    held_.push_back(std::move(write));
    write_held();
}

void SegmentHost::write_held() {
    const std::uint64_t most = store_->options().ring_size_bytes / 4;
    while (!held_.empty() && written_bytes_ - store_->deferred_bytes() < most) {
        const std::uint64_t size = replica_store::cost_bytes(held_.front());
        trace_write(held_.front());
        store_->write(std::move(held_.front()));
        written_bytes_ += size;
        held_bytes_ -= size;
        held_.pop_front();
    }
}

Status SegmentHost::report_durable() {
    for (const replica_store::Done& done : store_->take_done()) {
        WALRUS_ASSERT(written_bytes_ >= done.cost_bytes);
        written_bytes_ -= done.cost_bytes;
        node_->persisted(done.key, done.ticket);
        const cluster::Replica* const copy = node_->replica(done.key);
        if (const auto end = traced(done.key, copy == nullptr ? 0 : copy->durable_length()))
            options_.trace->durable(done.key.topic, options_.node.id, *end);
        touched_.push_back(done.key);
    }
    return store_->status();
}

// --- the limit on replicas ---

Status SegmentHost::check_capacity(cluster::Durability durability) const {
    if (store_->has_capacity(durability, replica_store::ReplicaOrigin::kOwnRequest)) return {};
    const replica_store::ReplicaUsage usage = store_->usage();
    return Error{Errc::kNoSpace,
                 fmt::format("broker {} cannot start another segment: it stores {} segment "
                             "replicas, and the limit is {}; delete topics, shorten retention, or "
                             "raise {}",
                             options_.node.id, usage.replicas, usage.limit, limit_setting(usage))};
}

bool SegmentHost::exceeds_capacity(const cluster::Message& message) const {
    using replica_store::ReplicaOrigin;
    const bool is_repair = std::holds_alternative<cluster::CopyRequest>(message.body);
    const auto* append = std::get_if<cluster::AppendRequest>(&message.body);
    if (!is_repair && (append == nullptr || append->batches.empty())) return false;
    const cluster::SegmentKey& key = *key_of(message);
    if (store_->has_replica(key)) return false;
    const cluster::Segment* segment = state_.segment(key);
    const auto origin = is_repair ? ReplicaOrigin::kOwnRequest : ReplicaOrigin::kOtherLeader;
    return segment != nullptr && !store_->has_capacity(segment->durability, origin);
}

void SegmentHost::watch_capacity() {
    const replica_store::ReplicaUsage usage = store_->usage();
    Capacity now = Capacity::kAvailable;
    if (usage.replicas >= usage.limit / 5 * 4) now = Capacity::kLow;
    if (usage.replicas >= usage.limit || store_->deferred_bytes() > 0) now = Capacity::kExhausted;
    if (std::exchange(logged_capacity_, now) != now && store_->is_first_part()) {
        if (now == Capacity::kAvailable) {
            log(LogLevel::kInfo, fmt::format("this broker stores {} of at most {} segment replicas",
                                             usage.replicas, usage.limit));
        } else {
            log(now == Capacity::kLow ? LogLevel::kWarn : LogLevel::kError,
                fmt::format("this broker stores {} of at most {} segment replicas; at the limit it "
                            "rejects new partitions and writes that start a segment; delete "
                            "topics, shorten retention, or raise {}",
                            usage.replicas, usage.limit, limit_setting(usage)));
        }
    }
    if (now != Capacity::kExhausted || !usage.is_limited_by_wal || out_of_space()) return;
    // Each failover fences the empty open segments, which would use up the reserve.  A sealed
    // segment rejects appends by itself, so its fence is no longer needed.
    for (const cluster::SegmentKey& key : store_->empty_replicas()) {
        const cluster::Segment* segment = state_.segment(key);
        if (segment == nullptr || segment->state != cluster::SegmentState::kSealed) continue;
        if (segment->length > 0 || !held_.empty() || store_->waits_for_room()) continue;
        store_->write({.key = key, .ticket = 0, .operation = cluster::RemoveCopy{}});
    }
    // Nothing waits for these writes, so nothing else would flush them.  work() reports a failure.
    if (store_->options().threading == wal::Threading::kInline) static_cast<void>(store_->flush());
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

// --- promises ---

// Whoever waits for one was promised more than the class of its log does.
void SegmentHost::sync_promises() {
    if (store_->options().threading == wal::Threading::kInline) return;  // flush() does it.
    const auto sync = store_->next_sync();
    if (!sync) return;
    jobs_.run([sync = *sync] { return sync.run(); },
              [this, sync = *sync](const Status& synced) {
                  sync.end(synced);
                  // Without space it is tried again with the next tick.
                  if (synced || synced.error().code != Errc::kNoSpace) options_.wake();
              });
}

Status SegmentHost::flush() {
    const Status flushed = store_->flush();
    if (!flushed && flushed.error().code == Errc::kNoSpace) return {};
    return flushed;
}

Status SegmentHost::maintain() {
    if (store_->options().threading == wal::Threading::kInline) return store_->maintain();
    const replica_store::Garbage garbage = store_->take_garbage();
    if (garbage.empty()) return {};
    jobs_.run([store = store_.get(), garbage] { return store->drop(garbage); },
              [this](const replica_store::Dropped& result) { store_->dropped(result); });
    return {};
}

void SegmentHost::note_damage(const cluster::SegmentKey& key, const Error& error) {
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

void SegmentHost::write_checkpoint() {
    auto next = store_->next_checkpoint(replica_store::trusted_by(*node_));
    if (!next) return;
    const auto checkpoint = std::make_shared<const replica_store::Checkpoint>(*std::move(next));
    jobs_.run([store = store_.get(), checkpoint] { return store->write_checkpoint(*checkpoint); },
              [this, checkpoint](const Status& written) {
                  store_->checkpoint_written(*checkpoint, written);
              });
}

// --- callers ---

void SegmentHost::append(cluster::TopicId topic, cluster::Batch batch, AppendCallback done) {
    if (holds_too_much()) return done({0, topic, cluster::AppendOutcome::kBusy, {}});
    node_->append(appends_.add(std::move(done)), topic, std::move(batch));
}

std::optional<Offset> SegmentHost::append_now(cluster::TopicId topic, const cluster::Batch& batch) {
    const std::optional<cluster::DirectAppend> direct = node_->plan_direct(topic, batch);
    if (!direct || !store_->write_now(*direct, batch)) return {};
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
    std::ranges::sort(touched_);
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
