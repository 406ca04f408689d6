// CopySchedule: the controller's list of missing replicas, and the order in which it requests them.
//
// Each receiving broker has a window of requested copies, which is bounded by count and by bytes.
// The other copies wait in a queue, where the segments with the fewest live replicas come first.
// A broker does not report a copy that it cannot make.  Therefore a copy leaves the window, and is
// eventually forgotten, when its broker has completed nothing for a long time.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "walrus/cluster/metadata/types.h"
#include "walrus/cluster/segments/repair/options.h"

namespace walrus::cluster {

class CopySchedule {
public:
    struct Need {
        SegmentKey key = {};
        std::size_t live_replicas = 0;
        std::uint64_t size_bytes = 0;
        bool is_throttled = false;
    };
    using CopyId = std::pair<SegmentKey, NodeId>;

    // Requests are repeated with a backoff that ends at `max_wait_ticks`.
    CopySchedule(const RepairOptions& options, std::uint64_t max_wait_ticks)
        : options_(options), max_wait_ticks_(max_wait_ticks) {}

    void tick() { ++ticks_; }
    // Returns the brokers that are scheduled to copy the segment.
    std::vector<NodeId> targets(const SegmentKey& key) const;
    // Makes `targets` the brokers that are scheduled to copy the segment.  The copies of other
    // brokers count as completed.
    void assign(const Need& need, const std::vector<NodeId>& targets);

    // Returns a queued copy for which its broker's window has space.
    std::optional<CopyId> next_queued() const;
    // Moves a queued copy into the window.  Returns false if it is not queued or does not fit.
    bool start(const CopyId& id);
    // Returns a copy whose request should be repeated, and sets the time of the next repetition.
    std::optional<CopyId> next_due();
    bool is_requested(const CopyId& id) const { return requested_.contains(id); }
    // Returns true once after a queue that had to drop copies has become half empty.
    bool take_refill_request();

private:
    using LaneId = std::pair<NodeId, bool>;  // The broker, and Need::is_throttled.
    struct Copy {
        Need need = {};
        bool is_in_window = false;
        std::uint64_t started_tick = 0;
        std::uint64_t due_tick = 0;
        std::uint64_t wait_ticks = 0;
    };
    struct Lane {
        std::set<std::pair<std::size_t, SegmentKey>> queue;  // Ordered by live replicas.
        std::size_t window_copies = 0;
        std::uint64_t window_bytes = 0;
        std::uint64_t completed_tick = 0;
        bool has_dropped = false;
    };
    using CopyMap = std::map<CopyId, Copy>;

    void enqueue(const Need& need, NodeId target);
    void leave_window(NodeId target, Copy& copy);
    CopyMap::iterator remove(CopyMap::iterator at);
    bool has_space(const Lane& lane) const;

    RepairOptions options_;
    std::uint64_t max_wait_ticks_;
    CopyMap copies_;
    std::map<LaneId, Lane> lanes_;
    std::set<CopyId> requested_;
    std::set<std::pair<std::uint64_t, CopyId>> due_;  // The requested copies, by Copy::due_tick.
    std::uint64_t ticks_ = 0;
};

}  // namespace walrus::cluster
