#include "walrus/cluster/segments/repair/receiver.h"

#include <algorithm>
#include <iterator>

#include "walrus/cluster/metadata/placement.h"
#include "walrus/cluster/metadata/reassignment.h"

namespace walrus::cluster {
namespace {

// Running copies are checked for timeouts at this interval.  They advance without it.
constexpr std::uint32_t kCopyCheckTicks = 5;
// After this many timeouts in a row, another source is tried.
constexpr std::uint32_t kMaxSourceTimeouts = 4;
// Bounds one step if many queued copies turn out to be unnecessary.
constexpr std::size_t kMaxStartsPerStep = 512;

bool names_replica(const Segment& segment, const ReplicaId& replica) {
    const ReplicaId* named = segment.replica(replica.node);
    return named != nullptr && *named == replica;
}

}  // namespace

RepairReceiver::RepairReceiver(const RepairOptions& options, const ClusterState& state, Host host)
    : options_(options),
      state_(state),
      host_(std::move(host)),
      throttle_(options, state, host_.self.node, ThrottleSide::kFollower) {}

// --- the queue ---

void RepairReceiver::request(const SegmentKey& key, Output& out) {
    const Segment* segment = state_.segment(key);
    if (segment == nullptr || segment->state != SegmentState::kSealed || contains(key)) return;
    enqueue(key, *segment, {});
    start_queued(out);
}

void RepairReceiver::enqueue(const SegmentKey& key, const Segment& segment,
                             std::vector<NodeId> failed_sources) {
    const auto live = static_cast<std::size_t>(
        std::ranges::count_if(segment.replicas, [&](const ReplicaId& replica) {
            return replica != host_.self && is_live_copy(state_.data(), replica);
        }));
    const std::size_t lane = has_throttled_replicas(state_, *state_.topic(key.topic)) ? 1 : 0;
    auto& queue = lanes_[lane].queue;
    queue.emplace(live, key);
    const std::vector<NodeId> target = reassignment_of(state_.topic(key.topic)->config).target;
    const bool is_for_reassignment =
        std::ranges::count(target, host_.self.node) > 0 && !names_replica(segment, host_.self);
    queued_.emplace(key, Queued{live, lane, std::move(failed_sources), is_for_reassignment});
    if (queue.size() <= options_.max_queued_segments) return;
    queued_.erase(queue.rbegin()->second);
    queue.erase(std::prev(queue.end()));
}

void RepairReceiver::start_queued(Output& out) {
    const std::size_t max_running = std::max(options_.max_small_segments, options_.concurrency);
    for (Lane& lane : lanes_) {
        for (std::size_t i = 0; i < kMaxStartsPerStep; ++i) {
            if (lane.queue.empty() || lane.running >= max_running) break;
            const SegmentKey key = lane.queue.begin()->second;
            const Segment* segment = state_.segment(key);
            const std::uint64_t bytes =
                segment == nullptr ? 0 : std::min(segment->bytes, options_.piece_bytes);
            if (lane.bytes + bytes > options_.concurrency * options_.piece_bytes) break;
            lane.queue.erase(lane.queue.begin());
            auto queued = queued_.extract(key);
            if (segment != nullptr) start(key, *segment, std::move(queued.mapped()), out);
        }
    }
}

void RepairReceiver::start(const SegmentKey& key, const Segment& segment, Queued origin,
                           Output& out) {
    if (is_cancelled(key, origin)) return host_.discard(key);
    // The request is repeated for as long as the replica is missing.
    const Replica* const partial = host_.find(key);
    const std::uint64_t stored_bytes = partial == nullptr ? 0 : partial->end().bytes;
    if (segment.bytes - std::min(segment.bytes, stored_bytes) > host_.headroom(key)) return;
    const ReplicaId* source = choose_source(segment, origin.failed_sources);
    const Replica* replica = source == nullptr ? nullptr : host_.prepare(key, segment);
    if (replica == nullptr) return;
    TailCopier copier({.self = host_.self.node,
                       .key = key,
                       .epoch = std::max(segment.epoch, replica->promised()),
                       .source = *source,
                       .target = host_.self,
                       .end = {segment.length, segment.bytes, segment.chain},
                       .timeout_ticks = options_.timeout_ticks,
                       .is_paced = true});
    copier.start(out);
    const std::uint64_t bytes = std::min(segment.bytes, options_.piece_bytes);
    ++lanes_[origin.lane].running;
    lanes_[origin.lane].bytes += bytes;
    ++copies_by_source_[source->node];
    running_.emplace(key, Running{copier, std::move(origin), bytes});
}

const ReplicaId* RepairReceiver::choose_source(const Segment& segment,
                                               const std::vector<NodeId>& failed) {
    const ReplicaId* best = nullptr;
    const std::size_t count = segment.replicas.size();
    ++source_rotation_;
    for (std::size_t i = 0; i < count; ++i) {
        const ReplicaId& replica = segment.replicas[(source_rotation_ + i) % count];
        if (replica.node == host_.self.node || !is_live_copy(state_.data(), replica) ||
            std::ranges::find(failed, replica.node) != failed.end())
            continue;
        if (best == nullptr || copies_by_source_[replica.node] < copies_by_source_[best->node])
            best = &replica;
    }
    return best;
}

// --- running copies ---

void RepairReceiver::on(NodeId from, const AppendReply& reply, Output& out) {
    const auto found = running_.find(reply.key);
    if (found == running_.end()) return;
    found->second.copier.on(from, reply, out);
    advance(found, out);
    start_queued(out);
}

void RepairReceiver::on(NodeId from, const ReadReply& reply, Output& out) {
    const auto found = running_.find(reply.key);
    if (found == running_.end()) return;
    Running& copy = found->second;
    std::uint64_t bytes = 0;
    for (const Batch& batch : reply.batches) bytes += batch.data.size();
    received_bytes_ += bytes;
    throttle_.budget(throttle_.is_listed(reply.key.topic))
        .spend(static_cast<std::int64_t>(bytes) -
               static_cast<std::int64_t>(std::exchange(copy.expected_bytes, 0)));
    copy.copier.on(from, reply, out);
    advance(found, out);
    start_queued(out);
}

void RepairReceiver::advance(RunningMap::iterator at, Output& out) {
    const SegmentKey key = at->first;
    Running& copy = at->second;
    const Segment* segment = state_.segment(key);
    const Replica* replica = segment == nullptr ? nullptr : host_.find(key);
    if (replica == nullptr) return remove(at);
    const bool is_proposed = copy.proposed_version != 0;
    if (names_replica(*segment, host_.self) && (replica->complete() || is_proposed))
        return remove(at);
    if (!is_proposed && is_cancelled(key, copy.origin)) {
        remove(at);
        return host_.discard(key);
    }
    if (copy.copier.done() && replica->complete()) return propose(key, *segment, copy, out);
    if (is_proposed) return;
    if (has_failed(copy, *segment)) {
        std::vector<NodeId> failed = std::move(copy.origin.failed_sources);
        failed.push_back(copy.copier.job().source.node);
        remove(at);
        return enqueue(key, *segment, std::move(failed));
    }
    if (!copy.waits_for_budget) read_piece(key, copy, out);
}

bool RepairReceiver::is_cancelled(const SegmentKey& key, const Queued& origin) const {
    if (!origin.is_for_reassignment) return false;
    const TopicConfig& config = state_.topic(key.topic)->config;
    return std::ranges::count(reassignment_of(config).target, host_.self.node) == 0 &&
           std::ranges::count(config.assigned, host_.self.node) == 0;
}

bool RepairReceiver::has_failed(const Running& copy, const Segment& segment) const {
    const TailCopier::Job& job = copy.copier.job();
    // A copier that is done without a complete replica has copied something else.
    if (copy.copier.failed() || copy.copier.done()) return true;
    if (!names_replica(segment, job.source) || !is_live_copy(state_.data(), job.source))
        return true;
    // A throttled source is silent on purpose.
    return copy.copier.timeouts() >= kMaxSourceTimeouts &&
           !(throttled_rate(state_, job.source.node, ThrottleSide::kLeader) &&
             is_throttled_replica(state_, *state_.topic(job.key.topic), job.source.node,
                                  ThrottleSide::kLeader));
}

void RepairReceiver::read_piece(const SegmentKey& key, Running& copy, Output& out) {
    if (!copy.copier.wants_piece()) return;
    ByteBudget& budget = throttle_.budget(throttle_.is_listed(key.topic));
    const std::uint64_t max_bytes = budget.piece_bytes(options_.piece_bytes);
    // A piece that is requested again has been charged already.
    if (copy.expected_bytes == 0) {
        if (!budget.is_available() || host_.headroom(key) == 0) {
            copy.waits_for_budget = true;
            waiting_for_budget_.push_back(key);
            return;
        }
        copy.expected_bytes = std::min(max_bytes, copy.copier.job().end.bytes);
        budget.spend(static_cast<std::int64_t>(copy.expected_bytes));
    }
    copy.copier.read_piece(max_bytes, out);
}

void RepairReceiver::propose(const SegmentKey& key, const Segment& segment, Running& copy,
                             Output& out) {
    constexpr std::uint64_t kFirstWaitTicks = 10;
    constexpr std::uint64_t kMaxWaitTicks = 80;
    lanes_[copy.origin.lane].bytes -= std::exchange(copy.held_bytes, 0);
    if (copy.proposed_version == segment.version && ticks_ < copy.propose_tick) return;
    copy.proposed_version = segment.version;
    copy.propose_wait_ticks =
        std::clamp(2 * copy.propose_wait_ticks, kFirstWaitTicks, kMaxWaitTicks);
    copy.propose_tick = ticks_ + copy.propose_wait_ticks;
    out.proposals.emplace_back(ChangeReplicas{.key = key,
                                              .expect_version = segment.version,
                                              .add = {host_.self},
                                              .holder = {host_.self.node, host_.boot}});
}

void RepairReceiver::remove(RunningMap::iterator at) {
    const Running& copy = at->second;
    Lane& lane = lanes_[copy.origin.lane];
    --lane.running;
    lane.bytes -= copy.held_bytes;
    --copies_by_source_[copy.copier.job().source.node];
    if (copy.waits_for_budget) std::erase(waiting_for_budget_, at->first);
    running_.erase(at);
}

void RepairReceiver::update(const SegmentKey& key, Output& out) {
    const auto found = running_.find(key);
    if (found == running_.end()) return;
    advance(found, out);
    start_queued(out);
}

void RepairReceiver::tick(Output& out, std::uint32_t shards) {
    ++ticks_;
    throttle_.tick(shards);
    for (const SegmentKey& key : std::exchange(waiting_for_budget_, {})) {
        Running& copy = running_.at(key);
        copy.waits_for_budget = false;
        read_piece(key, copy, out);
    }
    if (ticks_ % kCopyCheckTicks == 0) {
        for (auto at = running_.begin(); at != running_.end();) {
            if (at->second.copier.tick(kCopyCheckTicks, out)) ++timeouts_;
            advance(at++, out);
        }
    }
    start_queued(out);
}

RepairTraffic RepairReceiver::traffic() const {
    return {.bytes = received_bytes_, .running = running_.size(), .queued = queued_.size()};
}

}  // namespace walrus::cluster
