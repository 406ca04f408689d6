// SimCluster: a Raft group on simulated machines, under faults, checked after every step; with a
// SimLoad, whole nodes.
//
//   SimSchedule (virtual time) -- SimNetwork -- SimHost x n: SimEnv disk, SimRaft, drifting clock
//         |                                        |
//   requests, faults, operator                RaftChecker after every event of a host
//
// Everything follows from the seed.  Each fault draws from a stream of its own, so that leaving
// some out (`only_faults`) keeps the others: that is how a failing schedule is shrunk.  Faults, by
// name: power-cut (also in the middle of writes, torn or not), kill, pause, slow-disk, full-disk,
// disk-error, clock-drift, wipe (the node comes back as another, which an operator brings into the
// group; with lose_copies, some nodes first go on with a blank disk for segments), bit-flip (a node
// that refuses its disk is replaced in the same way), bad-weather, partition, partition-one-way,
// partition-majorities-ring, isolate-leader, leader-transfer.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/base/random.h"
#include "walrus/simulator/raft_checker.h"
#include "walrus/simulator/sim_host.h"
#include "walrus/simulator/sim_load.h"
#include "walrus/simulator/sim_raft.h"
#include "walrus/testing/sim_network.h"
#include "walrus/testing/sim_schedule.h"

namespace walrus::testing {

enum class SimFault : std::uint8_t {
    kPowerCut,
    kPowerCutMidWrite,
    kKill,
    kPause,
    kSlowDisk,
    kFullDisk,
    kDiskError,
    kClockDrift,
    kWipe,
    kBadWeather,
    kPartition,
    kPartitionOneWay,
    kPartitionMajoritiesRing,
    kIsolateLeader,
    kLeaderTransfer,
    kBitFlip,
    kCount,
};
inline constexpr std::size_t kSimFaults = static_cast<std::size_t>(SimFault::kCount);

struct SimClusterOptions {
    std::uint64_t seed = 0;
    std::size_t voters = 3;
    std::uint64_t seconds = 60;  // With faults; then everything is healed.
    std::uint64_t requests_per_s = 20;
    // Mean time from one fault to the next; 0: no faults.
    std::uint64_t fault_every_ms = 1'500;
    std::uint64_t disk_delay_ns = 500'000;  // Of a durable write, in the middle.
    // After healing all must agree within this.
    std::uint64_t recovery_s = 20;
    // In the end the power of all nodes goes so often at once.
    std::uint64_t full_restarts = 0;
    // Half of the wipes take the disk with the copies of segments first, and the rest later.
    bool lose_copies = false;
    // What must never be done: a wiped node comes back under its old id.
    bool wiped_return = false;
    // The numbers of the faults that happen, ascending; nothing: all of them.
    std::optional<std::vector<std::uint32_t>> only_faults = {};
    // What the nodes do besides Raft; null: nothing.  Used by one run, which it must outlive.
    SimLoad* load = nullptr;
};

struct SimClusterResult {
    std::optional<std::string> violation;
    std::array<std::uint64_t, kSimFaults> faults = {};  // That took effect.
    std::uint32_t planned_faults = 0;                   // Numbered from 0.
    std::uint64_t committed = 0;
    std::uint64_t elections = 0;
    std::uint64_t reads = 0;
    std::uint64_t restarts = 0;
    std::uint64_t replaced = 0;     // Nodes without a disk whose successors became voters.
    std::uint64_t lost_copies = 0;  // Wipes that took the copies of segments first.
    std::uint64_t refused = 0;      // Disks with a flipped bit, by the node that found it.
    std::uint64_t torn_writes = 0;
    std::uint64_t steps = 0;
    std::uint64_t simulated_ns = 0;
    std::uint64_t recovery_ns = 0;  // From healing to agreement.
    std::uint64_t fingerprint = 0;  // Of everything that happened: same seed, same number.
    NetworkStats network;

