#include "walrus/cluster/segments/sealing/lost_ends.h"

#include <algorithm>
#include <utility>

#include "walrus/cluster/metadata/output_status.h"
#include "walrus/cluster/metadata/topics/partition_config.h"

namespace walrus::cluster {
namespace {

// Longer than a coordinator takes to begin anew, and than two reports are apart.
constexpr std::uint64_t kForgetTicks = 400;
// A copy that has said nothing for so long lacks nothing any more.
constexpr std::uint64_t kReportTicks = 120;
constexpr const char* kReason =
    "a power cut may have taken the ends of its copies, whose class does not promise to survive "
    "one";

}  // namespace

LostEnds::Waiting& LostEnds::waiting(const SegmentKey& key, std::uint64_t tick) {
    if (std::exchange(pruned_at_, tick) != tick)
        std::erase_if(waiting_,
                      [&](const auto& entry) { return tick - entry.second.last > kForgetTicks; });
    const auto [found, fresh] = waiting_.try_emplace(key);
    Waiting& waiting = found->second;
    if (fresh) waiting.since = tick;
    waiting.last = tick;
    return waiting;
}

bool LostEnds::has_timed_out(const SegmentKey& key, const Waiting& waiting,
                             std::uint64_t tick) const {
    if (tick - waiting.since < timeout_ticks_) return false;
    const Topic* topic = state_.topic(key.topic);
    if (topic != nullptr && topic->is_companion()) topic = compacted_partition(state_, *topic);
    return topic != nullptr &&
           stored_value(topic->config, "unclean.leader.election.enable") == "true";
}

std::optional<UncleanSeal> LostEnds::settle(const Segment& segment,
                                            const SealCoordinator& coordinator,
                                            std::uint64_t tick) {
    if (segment.durability == Durability::kDisk || !coordinator.blocked_by_loss()) return {};
    const Waiting& known = waiting(coordinator.key(), tick);
    const auto left = coordinator.salvage();
    const bool is_time = coordinator.heard_all() || has_timed_out(coordinator.key(), known, tick);
    if (!is_time || !left) return {};
    return UncleanSeal{.key = coordinator.key(),
                       .expect_epoch = segment.epoch,
                       .content = left->content,
                       .holders = left->holders,
                       .reason = kReason};
}

std::optional<StuckSeal> LostEnds::evaluate(const Segment& segment, const Waiting& waiting,
                                            std::uint64_t tick) const {
    StuckSeal stuck{.follows_power_failure = true};
    const Short* longest = nullptr;
    for (const ReplicaId& replica : segment.replicas) {
        const auto report = waiting.copies.find(replica.node);
        if (report == waiting.copies.end() || tick - report->second.tick > kReportTicks ||
            report->second.end.length >= segment.length) {
            if (state_.node(replica.node)->serves()) return {};
            stuck.awaited.push_back(replica.node);
        } else if (longest == nullptr || report->second.end.length > longest->end.length) {
            longest = &report->second;
        }
    }
    if (longest == nullptr) return {};
    std::ranges::sort(stuck.awaited);
    stuck.kept = {{longest->end.length, longest->end.bytes, longest->end.chain},
                  {longest->replica}};
    return stuck;
}

std::optional<UncleanSeal> LostEnds::settle(const Segment& segment, NodeId broker,
                                            const FenceReply& reply, std::uint64_t tick) {
    const ReplicaId* const listed = segment.replica(broker);
    const bool counts = segment.durability != Durability::kDisk && reply.lossy &&
                        listed != nullptr &&
                        (listed->disk == reply.disk || listed->is_incomplete()) &&
                        reply.intact.length < segment.length;
    if (!counts) return {};
    Waiting& known = waiting(reply.key, tick);
    known.copies[broker] = {{broker, reply.disk}, reply.intact, tick};
    const std::optional<StuckSeal> stuck = evaluate(segment, known, tick);
    if (!stuck) return {};
    const std::size_t replicas = segment.replicas.size();
    const std::size_t quorum = replicas < segment.ack_quorum ? 1 : segment.fence_quorum();
    // A whole segment is not given up while a replica that is down may have it.
    const bool has_waited = stuck->kept.content.length > 0 &&
                            replicas - stuck->awaited.size() >= quorum &&
                            has_timed_out(reply.key, known, tick);
    if (!stuck->awaited.empty() && !has_waited) return {};
    return UncleanSeal{.key = reply.key,
                       .expect_epoch = segment.epoch,
                       .content = stuck->kept.content,
                       .holders = stuck->kept.holders,
                       .reason = kReason};
}

StuckSeals LostEnds::shortened(std::uint64_t tick) const {
    StuckSeals all;
    for (const auto& [key, known] : waiting_) {
        const Segment* const segment = state_.segment(key);
        if (segment == nullptr || segment->state != SegmentState::kSealed) continue;
        if (auto stuck = evaluate(*segment, known, tick)) all.emplace(key, *std::move(stuck));
    }
    return all;
}

}  // namespace walrus::cluster
