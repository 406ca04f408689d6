#include "walrus/cluster/segments/repair/copy_schedule.h"

#include <algorithm>

namespace walrus::cluster {
namespace {

// The window is larger than what a broker copies at a time, so that the broker stays busy while
// its completed copies are committed.
constexpr std::uint64_t kWindowBytesFactor = 4;
constexpr std::uint64_t kWindowCopiesFactor = 2;
// The first repetition comes early, because a broker ignores a request until it has applied the
// segment's seal.
constexpr std::uint64_t kFirstRepeatTicks = 5;
// A copy is overdue after this time plus the time that its size takes at about 1 MB/s.
constexpr std::uint64_t kOverdueTicks = 200;
constexpr std::uint64_t kOverdueBytesPerTick = 50'000;
// After this additional time, the segment may be assigned to another broker.
constexpr std::uint64_t kReassignTicks = 12'000;

}  // namespace

std::vector<NodeId> CopySchedule::targets(const SegmentKey& key) const {
    std::vector<NodeId> nodes;
    for (auto at = copies_.lower_bound({key, 0}); at != copies_.end() && at->first.first == key;
         ++at)
        nodes.push_back(at->first.second);
    return nodes;
}

void CopySchedule::assign(const Need& need, const std::vector<NodeId>& targets) {
    auto at = copies_.lower_bound({need.key, 0});
    while (at != copies_.end() && at->first.first == need.key) {
        const NodeId target = at->first.second;
        const Need& known = at->second.need;
        const bool is_wanted = std::ranges::find(targets, target) != targets.end();
        const bool is_started = is_requested(at->first);
        if (!is_wanted && is_started) lanes_[{target, known.is_throttled}].completed_tick = ticks_;
        const bool is_reordered = known.is_throttled != need.is_throttled ||
                                  (!is_started && known.live_replicas != need.live_replicas);
        at = is_wanted && !is_reordered ? std::next(at) : remove(at);
    }
    for (const NodeId target : targets) enqueue(need, target);
}

void CopySchedule::enqueue(const Need& need, NodeId target) {
    if (!copies_.try_emplace({need.key, target}, Copy{need}).second) return;
    Lane& lane = lanes_[{target, need.is_throttled}];
    lane.queue.emplace(need.live_replicas, need.key);
    if (lane.queue.size() <= options_.max_queued_segments) return;
    lane.has_dropped = true;
    remove(copies_.find({lane.queue.rbegin()->second, target}));
}

CopySchedule::CopyMap::iterator CopySchedule::remove(CopyMap::iterator at) {
    const auto& [key, target] = at->first;
    Copy& copy = at->second;
    if (requested_.erase(at->first) > 0) {
        leave_window(target, copy);
        due_.erase({copy.due_tick, at->first});
    } else {
        lanes_[{target, copy.need.is_throttled}].queue.erase({copy.need.live_replicas, key});
    }
    return copies_.erase(at);
}

void CopySchedule::leave_window(NodeId target, Copy& copy) {
    if (!std::exchange(copy.is_in_window, false)) return;
    Lane& lane = lanes_[{target, copy.need.is_throttled}];
    --lane.window_copies;
    lane.window_bytes -= std::min(copy.need.size_bytes, options_.piece_bytes);
}

bool CopySchedule::has_space(const Lane& lane) const {
    return lane.window_copies <
               kWindowCopiesFactor * std::max(options_.max_small_segments, options_.concurrency) &&
           lane.window_bytes < kWindowBytesFactor * options_.concurrency * options_.piece_bytes;
}

std::optional<CopySchedule::CopyId> CopySchedule::next_queued() const {
    for (const auto& [id, lane] : lanes_) {
        if (!lane.queue.empty() && has_space(lane))
            return CopyId{lane.queue.begin()->second, id.first};
    }
    return {};
}

bool CopySchedule::start(const CopyId& id) {
    const auto found = copies_.find(id);
    if (found == copies_.end() || is_requested(id)) return false;
    Copy& copy = found->second;
    Lane& lane = lanes_[{id.second, copy.need.is_throttled}];
    if (!has_space(lane)) return false;
    lane.queue.erase({copy.need.live_replicas, id.first});
    ++lane.window_copies;
    lane.window_bytes += std::min(copy.need.size_bytes, options_.piece_bytes);
    copy.is_in_window = true;
    copy.started_tick = ticks_;
    copy.wait_ticks = kFirstRepeatTicks;
    copy.due_tick = ticks_ + copy.wait_ticks;
    requested_.insert(id);
    due_.emplace(copy.due_tick, id);
    return true;
}

std::optional<CopySchedule::CopyId> CopySchedule::next_due() {
    if (due_.empty() || due_.begin()->first > ticks_) return {};
    const CopyId id = due_.begin()->second;
    const auto found = copies_.find(id);
    Copy& copy = found->second;
    const Lane& lane = lanes_[{id.second, copy.need.is_throttled}];
    const std::uint64_t idle_ticks = ticks_ - std::max(copy.started_tick, lane.completed_tick);
    const std::uint64_t overdue_ticks = kOverdueTicks + copy.need.size_bytes / kOverdueBytesPerTick;
    if (idle_ticks >= overdue_ticks + kReassignTicks) {
        remove(found);
        return id;
    }
    if (idle_ticks >= overdue_ticks) leave_window(id.second, copy);
    due_.erase(due_.begin());
    copy.wait_ticks = std::max(kFirstRepeatTicks, std::min(2 * copy.wait_ticks, max_wait_ticks_));
    copy.due_tick = ticks_ + copy.wait_ticks;
    due_.emplace(copy.due_tick, id);
    return id;
}

bool CopySchedule::take_refill_request() {
    bool is_wanted = false;
    for (auto& [id, lane] : lanes_) {
        if (lane.queue.size() <= options_.max_queued_segments / 2)
            is_wanted |= std::exchange(lane.has_dropped, false);
    }
    return is_wanted;
}

}  // namespace walrus::cluster
