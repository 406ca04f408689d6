#include "walrus/cluster/member/shards/shard_set.h"

#include <fmt/format.h>

#include <future>

#include "walrus/base/log.h"
#include "walrus/cluster/member/settings.h"

namespace walrus::member {
namespace {

constexpr std::uint64_t kStalledTicks = 40;

// Returns 1 if the shard has used its share of a repair rate since the earlier report.
std::uint32_t is_repairing(const cluster::RepairTraffic& before,
                           const cluster::RepairTraffic& now) {
    return now.running > 0 || now.queued > 0 || now.bytes != before.bytes ? 1 : 0;
}

std::uint32_t further_shards(const ShardOptions& options) {
    return options.count > 1 ? options.count : 0;
}

}  // namespace

struct ShardSet::Handle {
    Handle(net::Loop& main, net::Loop& own)
        : loop(own),
          has_own_loop(&own != &main),
          to_shard(std::make_shared<net::Mailbox>(main, own)),
          to_main(std::make_shared<net::Mailbox>(own, main)) {}

    // Starts `work` on the shard's loop, after the messages that were sent so far.
    std::future<void> start(std::function<void()> work) {
        to_shard->flush(false);
        const auto task =
            std::make_shared<std::packaged_task<void()>>([this, work = std::move(work)] {
                to_shard->receive();
                work();
                to_main->flush();
            });
        std::future<void> done = task->get_future();
        if (has_own_loop)
            loop.dispatch([task] { (*task)(); });
        else
            (*task)();
        return done;
    }

    net::Loop& loop;
    const bool has_own_loop;
    const std::shared_ptr<net::Mailbox> to_shard;
    const std::shared_ptr<net::Mailbox> to_main;
    std::unique_ptr<Shard> shard;  // Only `loop` may use the shard.
    net::RemoteCallbacks callbacks{*to_main};
    net::BatchSender<ShardUpdate> updates{*to_shard,
                                          [this](auto& items) { shard->update_metadata(items); }};
    std::uint32_t number = 0;
    Status result;  // The shard's loop sets it while the main loop waits.

