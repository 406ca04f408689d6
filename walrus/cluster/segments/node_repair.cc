// How a broker fetches the replicas of sealed segments that it lacks, and serves those of others.
#include <algorithm>
#include <utility>

#include "walrus/cluster/metadata/placement.h"
#include "walrus/cluster/segments/segment_node.h"

namespace walrus::cluster {

// --- receiving ---

RepairReceiver::Host SegmentNode::repair_host() {
    return {.self = self_,
            .boot = options_.boot,
            .find = [this](const SegmentKey& key) { return replica(key); },
            .prepare = [this](const SegmentKey& key,
                              const Segment& segment) { return prepare_copy(key, segment); },
            .discard = [this](const SegmentKey& key) { drop_copies(key.topic); },
            .headroom = [this](const SegmentKey& key) { return options_.copy_headroom(key); }};
}

void SegmentNode::handle(NodeId, const CopyRequest& body) {
    copies_.request(body.key, out_);
}

const Replica* SegmentNode::prepare_copy(const SegmentKey& key, const Segment& segment) {
    if (is_member(segment) && holds_complete(key)) return nullptr;
    const Replica* own = find_replica(key);
    if (own != nullptr && own->damaged() && is_member(segment))
        return nullptr;  // It has to go first.
    // A source had something else.  The receiver has found another live replica to copy from.
    if (own != nullptr && (own->corrupt() || own->damaged())) remove_copy(key);
    if (find_replica(key) == nullptr) create_copy(key.topic, segment);
    return replica(key);
}

void SegmentNode::update_repairs(const SegmentKey& key) {
    copies_.update(key, out_);
    if (controller_.active()) controller_.repair_planner().update(key, out_);
}

// --- sending ---

// A failover reads unsealed segments and this broker's own replicas.  Those reads never wait.
void SegmentNode::handle(NodeId from, const ReadRequest& body) {
    const Segment* segment = state_.segment(body.key);
    const bool is_repair = segment != nullptr && segment->state == SegmentState::kSealed &&
                           from != options_.id && body.first < segment->length;
    // Two corrupt replicas must not verify each other from their caches, and then both be deleted.
    if (is_repair && damaged_.contains(body.key) && must_rebuild_in_place(body.key.topic, *segment))
        return send(from, ReadReply{.key = body.key,
                                    .epoch = body.epoch,
                                    .status = ReadStatus::kFailed,
                                    .first = body.first});
    if (is_repair) {
        sender_.enqueue({body.key, from, body.epoch, body.first, body.max_bytes});
        return start_repair_reads();
    }
    read_replica(from, body);
}

void SegmentNode::read_replica(NodeId from, const ReadRequest& request) {
    if (Replica* found = find_replica(request.key)) return found->on(from, request, out_);
    send(from, ReadReply{.key = request.key,
                         .epoch = request.epoch,
                         .status = ReadStatus::kUnknown,
                         .first = request.first});
}

void SegmentNode::start_repair_reads() {
    constexpr std::size_t kMaxReadsPerStep = 512;  // Reached only if the replicas reject them.
    for (std::size_t i = 0; i < kMaxReadsPerStep; ++i) {
        const std::optional<DiskRead> read = sender_.next();
        if (!read) return;
        const std::size_t before = out_.reads.size();
        // A retired replica is read without being revived.
        if (holds_complete(read->key) && read->first < readable_length(read->key))
            out_.reads.push_back(*read);
        else
            read_replica(read->for_node, {read->key, read->epoch, read->first, read->max_bytes});
        if (out_.reads.size() == before) sender_.finished(*read, 0);
    }
}

void SegmentNode::finish_repair_read(const DiskReadDone& done) {
    std::uint64_t size_bytes = 0;
    for (const Batch& batch : done.batches) size_bytes += batch.data.size();
    sender_.finished(done.request, size_bytes);
    start_repair_reads();
}

// --- replicas that the metadata lists, but that are incomplete ---

ReplicaAudit::Host SegmentNode::audit_host() {
    return {.self = self_,
            .boot = options_.boot,
            .lacks_records = [this](const SegmentKey& key, const Segment& segment) {
                return lacks_records(key, segment);
            }};
}

bool SegmentNode::lacks_records(const SegmentKey& key, const Segment& segment) const {
    const Replica* const own = replica(key);
    if (own != nullptr && (own->damaged() || own->corrupt())) return true;
    if (segment.state == SegmentState::kSealed)
        return own != nullptr ? own->durable_length() < segment.length : !holds_complete(key);
    const bool is_weak = segment.durability != Durability::kDisk;
    if (own != nullptr) return own->failed() || (is_weak && own->lossy());
    return is_lost(key) || (is_weak && options_.lost_power);
}

bool SegmentNode::has_recorded_incomplete_replicas() const {
    return !sweep_next_ && audit_.has_recorded_all();
}

void SegmentNode::handle(NodeId, const ProofRequest& body) {
    audit_.on(body, out_);
}

bool SegmentNode::is_incomplete(const SegmentKey& key, const Replica& copy) const {
    if (copy.complete() || copy.failed()) return false;
    const Segment* segment = state_.segment(key);
    return segment != nullptr && segment->state == SegmentState::kSealed && is_member(*segment);
}

void SegmentNode::find_incomplete_copies() {
    constexpr std::size_t kReplicasPerTick = 500;
    if (!next_to_check_) return;
    auto at = replicas_.lower_bound(*next_to_check_);
    for (std::size_t i = 0; i < kReplicasPerTick && at != replicas_.end(); ++i, ++at) {
        auto& [key, replica] = *at;
        if (is_incomplete(key, replica)) incomplete_.insert(key);
        if (const Segment* const listed = state_.segment(key)) audit_.check(key, *listed, out_);
        // A lossy replica counts for no fence, so the next failover would lack its quorum.
        const Segment* const weak = replica.lossy() ? state_.segment(key) : nullptr;
        if (weak != nullptr && weak->state == SegmentState::kOpen &&
            weak->durability != Durability::kDisk)
            send(weak->leader.node, MoveFollower{.key = key});
        // The first report to the leader may have been lost.
        const Segment* const segment = replica.failed() ? state_.segment(key) : nullptr;
        if (segment != nullptr && is_lost(key)) fail_lost_copy(replica, *segment);
    }
    next_to_check_ = at == replicas_.end() ? std::nullopt : std::optional(at->first);
}

// A pass takes at most heal_ticks, because the controller forgets older reports of lost ends.
void SegmentNode::heal_copies() {
    constexpr std::size_t kMinPerTick = 64;
    if (!next_to_heal_) return;
    auto at = incomplete_.lower_bound(*next_to_heal_);
    std::size_t left = incomplete_.size() / options_.heal_ticks + kMinPerTick;
    std::size_t dropped = 0;
    for (; left > 0 && at != incomplete_.end(); --left) {
        const Replica* copy = replica(*at);
        if (copy == nullptr || !is_incomplete(*at, *copy)) {
            at = incomplete_.erase(at);
            continue;
        }
        // The controller then counts the segment as under-replicated, and has it copied.
        const Segment& segment = *state_.segment(*at);
        if (is_lost(*at) && !copies_.contains(*at) && can_drop_lost(segment)) {
            if (++dropped <= kMinPerTick)
                out_.proposals.emplace_back(ChangeReplicas{
                    .key = *at, .expect_version = segment.version, .remove = {self_}});
            ++at;
            continue;
        }
        report_lost_end(*at);
        copies_.request(*at++, out_);
    }
    next_to_heal_ = at == incomplete_.end() ? std::nullopt : std::optional(*at);
}

// To whoever is the controller: perhaps no other copy has it either.
void SegmentNode::report_lost_end(const SegmentKey& key) {
    const Replica& copy = replicas_.at(key);
    if (!copy.lossy() || copy.corrupt() || copy.damaged()) return;
    FenceReply reply = copy.fence_reply(state_.segment(key)->epoch);
    reply.status = FenceStatus::kLacksEnd;
    for (const auto& [id, node] : state_.data().nodes)
        if (node.serves()) send(id, reply);
}

void SegmentNode::tick_copies() {
    if (ticks_ % options_.heal_ticks == 0) {
        if (!next_to_check_) next_to_check_.emplace();
        if (!next_to_heal_) next_to_heal_.emplace();
        heal_damaged();
    }
    find_incomplete_copies();
    heal_copies();
    audit_.tick(out_);
    copies_.tick(out_, repair_shares_.receiving);
    sender_.tick(repair_shares_.sending);
    start_repair_reads();
}

RepairStats SegmentNode::repair_stats() const {
    return {
        .received = copies_.traffic(), .sent = sender_.traffic(), .timeouts = copies_.timeouts()};
}

}  // namespace walrus::cluster
