#include "walrus/cluster/member/shards/shard.h"

#include <algorithm>

namespace walrus::member {

Shard::Shard(const MemberOptions& options, net::Loop& loop, net::Mailbox& to_shard,
             net::Mailbox& to_main, const MainLoopServices& main)
    : options_(options),
      loop_(loop),
      to_main_(to_main),
      main_(main),
      callbacks_(to_shard),
      trace_(*options.clock),
      wake_(Wake::make(loop, [this] { work(); })),
      jobs_(loop, options.run_elsewhere) {
    to_main_.before_flush([this] { send_trace(); });
}

Shard::~Shard() {
    stop();
}

void Shard::open(SegmentHostOptions options, StoreParts parts, ReplicaPlacement& placement) {
    const cluster::LeaderId self{options.node.id, options.node.boot};
    options.node.is_main_shard = false;
    options.node.owns = [this](cluster::TopicId id) { return !foreign_.contains(id); };
    options.trace = &trace_;
    options.node.controller.start_wall_ms = loop_.wall_ms();
    segments_ = std::make_unique<SegmentHost>(
        std::move(options),
        StoreContext{options_, loop_, jobs_, state_, [this] { work(); }, waker()}, std::move(parts),
        placement);
    set_parts({&loop_, self, &state_, segments_.get(), wake_.get(), &trace_});
}

void Shard::start(ShardUpdate metadata) {
    load_metadata(std::move(metadata));
    segments_->start();
    is_running_ = true;
    (*wake_)();
}

void Shard::stop() {
    is_running_ = false;
    wake_->abandon();
    if (segments_ != nullptr) segments_->stop_driving();
    jobs_.stop();
}

Status Shard::close() {
    work();
    stop();
    return segments_->close();
}

// --- messages of the main loop ---

void Shard::tick(std::uint64_t wall_ms, cluster::RepairShares shares) {
    if (!is_running_) return;
    segments_->share_repair_rates(shares);
    segments_->set_conditions(facts_.conditions);
    segments_->watch_disk(facts_.wants_disk_probes);
    segments_->tick(wall_ms);
    work();
    if (segments_->take_space_loss() && watcher_ != nullptr) watcher_->space_is_gone();
}

void Shard::set_facts(ClusterFacts facts) {
    facts_ = std::move(facts);
    if (facts_.is_tracing)
        trace_.watch();
    else
        trace_.stop();
}

void Shard::load_metadata(ShardUpdate metadata) {
    state_ = {};
    state_.apply_update(std::move(metadata.state));
    foreign_ = {metadata.foreign.begin(), metadata.foreign.end()};
}

void Shard::replace_metadata(ShardUpdate metadata) {
    load_metadata(std::move(metadata));
    segments_->metadata_replaced();
    work();
    if (watcher_ != nullptr) watcher_->state_replaced();
}

void Shard::update_metadata(std::vector<ShardUpdate>& updates) {
    if (!is_running_) return;
    bool has_effects = false;
    for (ShardUpdate& update : updates) {
        if (update.facts != nullptr) {
            set_facts(*update.facts);
            continue;
        }
        if (update.is_snapshot) {
            replace_metadata(std::move(update));
            if (!is_running_) return;
            continue;
        }
        const cluster::TopicId id = update.changed.topic;
        const bool concerns_segments = id != 0 || update.state.nodes;
        foreign_.insert(update.foreign.begin(), update.foreign.end());
        state_.apply_update(std::move(update.state));
        if (!concerns_segments) continue;
        has_effects = true;
        segments_->metadata_changed({.topic = id, .segment = update.changed.segment});
        if (id != 0) changed_.insert(id);
        if (state_.topic(id) == nullptr) foreign_.erase(id);
    }
    if (has_effects) work();  // The next message must find the partitions up to date.
}

void Shard::receive(net::PeerId from, const Payload& frame) {
    if (!is_running_) return;
    if (const Status status = segments_->receive(from, frame); !status)
        to_main_.send(
            [&main = main_, from, error = status.error()] { main.on_bad_frame(from, error); });
    (*wake_)();
}

void Shard::step(cluster::Message message) {
    if (!is_running_) return;
    segments_->step(std::move(message));
    (*wake_)();
}

// --- effects ---

void Shard::work() {
    if (!is_running_) return;
    segments_->flush();
    if (const Status status = segments_->work(effects_); !status) {
        is_running_ = false;
        segments_->pause_driving();
        return to_main_.send([&main = main_, error = status.error()] { main.fail(error); });
    }
    send_to_main(effects_);
    for (const cluster::TopicId id : std::exchange(changed_, {}))
        if (watcher_ != nullptr) watcher_->topic_changed(id);
    for (const SegmentEffects::Appended& append : effects_.appended) append.done(append.result);
    for (const auto& answer : effects_.answers) answer();
    for (const cluster::SegmentKey& key : effects_.readable)
        if (watcher_ != nullptr) watcher_->readable(key);
    effects_.clear();
    if (segments_->wants_flush()) (*wake_)();
}

void Shard::send_to_main(SegmentEffects& effects) {
    for (cluster::CommandBody& body : effects.proposals)
        to_main_.send([&main = main_, body = std::move(body)] { main.propose_once(body); });
    for (cluster::Message& message : effects.between_shards)
        to_main_.send([&main = main_, message = std::move(message)] { main.step(message); });
}

void Shard::send_trace() {
    if (!trace_.is_on()) return;
    const auto noted = std::make_shared<Trace>(*options_.clock);
    noted->watch();
    noted->take_from(trace_);
    to_main_.enqueue([&main = main_, noted] { main.host->trace().take_from(*noted); });
}

// --- PartitionHost ---

cluster::NodeId Shard::controller() const {
    return facts_.controller;
}

std::vector<cluster::NodeId> Shard::voters() const {
    return facts_.voters;
}

bool Shard::is_unreachable(cluster::NodeId node) const {
    return std::ranges::count(facts_.unreachable, node) > 0;
}

bool Shard::is_lagging(cluster::NodeId leader, cluster::NodeId follower) const {
    return std::ranges::count(facts_.lagging, std::pair(leader, follower)) > 0;
}

bool Shard::is_newcomer(cluster::NodeId node) const {
    return std::ranges::count(facts_.newcomers, node) > 0;
}

void Shard::propose(cluster::CommandBody body, ProposeCallback done) {
    to_main_.send([&main = main_, body = std::move(body),
                   reply = callbacks_.wrap(std::move(done))] { main.host->propose(body, reply); });
}

void Shard::read_barrier(std::function<void(Status)> done) {
    to_main_.send([&main = main_, reply = callbacks_.wrap(std::move(done))] {
        main.host->read_barrier(reply);
    });
}

void Shard::call(cluster::NodeId to, std::string request, std::uint64_t timeout_ms,
                 CallCallback done) {
    to_main_.send([&main = main_, to, request = std::move(request), timeout_ms,
                   reply = callbacks_.wrap(std::move(done))]() mutable {
        main.host->call(to, std::move(request), timeout_ms, reply);
    });
}

void Shard::read(cluster::TopicId topic, Offset from, std::uint64_t max_bytes, ReadCallback done) {
    if (owns(topic)) return segments_->read(topic, from, max_bytes, std::move(done));
    to_main_.send(
        [&main = main_, topic, from, max_bytes, reply = callbacks_.wrap(std::move(done))] {
            main.host->read(topic, from, max_bytes, reply);
        });
}

}  // namespace walrus::member