    StorageStatus status;
    cluster::RepairStats earlier_repair;
    std::uint64_t unanswered_ticks = 0;
};

ShardSet::ShardSet(Parts parts)
    : parts_(std::move(parts)), map_(parts_.options.id, further_shards(parts_.options.shards)) {
    services_.lock_notes = [this] {
        return LockedNotes{parts_.state, std::shared_lock(metadata_mutex_)};
    };
    services_.step = [this](cluster::Message message) {
        if (!is_connected_) return;
        segments_->step(std::move(message));
        parts_.wake();
    };
    services_.propose_once = [this](cluster::CommandBody body) {
        if (!is_connected_) return;
        parts_.propose_once(std::move(body));
        parts_.wake();
    };
    services_.on_bad_frame = parts_.on_bad_frame;
    services_.fail = parts_.fail;

    const ShardOptions& options = parts_.options.shards;
    std::vector<net::Loop*> loops = {&parts_.loop};
    std::vector<net::LoopPeers*> peers = {nullptr};
    for (std::uint32_t i = 0; i < further_shards(options); ++i) {
        const bool has_loops = !options.loops.empty();
        loops.push_back(has_loops ? options.loops[i % options.loops.size()] : &parts_.loop);
        peers.push_back(options.peers.empty() ? nullptr : options.peers[i % options.peers.size()]);
        shards_.push_back(std::make_unique<Handle>(parts_.loop, *loops.back()));
        shards_.back()->number = size();
    }
    router_.emplace(std::move(loops), std::move(peers), parts_.transport, map_,
                    [this](std::uint32_t number, net::PeerId from, const Payload& frame) {
                        if (number == 0) return parts_.receive(from, frame);
                        shards_[number - 1]->shard->receive(from, frame);
                    });
}

ShardSet::~ShardSet() {
    for (const auto& each : shards_) {
        each->to_shard->close_sender();
        each->to_main->close_receiver();
    }
    router_->close(0);
    // A loop can receive for several shards, so all stop receiving before any is destroyed.
    run_on_all([this](Handle& each) { router_->close(each.number); });
    run_on_all([](Handle& each) {
        each.to_shard->close_receiver();
        each.to_main->close_sender();
        each.shard.reset();
    });
}

void ShardSet::run_on_all(const std::function<void(Handle&)>& work) {
    std::vector<std::future<void>> running;
    running.reserve(shards_.size());
    for (const auto& each : shards_)
        running.push_back(each->start([&work, &handle = *each] { work(handle); }));
    for (std::future<void>& each : running) each.get();
}

// --- starting and stopping ---

SegmentHostOptions ShardSet::host_options(std::uint32_t number) {
    SegmentHostOptions options{
        .node = segment_options(parts_.options, shards_.size() + 1),
        .send = [this, number](SegmentFrame frame) { router_->send(number, std::move(frame)); }};
    options.node.boot = parts_.boot;
    if (number == 0 && !shards_.empty())
        options.node.owns = [this](cluster::TopicId id) { return shard_of(id) == 0; };
    return options;
}

std::vector<std::vector<cluster::TopicId>> ShardSet::assign_stored(const StoreParts& stores) {
    std::set<cluster::TopicId> stored;
    for (const auto& store : stores) {
        if (store == nullptr) continue;
        stored.merge(store->partitions());
        for (const cluster::TopicId id : store->immovable_partitions()) map_.pin(id, 0);
    }
    std::vector<std::vector<cluster::TopicId>> by_shard(size() + 1);
    for (const cluster::TopicId id : stored) {
        map_.add_stored(parts_.state, id);
        by_shard[shard_of(id)].push_back(id);
    }
    return by_shard;
}

void ShardSet::open(StoreParts& stores) {
    if (shards_.empty()) return;
    run_on_all([this](Handle& each) {
        each.shard = std::make_unique<Shard>(parts_.options, each.loop, *each.to_shard,
                                             *each.to_main, services_);
    });
    const std::vector<std::vector<cluster::TopicId>> by_shard = assign_stored(stores);
    for (const auto& [id, partition] : parts_.state.data().topics)
        map_.add(parts_.state, partition);
    std::vector<StoreParts> parts(size() + 1);
    for (const auto& each : shards_)
        for (const auto& store : stores)
            parts[each->number].push_back(
                store == nullptr ? nullptr
                                 : store->split_off(by_shard[each->number], each->shard->waker()));
    run_on_all([&](Handle& each) {
        each.shard->open(host_options(each.number), std::move(parts[each.number]),
                         parts_.placement);
    });
}

void ShardSet::serve(PartitionHost& host, SegmentHost& segments) {
    services_.host = &host;
    segments_ = &segments;
    if (shards_.empty()) return;
    host.trace().on_watch([this] { send_facts(); });
    std::vector<ShardUpdate> metadata = divide_metadata();
    run_on_all([&](Handle& each) {
        each.shard->start(std::move(metadata[each.number - 1]));
        each.status = status_of(each.shard->segments());
        router_->start(each.number);
    });
    send_facts();
}

void ShardSet::disconnect() {
    is_connected_ = false;
    router_->stop_sending();
}

Status ShardSet::close() {
    disconnect();
    for (const auto& each : shards_) each->to_main->close_receiver();
    run_on_all([](Handle& each) {
        each.to_shard->close_receiver();
        each.result = each.shard->close();
    });
    for (const auto& each : shards_) WALRUS_RETURN_IF_ERROR(each->result);
    return {};
}

ShardLink ShardSet::link(std::uint32_t number) {
    Handle& each = *shards_.at(number - 1);
    return {.loop = each.loop,
            .host = *each.shard,
            .to_shard = *each.to_shard,
            .to_main = *each.to_main,
            .set_watcher =
                [&each](std::unique_ptr<MemberWatcher> watcher) {
                    each.shard->set_watcher(std::move(watcher));
                },
            .run_and_wait =
                [&each](const std::function<void()>& work) {
                    each.start(work).get();
                    each.to_main->receive();
                }};
}

void ShardSet::expect_restart() {
    for (const auto& each : shards_)
        each->to_shard->send([&shard = *each->shard] { shard.segments().expect_restart(); });
}

// --- ticks ---

ClusterFacts ShardSet::facts() const {
    const PartitionHost& host = *services_.host;
    const cluster::ClusterHealth& health = segments_->node().health();
    ClusterFacts facts{.controller = host.controller(),
                       .voters = host.voters(),
                       .lagging = segments_->node().absent_followers().reports(),
                       .conditions = health.conditions(),
                       .wants_disk_probes = health.wants_disk_probes(),
                       .is_metadata_log_full = parts_.raft.out_of_space(),
                       .is_tracing = host.trace().is_on()};
    for (const auto& [id, node] : parts_.state.data().nodes) {
        if (host.is_unreachable(id)) facts.unreachable.push_back(id);
        if (host.is_newcomer(id)) facts.newcomers.push_back(id);
    }
    return facts;
}

void ShardSet::send_facts() {
    if (shards_.empty()) return;
    const auto now = std::make_shared<const ClusterFacts>(facts());
    for (const auto& each : shards_) each->updates.send({.facts = now});
}

void ShardSet::tick(std::uint64_t wall_ms) {
    if (shards_.empty()) return;
    cluster::RepairShares shares{0, 0};
    const auto count = [&](cluster::RepairStats& before, const cluster::RepairStats& now) {
        shares.receiving += is_repairing(before.received, now.received);
        shares.sending += is_repairing(before.sent, now.sent);
        before = now;
    };
    count(main_repair_, segments_->node().repair_stats());
    for (const auto& each : shards_) {
        each->to_main->receive();  // The reply to a tick does not wake this loop.
        count(each->earlier_repair, each->status.repair);
    }
    shares = {std::max(shares.receiving, 1U), std::max(shares.sending, 1U)};
    segments_->share_repair_rates(shares);
    const auto now = std::make_shared<const ClusterFacts>(facts());
    for (const auto& each : shards_) {
        const std::uint64_t missed = each->unanswered_ticks++;
        router_->set_stalled(each->number, missed >= kStalledTicks);
        if (missed == kStalledTicks)
            log(LogLevel::kWarn,
                fmt::format(
                    "shard {} has not responded for {} ms; check the CPU load and the disks",
                    each->number, missed * parts_.options.tick_ms));
        if (missed > 0) continue;
        each->updates.enqueue({.facts = now});
        each->to_shard->send([&handle = *each, wall_ms, shares, sent_ms = parts_.loop.now_ms()] {
            // After a stall, the old time would make producers expire early.
            handle.shard->tick(wall_ms + (handle.loop.now_ms() - sent_ms), shares);
            handle.to_main->enqueue([&handle, status = status_of(handle.shard->segments())] {
                handle.status = status;
                handle.unanswered_ticks = 0;
            });
            handle.to_main->flush(false);
        });
    }
}

void ShardSet::add_health(ShardHealth& sum) const {
    for (const auto& each : shards_) {
        const ShardHealth& health = each->status.health;
        sum.replica_rollovers += health.replica_rollovers;
        sum.disk.is_full = sum.disk.is_full || health.disk.is_full;
        // The current tick has only just been sent.
        const std::uint64_t missed = std::max<std::uint64_t>(each->unanswered_ticks, 1) - 1;
        const auto stalled = static_cast<std::uint32_t>(health.disk.stalled_ticks + missed);
        if (stalled <= sum.disk.stalled_ticks) continue;
        sum.disk.stalled_ticks = stalled;
        sum.slowest_directory = health.slowest_directory;
    }
}

void ShardSet::add_status(StorageStatus& sum) const {
    for (const auto& each : shards_) sum.add(each->status);
}

Status ShardSet::check_capacity(cluster::Durability durability) const {
    for (const auto& each : shards_)
        WALRUS_RETURN_IF_ERROR(each->status.capacity.at(static_cast<std::size_t>(durability)));
    return {};
}

// --- metadata ---

// Every shard gets the metadata of all compaction output.  After the number of shards has changed,
// a partition and its older output can be in different shards.
std::vector<ShardUpdate> ShardSet::divide_metadata() {
    sent_nodes_ = parts_.state.data().nodes;
    std::vector<ShardUpdate> all(
        shards_.size(), {.state = cluster::initial_update(parts_.state), .is_snapshot = true});
    for (const auto& [id, partition] : parts_.state.data().topics) {
        map_.add(parts_.state, partition);
        const std::uint32_t owner = shard_of(id);
        for (std::uint32_t number = 1; number <= size(); ++number) {
            if (number != owner && !partition.is_companion()) continue;
            all[number - 1].state.partitions.push_back(cluster::whole_partition(partition));
            if (number != owner) all[number - 1].foreign.push_back(id);
        }
    }
    return all;
}

void ShardSet::metadata_replaced() {
    if (shards_.empty()) return;
    map_.remove_deleted(parts_.state);
    std::vector<ShardUpdate> all = divide_metadata();
    for (const auto& each : shards_) each->updates.send(std::move(all[each->number - 1]));
}

void ShardSet::metadata_changed(const cluster::CommandBody& command,
                                const cluster::CommandResult& result) {
    if (shards_.empty()) return;
    const cluster::ClusterState& state = parts_.state;
    for (const cluster::PartitionUpdate& each : changed_partitions(state, command, result))
        send_partition(each, each.id == result.topic ? cluster::SegmentKey{each.id, result.segment}
                                                     : cluster::SegmentKey());
    ShardUpdate update{.state = cluster::empty_update(state)};
    update.state.notes = changed_notes(state, command);
    if (sent_nodes_ != state.data().nodes) update.state.nodes = sent_nodes_ = state.data().nodes;
    if (!update.state.nodes && update.state.notes.empty()) return;
    // A changed note wakes no shard.  It arrives before the next request or tick.
    for (const auto& each : shards_) each->updates.enqueue(update);
    if (update.state.nodes) send_facts();
}

void ShardSet::hand_over_metadata() {
    for (const auto& each : shards_) each->to_shard->flush(false);
}

void ShardSet::send_partition(const cluster::PartitionUpdate& partition,
                              cluster::SegmentKey changed) {
    if (partition.partition) map_.add(parts_.state, *partition.partition);
    const std::uint32_t owner = shard_of(partition.id);
    const bool is_for_all = !partition.partition || partition.partition->is_companion();
    for (const auto& each : shards_) {
        if (each->number != owner && !is_for_all) continue;
        ShardUpdate update{.state = cluster::empty_update(parts_.state), .changed = changed};
        update.state.partitions.push_back(partition);
        if (each->number != owner && partition.partition) update.foreign.push_back(partition.id);
        each->updates.enqueue(std::move(update));
        if (each->number == owner) each->to_shard->flush_soon();
    }
    if (parts_.state.was_deleted(partition.id)) map_.remove(partition.id);
}

// --- segments ---

void ShardSet::step(cluster::Message message) {
    const cluster::TopicId id = key_of(message)->topic;
    if (shard_of(id) == 0) return;  // The partition has been deleted in the meantime.
    Handle& owner = owner_of(id);
    owner.to_shard->send(
        [&shard = *owner.shard, message = std::move(message)] { shard.step(message); });
}

void ShardSet::read(cluster::TopicId id, Offset from, std::uint64_t max_bytes, ReadCallback done) {
    Handle& owner = owner_of(id);
    owner.to_shard->send([&shard = *owner.shard, id, from, max_bytes,
                          reply = owner.callbacks.wrap(std::move(done))] {
        shard.read(id, from, max_bytes, reply);
    });
}

void ShardSet::check_replicas_recorded(std::function<void(bool)> done) {
    struct Replies {
        std::size_t missing = 0;
        std::function<void(bool)> done;
        bool are_all_recorded = true;
    };
    const auto replies = std::make_shared<Replies>(Replies{shards_.size() + 1, std::move(done)});
    const std::function<void(bool)> add = [replies](bool is_recorded) {
        replies->are_all_recorded = replies->are_all_recorded && is_recorded;
        if (--replies->missing == 0) replies->done(replies->are_all_recorded);
    };
    hand_over_metadata();
    for (const auto& each : shards_)
        each->to_shard->send([&shard = *each->shard, reply = each->callbacks.wrap(add)] {
            reply(shard.segments().node().has_recorded_incomplete_replicas());
        });
    add(segments_->node().has_recorded_incomplete_replicas());
}

void ShardSet::scrub(const ScrubRequest& request, ScrubCallback done) {
    Handle& owner = owner_of(request.key.topic);
    owner.to_shard->send(
        [&shard = *owner.shard, request, reply = owner.callbacks.wrap(std::move(done))] {
            shard.segments().scrub(request, reply);
        });
}

}  // namespace walrus::member
