#include "walrus/cluster/member/disks/store_host.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/cluster/metadata/coordinator_logs.h"

namespace walrus::member {
namespace {

constexpr std::uint64_t kMaintainTicks = 50;
constexpr std::uint64_t kFullDiskMaintainTicks = 5;

std::string_view limit_setting(const replica_store::ReplicaUsage& usage) {
    return usage.is_limited_by_wal ? "the cluster version to 3, or ring_size_bytes"
                                   : "max_segment_replicas";
}

}  // namespace

StoreHost::StoreHost(const StoreContext& context,
                     std::unique_ptr<replica_store::ReplicaStore> store)
    : context_(context),
      store_(std::move(store)),
      driver_(context.loop, *store_, context.work),
      probe_(*store_->options().env, store_->options().directory, context.jobs) {}

// --- writing ---

void StoreHost::write(cluster::DiskWrite write) {
    const std::uint64_t size = replica_store::cost_bytes(write);
    if (held_.empty() && store_accepts_writes()) return write_to_store(std::move(write), size);
    held_bytes_ += size;
    held_.push_back(std::move(write));
    write_held();
}

bool StoreHost::store_accepts_writes() const {
    return written_bytes_ - store_->deferred_bytes() < store_->options().ring_size_bytes / 4;
}

void StoreHost::write_to_store(cluster::DiskWrite&& write, std::uint64_t size) {
    context_.on_submit(write);
    if (store_->budget().is_full() &&
        std::holds_alternative<cluster::StoreBatches>(write.operation)) {
        const cluster::Topic* const partition = context_.state.topic(write.key.topic);
        if (partition == nullptr || !cluster::is_coordinator_log(*partition))
            store_->wals().count_lasting_records(size);
    }
    store_->write(std::move(write));
    written_bytes_ += size;
    count_written(size);
}

void StoreHost::write_held() {
    while (!held_.empty() && store_accepts_writes()) {
        const std::uint64_t size = replica_store::cost_bytes(held_.front());
        write_to_store(std::move(held_.front()), size);
        held_bytes_ -= size;
        held_.pop_front();
    }
}

void StoreHost::submit() {
    write_held();
    store_->drive();
    sync_promises();
    driver_.after_work();
}

const std::vector<replica_store::Done>& StoreHost::take_done() {
    const std::vector<replica_store::Done>& all = store_->take_done();
    for (const replica_store::Done& done : all) {
        WALRUS_ASSERT(written_bytes_ >= done.cost_bytes);
        written_bytes_ -= done.cost_bytes;
    }
    return all;
}

// A promise has to be synced even if the durability class of its WAL requires less.
void StoreHost::sync_promises() {
    if (is_inline()) return;  // flush() does it.
    const auto sync = store_->next_sync();
    if (!sync) return;
    context_.jobs.run([sync = *sync] { return sync.run(); },
                      [this, sync = *sync](const Status& synced) {
                          sync.end(synced);
                          // Without space it is tried again with the next tick.
                          if (synced || synced.error().code != Errc::kNoSpace) context_.wake();
                      });
}

void StoreHost::flush() {
    is_delayed_ = is_unsynced() && !context_.options.may_flush(store_->options().directory);
    // status() reports a failure, and a full disk is tried again with the next tick.
    if (is_unsynced() && !is_delayed_) static_cast<void>(store_->flush());
}

// --- time ---

void StoreHost::tick(const cluster::SegmentNode& node) {
    if (context_.state.is_served()) store_->allow_version3();
    if (store_->out_of_space() || store_->deferred_bytes() > 0) store_->retry();
    if (++ticks_ % kMaintainTicks == 0) {
        watch_capacity();
        maintain();
    } else if (ticks_ % kFullDiskMaintainTicks == 0) {
        if (store_->out_of_space()) submit_urgent_writes();
        if (store_->out_of_space() || store_->budget().is_full()) maintain();
    }
    write_checkpoint(node);
}

cluster::DiskStatus StoreHost::watch(bool wants_probes) {
    const std::uint32_t probe_ticks = probe_.tick(wants_probes && store_->is_first_part());
    return {.stalled_ticks = std::max(store_->tick_stall(), probe_ticks),
            .is_full = store_->out_of_space() || store_->budget().is_full() ||
                       logged_capacity_ == Capacity::kExhausted};
}

void StoreHost::maintain() {
    if (is_inline()) {
        if (maintenance_) maintenance_ = store_->maintain();
        return;
    }
    const replica_store::Garbage garbage = store_->take_garbage();
    if (garbage.empty()) return;
    context_.jobs.run([store = store_.get(), garbage] { return store->drop(garbage); },
                      [this](const replica_store::Dropped& result) { store_->dropped(result); });
}

void StoreHost::write_checkpoint(const cluster::SegmentNode& node) {
    auto next = store_->next_checkpoint(replica_store::trusted_by(node));
    if (!next) return;
    const auto checkpoint = std::make_shared<const replica_store::Checkpoint>(*std::move(next));
    context_.jobs.run(
        [store = store_.get(), checkpoint] { return store->write_checkpoint(*checkpoint); },
        [this, checkpoint](const Status& written) {
            store_->checkpoint_written(*checkpoint, written);
        });
}

// --- disk space ---

Status StoreHost::check_disk_budget() const {
    if (!store_->budget().is_full()) return {};
    const replica_store::DiskBalance balance = store_->budget().balance();
    return Error{Errc::kNoSpace,
                 fmt::format("broker {} has a full disk, with {} MiB available and a reserve of {} "
                             "MiB; delete topics, lower their retention, or enlarge the disk",
                             context_.options.id, balance.available_bytes >> 20,
                             balance.reserve_bytes >> 20)};
}

std::uint64_t StoreHost::admissible_bytes() const {
    const std::uint64_t share = store_->budget().backlog_bytes() / store_->part_count();
    return share - std::min(share, held_bytes_ + written_bytes_ - store_->deferred_bytes());
}

void StoreHost::advance_budget() {
    unbudgeted_bytes_ = 0;
    store_->wals().budget().advance(store_->wals().position());
}

void StoreHost::submit_urgent_writes() {
    std::vector<cluster::DiskWrite> writes;
    std::set<cluster::SegmentKey> removed;
    for (; !held_.empty(); held_.pop_front()) {
        if (std::holds_alternative<cluster::RemoveCopy>(held_.front().operation))
            removed.insert(held_.front().key);
        writes.push_back(std::move(held_.front()));
    }
    std::set<cluster::SegmentKey> blocked;
    for (cluster::DiskWrite& each : writes) {
        if (std::holds_alternative<cluster::StoreBatches>(each.operation) &&
            !removed.contains(each.key))
            blocked.insert(each.key);
        if (blocked.contains(each.key)) {
            held_.push_back(std::move(each));
            continue;
        }
        const std::uint64_t size = replica_store::cost_bytes(each);
        held_bytes_ -= size;
        write_to_store(std::move(each), size);
    }
    store_->submit_urgent_writes();
}

// --- the limit on replicas ---

Status StoreHost::check_capacity(cluster::Durability durability) const {
    if (store_->has_capacity(durability, replica_store::ReplicaOrigin::kOwnRequest)) return {};
    const replica_store::ReplicaUsage usage = store_->usage();
    return Error{
        Errc::kNoSpace,
        fmt::format("broker {} cannot start another segment: it stores {} segment "
                    "replicas, and the limit is {}; delete topics, shorten retention, or "
                    "raise {}",
                    context_.options.id, usage.replicas, usage.limit, limit_setting(usage))};
}

void StoreHost::watch_capacity() {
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
    if (now != Capacity::kExhausted || !usage.is_limited_by_wal || store_->out_of_space()) return;
    // Each failover fences the empty open segments, which would use up the reserve.  A sealed
    // segment rejects appends by itself, so its fence is no longer needed.
    for (const cluster::SegmentKey& key : store_->empty_replicas()) {
        const cluster::Segment* segment = context_.state.segment(key);
        if (segment == nullptr || segment->state != cluster::SegmentState::kSealed) continue;
        if (segment->length > 0 || !held_.empty() || store_->waits_for_room()) continue;
        store_->write({.key = key, .ticket = 0, .operation = cluster::RemoveCopy{}});
    }
    // Nothing waits for these writes, so nothing else would flush them.  status() reports a
    // failure.
    if (is_inline()) static_cast<void>(store_->flush());
}

}  // namespace walrus::member
