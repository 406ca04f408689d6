// ClusterHealth: one broker's view of which brokers are silent, and which are sick.
//
// A sick broker is running but makes no progress.  Every broker derives its view from the same
// heartbeats, so the views agree closely, and a new controller needs no time to form one.  Only the
// controller's view changes the metadata.  Safety never depends on any of this.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "walrus/base/stall_timer.h"
#include "walrus/cluster/metadata/cluster_state.h"
#include "walrus/cluster/metadata/placement.h"
#include "walrus/cluster/segments/message.h"

namespace walrus::cluster {

enum class Symptom : std::uint8_t {
    kStalledDisk,    // Its writes are overdue, and those of a majority are not.
    kBlockedLink,    // Its heartbeats to or from another running broker do not arrive.
    kStuckMetadata,  // It does not apply the metadata that other brokers have applied.
    kHungDisk,       // It has written nothing for seconds, but no majority can do without it.
};

struct Sickness {
    Symptom symptom = Symptom::kStalledDisk;
    NodeId from = kNobody;  // These two give the direction of a blocked link.
    NodeId to = kNobody;
};

// Used by one thread at a time.  `state` must outlive it.
class ClusterHealth {
public:
    // `session_ticks` is ControllerOptions::suspect_ticks.
    ClusterHealth(NodeId self, const ClusterState& state, std::uint32_t session_ticks);

    // --- inputs ---
    void set_disk_status(DiskStatus status) { disk_ = status; }
    // Until this is called, every broker counts as a Raft voter.
    void set_voters(const std::vector<NodeId>& voters) { voters_ = voters; }
    // Records that this broker has received or decoded a further part of a metadata snapshot.
    void note_snapshot_progress() { ++snapshot_steps_; }
    void on(NodeId from, HealthHeartbeat heartbeat);
    void on(NodeId from, DiskReport report) { disks_.set(from, std::move(report)); }
    // Records that the broker's process has ended.  Its next heartbeat revokes that.
    void on_lost(NodeId node);
    // Records that a partition is offline without this broker.  For the rest of its sickness, the
    // broker is excluded only while it cannot work at all.
    void mark_needed(NodeId node);
    // Starts or extends the time during which the broker gets no leaders.
    void withhold_leaders(NodeId node);
    void tick(bool is_controller);

    // --- silence ---
    // Returns the ticks since the broker's last heartbeat, or since the metadata first named it.
    std::uint64_t silent_ticks(NodeId node) const;
    bool is_lost(NodeId node) const;
    // Returns the boot id in the broker's last heartbeat, if there was one.
    std::optional<BootId> heard_boot(NodeId node) const;
    // Returns another broker whose recent heartbeat says that it is the controller, or kNobody.
    NodeId heard_controller() const;
    // Returns true if the silence of other brokers is probably this broker's own fault.
    bool doubts_itself() const;

    // --- sickness ---
    // Returns the sick brokers, including those on probation.
    std::map<NodeId, Sickness> sick() const;
    // Returns the sick brokers that must have no role.  A majority of the brokers always remains.
    const std::vector<NodeId>& excluded() const { return excluded_; }
    bool is_excluded(NodeId node) const;
    // Returns the excluded brokers, and those whose disk stays much slower than the others'.  Every
    // change of the metadata waits for the controller's disk.
    std::vector<NodeId> unfit_controllers() const;
    // Returns false until the broker has been healthy for long enough to get leaders back.
    bool may_lead(NodeId node) const;
    // Returns false if the broker reports that it has not applied the metadata up to `index`.
    bool has_applied(NodeId node, Index index) const;
    // Returns true if a majority has just been heard, and no broker has reported newer metadata.
    bool has_newest_metadata() const;
    BrokerConditions conditions() const;
    const DiskReports& disks() const { return disks_; }
    // Returns the longest recent disk stall among the brokers that the cluster relies on.
    std::uint32_t longest_stall_ticks() const;

    // --- this broker ---
    // Returns the heartbeat for this tick, without the boot id.
    HealthHeartbeat heartbeat() const;
    // Returns false if `to` can do without the heartbeat of this round.  The controller sends and
    // gets one in every round.  The other brokers of a large cluster take turns.
    bool is_heartbeat_due(NodeId to, std::uint64_t round) const;
    // Returns true if the cluster continues without this broker, whose metadata may be stale.
    bool is_fenced() const;
    // Returns true if the driver should time test writes, because an idle disk shows no speed.
    bool wants_disk_probes() const;
    DiskStatus disk_status() const { return disk_; }
    bool has_overdue_write() const { return disk_.stalled_ticks >= timeout_; }

private:
    // All times are ticks.
    struct Broker {
        std::optional<BootId> boot = {};
        HealthHeartbeat report = {};
        std::uint64_t heard_at = 0;
        bool is_lost = false;
        // Some broker has heard this one without interruption for so long.
        std::uint64_t running_ticks = 0;
        // The longest disk stalls in the current and the previous period of `timeout_`.
        std::array<std::uint32_t, 2> peak_stalls = {};
        std::uint64_t slow_ticks = 0;  // Its disk has been the slow one for so long.
        std::optional<Sickness> sickness = {};
        std::uint64_t symptom_at = 0;  // Probation counts from here.
        std::uint64_t unusable_at = 0;
        bool is_needed = false;
        bool has_written = false;  // Its disk has completed a write since it became needed.
        // How often its disk has counted as hung since then.  Each time doubles the next limit.
        std::uint32_t hangs = 0;
        std::optional<std::uint64_t> withheld_at = {};
        std::uint32_t relapses = 0;
    };

    const Broker* find(NodeId node) const;
    // Returns true if the broker's last heartbeat is recent enough to describe the present.
    bool is_fresh(const Broker& broker) const;
    // Returns the ticks since any broker has heard `node`.
    std::uint64_t shortest_silence(NodeId node) const;
    // Returns true if no broker has heard this one for a whole timeout, or its process has ended.
    bool is_dead(NodeId node) const;
    // Returns true if a majority's disks respond much faster than `stalled_ticks`.
    bool is_outlier(std::uint64_t stalled_ticks) const;
    // Updates this broker's report, and how long the cluster has had it marked down.
    void observe_self(bool is_controller);
    // Checks the broker's disk and metadata, and ends its probation when that is due.
    void check_progress(NodeId id, Broker& broker);
    // Blames brokers until no blocked link remains between the others.
    void check_links();
    // Blames the broker with the most blocked links, and returns false if there is none.
    bool blame_one_link(std::set<NodeId>& blamed);
    void diagnose(NodeId id, const Sickness& sickness, bool is_unusable);
    void choose_excluded();

    NodeId self_;
    const ClusterState& state_;
    std::uint64_t timeout_;  // A symptom must last so long.
    std::uint64_t ticks_ = 0;
    std::map<NodeId, Broker> brokers_;  // Includes this broker.
    std::vector<NodeId> voters_;
    std::size_t members_ = 0;  // The voters and the running learners.  Majorities are of these.
    std::vector<NodeId> excluded_;
    DiskStatus disk_;
    DiskReports disks_;
    StallTimer metadata_stall_;
    std::uint64_t snapshot_steps_ = 0;
    std::uint64_t down_ticks_ = 0;
};

}  // namespace walrus::cluster