    // Adds what another run counted.
    void add(const SimClusterResult& other);
    // The first kind of fault that never happened, or nothing: also those that have no number of
    // their own, as frames that overtake each other and writes that are torn.
    std::optional<std::string_view> missing_fault() const;
};

class SimCluster {
public:
    explicit SimCluster(const SimClusterOptions& options);
    ~SimCluster();

    SimClusterResult run();

    // Of files, by path.
    using Contents = std::map<std::string, std::vector<std::byte>>;

private:
    struct Member {
        std::unique_ptr<SimHost> host;
        bool retired = false;  // Its disk was wiped: this id never comes back.
        bool rotten = false;   // A bit flipped and the next start did not mind: a later one may.
        bool restarting = false;
        std::uint64_t starts = 0;
    };
    struct Proposal {
        raft::NodeId node = raft::kNobody;
        raft::Index index = 0;
        raft::Term term = 0;
    };

    // --- sim_cluster.cc: life ---
    void add_member(raft::NodeId id, const raft::ConfState& conf);
    void observe(raft::NodeId id);
    void start(raft::NodeId id);
    Status start_process(Member& member);
    void start_later(raft::NodeId id);
    void run_until(std::uint64_t ns, const std::function<bool()>& done);
    bool failed() const;
    void fail(const std::string& what);
    std::string describe() const;
    void heal();
    bool agreed();
    bool works();
    void expect_recovery();
    void restart_all();
    SimRaft& raft_of(Member& member);
    std::vector<raft::NodeId> ids() const;  // Of those that are not retired.
    Member& any_member();
    Member& any_victim();
    Member* leader();

    // --- sim_requests.cc: what clients and operators do ---
    void schedule_request();
    void request();
    void propose(Member& member);
    void ask_outcomes();
    void operate();

    // --- sim_faults.cc: what goes wrong ---
    void schedule_fault();
    bool wanted(std::uint32_t number) const;
    void inject(SimFault fault);
    void count(SimFault fault) { ++result_.faults[static_cast<std::size_t>(fault)]; }
    CrashOptions any_crash();
    void fault_of_member(SimFault fault, Member& member);
    void fault_of_disk(SimFault fault, Member& member);
    void fault_of_network(SimFault fault);
    // Nothing is lost when its disk is, and no other is being replaced.
    bool may_replace(Member& member);
    // Its disk is gone or useless; another node comes.  Its process is down.
    void replace(Member& member);
    void wipe(Member& member);
    void lose_copies(Member& member);
    void lose_rest(raft::NodeId id);
    void start_blank(Member& member);
    // Ends a fault after a while, unless its member is gone by then.
    void end_later(raft::NodeId id, std::uint64_t most_ms, std::function<void(SimHost&)> end);

    // --- sim_rot.cc ---
    void rot(Member& member);
    void rot_now(Member& member, const Contents& old, Random& random);
    // A start found the damage that an earlier one had not looked at.
    void refused_later(Member& member);

    const SimClusterOptions options_;
    SeededRandom random_;
    SeededRandom fault_times_;
    SeededRandom fault_random_;  // Of the fault that is being made.
    SimSchedule schedule_;
    SimNetwork network_;
    SimRaftOptions raft_options_;
    RaftChecker checker_;
    std::map<raft::NodeId, Member> members_;
    raft::NodeId next_id_ = 1;
    raft::NodeId wiped_ = raft::kNobody;      // Still in the configuration.
    raft::NodeId successor_ = raft::kNobody;  // Of the wiped one.
    bool losing_ = false;                     // A node without copies waits for its replacement.
    bool calm_ = false;                       // No more faults.
    bool quiet_ = false;                      // No more requests.
    std::uint64_t proposed_ = 0;
    std::vector<Proposal> proposals_;  // Whose outcome is asked for.
    SimClusterResult result_;
    std::optional<std::string> failure_;
};

}  // namespace walrus::testing
