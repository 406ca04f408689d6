#include "walrus/cluster/segments/sealing/lost_ends.h"

#include <algorithm>
#include <utility>

#include "walrus/cluster/metadata/placement.h"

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

std::optional<UncleanSeal> LostEnds::settle(const Segment& segment,
                                            const SealCoordinator& coordinator,
                                            std::uint64_t tick) {
    if (segment.durability == Durability::kDisk || !coordinator.blocked_by_loss()) return {};
    const Waiting& known = waiting(coordinator.key(), tick);
    const auto left = coordinator.salvage();
    const bool is_time = coordinator.heard_all() || tick - known.since >= patience_ticks_;
    if (!is_time || !left) return {};
    return UncleanSeal{.key = coordinator.key(),
                       .expect_epoch = segment.epoch,
                       .content = left->content,
                       .holders = left->holders,
                       .reason = kReason};
}

std::optional<UncleanSeal> LostEnds::settle(const ClusterData& data, const Segment& segment,
                                            NodeId holder, const FenceReply& reply,
                                            std::uint64_t tick) {
    const ReplicaId* replica = segment.replica(holder);
    const bool counts = segment.durability != Durability::kDisk && reply.lossy &&
                        replica != nullptr &&
                        (replica->disk == reply.disk || replica->is_incomplete()) &&
                        reply.intact.length < segment.length;
    if (!counts) return {};
    Waiting& known = waiting(reply.key, tick);
    known.copies[holder] = {reply.intact, tick};
    std::erase_if(known.copies,
                  [&](const auto& entry) { return tick - entry.second.tick > kReportTicks; });
    const bool may_be_whole = std::ranges::any_of(segment.replicas, [&](const ReplicaId& copy) {
        return !known.copies.contains(copy.node) && data.nodes.at(copy.node).serves();
    });
    if (may_be_whole) return {};
    const std::size_t copies = segment.replicas.size();
    const std::size_t quorum = copies < segment.ack_quorum ? 1 : segment.fence_quorum();
    const auto longest = std::ranges::max_element(
        known.copies, {}, [](const auto& entry) { return entry.second.end.length; });
    const Mark& end = longest->second.end;
    // A whole segment is not given up while a replica that is down may have it.
    const bool has_waited =
        end.length > 0 && known.copies.size() >= quorum && tick - known.since >= patience_ticks_;
    if (known.copies.size() != copies && !has_waited) return {};
    return UncleanSeal{.key = reply.key,
                       .expect_epoch = segment.epoch,
                       .content = {end.length, end.bytes, end.chain},
                       .holders = {{longest->first, data.nodes.at(longest->first).disk}},
                       .reason = kReason};
}

}  // namespace walrus::cluster
