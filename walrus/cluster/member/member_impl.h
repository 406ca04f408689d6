// ClusterMember::Impl: the parts of a member and the turn of its loop.
//
// Calls and frames only feed the machines; one turn for all that came does the rest: Raft, then
// segments, until both are at rest, then whoever waits is told.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "walrus/base/plausible_time.h"
#include "walrus/cluster/member/calls.h"
#include "walrus/cluster/member/departure.h"
#include "walrus/cluster/member/disks/space_monitor.h"
#include "walrus/cluster/member/health/health_reporter.h"
#include "walrus/cluster/member/jobs.h"
#include "walrus/cluster/member/joining/admission.h"
#include "walrus/cluster/member/joining/claims.h"
#include "walrus/cluster/member/joining/voter_changes.h"
#include "walrus/cluster/member/member.h"
#include "walrus/cluster/member/member_file.h"
#include "walrus/cluster/member/min_in_sync_restorer.h"
#include "walrus/cluster/member/operators.h"
#include "walrus/cluster/member/proposals.h"
#include "walrus/cluster/member/raft_host.h"
#include "walrus/cluster/member/segment_host.h"
#include "walrus/cluster/member/shards/shard_set.h"
#include "walrus/cluster/member/version_upgrade.h"
#include "walrus/cluster/member/wake.h"
#include "walrus/cluster/segments/repair/rate_meter.h"
#include "walrus/net/seldom.h"

namespace walrus::member {

class ClusterMember::Impl final : public StateMachine {
public:
    Impl(MemberOptions options, net::Loop& loop, net::Transport& transport);
    ~Impl() override;

    Status open(MemberFile file);
    Status close();

    // --- StateMachine ---
    void apply(const raft::Entry& command) override;
    const cluster::ClusterState& state() const override { return state_; }
    cluster::ClusterState replace_state(cluster::ClusterState state) override;

private:
    friend class ClusterMember;

    bool running() const { return !closed_ && !failed_; }
    Status open_hosts();
    // Opens the stores, and makes the placement of their replicas durable.
    Result<StoreParts> open_disks();
    void make_shards();
    // Returns the sum over all shards.  That of another shard can be two ticks old.
    StorageStatus storage_status() const;
    void make_parts();
    void make_operators();
    void make_scrubber();
    void stop_listening();
    void start_timer();
    void tick();
    // Returns the time at which a new proposal fails.  It is later while the disks are slow,
    // because every command would otherwise time out shortly before it is applied.
    std::uint64_t proposal_deadline_ms() const;
    // Ticks Raft and the main shard, and passes the health of the disks and brokers between them.
    void tick_cores(std::uint64_t wall_ms);
    void turn();
    Status work(SegmentEffects& effects);
    void tell(SegmentEffects& effects);
    // After a snapshot was installed, marks the next slice of its partitions as changed.
    void announce_partitions();
    void notice_leader();
    void receive(net::PeerId from, std::uint8_t channel, const Payload& frame);
    void log_bad_frame(net::PeerId from, const Error& error);
    void lost(net::PeerId peer);
    void claimed(const net::PeerClaim& claim);
    void register_self();
    // Registers once the current metadata counts no replica that this broker lacks.
    void register_after_audit();
    void propose_registration();
    // Stores this broker's rack if the metadata has another one.
    void announce_rack();
    void announce_metadata_limit();
    // Returns false, and logs the cause, if the command's entries would exceed the metadata limit.
    bool fits_into_memory(const cluster::CommandBody& body);
    // As the Raft leader, gives a new cluster or older data the version of the member file.
    void propose_first_version();
    // Makes the member file of older data require this release.  Returns true once that is durable.
    bool exclude_older_releases();
    // Returns true if a broker that supports versions up to `max_version` may be a peer.
    bool accepts_peer(net::PeerId peer, cluster::ClusterVersion max_version);
    // Makes the member file require `version`.  Returns true once that is durable.
    bool require_in_file(cluster::ClusterVersion version);
    void fail(const Error& error);

    // Peers: what the state says about the nodes, for the transport and the file.
    void notice_nodes();
    void drop_departed();
    void write_file();
    // Moves partitions off failed disks, and starts recording a changed placement.
    void notice_disks();

    const std::unique_ptr<env::Env> disk_;  // It is options_.env.
    const MemberOptions options_;
    net::Loop& loop_;
    PlausibleTime calendar_;  // Retention goes by it.
    net::Transport& transport_;
    MemberWatcher* watcher_ = nullptr;  // It is set before the first turn().
    MemberFile file_;
    bool was_alone_at_start_ = false;
    // When the brokers joined that were not in the cluster at the start of this run.
    std::map<cluster::NodeId, std::uint64_t> joined_ms_;
    net::Seldom log_limiter_;
    cluster::BootId boot_ = 0;
    cluster::ClusterState state_;
    Trace trace_;
    const std::shared_ptr<Wake> wake_;
    Jobs jobs_;
    std::unique_ptr<RaftHost> raft_;
    std::optional<ReplicaPlacement> placement_;
    std::unique_ptr<SegmentHost> segments_;
    std::optional<ShardSet> shards_;
    std::optional<SpaceMonitor> space_monitor_;
    std::optional<Calls> calls_;
    std::optional<Proposals> proposals_;
    std::optional<Admission> admission_;
    std::optional<VoterChanges> voter_changes_;
    std::optional<Departure> departure_;
    std::optional<Calls> operator_calls_;
    std::optional<Scrubber> scrubber_;
    std::optional<Operators> operators_;
    std::optional<Claims> claims_;
    std::optional<HealthReporter> health_reporter_;
    MinInSyncRestorer min_in_sync_restorer_;
    std::optional<VersionUpgrade> version_upgrade_;
    cluster::RepairRateMeter repair_rate_;

    net::TimerId timer_ = 0;
    std::uint64_t ticks_ = 0;
    bool closed_ = false;
    bool failed_ = false;
    bool registered_ = false;      // This run, as far as applied here.
    bool registering_ = false;     // Proposed.
    bool awaits_version_ = false;  // The registration waits until the state is served.
    bool has_old_file_ = false;    // The member file on the disk is below kMinServedVersion.
    std::uint64_t next_version_tick_ = 0;  // propose_first_version() does nothing before this tick.
    bool leads_ = false;
    raft::NodeId leader_ = raft::kNobody;
    raft::Term leader_term_ = 0;
    std::map<cluster::NodeId, std::uint64_t> departing_;  // Removed ones, since which tick.
    bool nodes_changed_ = true;
    bool file_busy_ = false;
    bool file_failed_ = false;  // The last attempt to write the file failed.
    bool file_stale_ = false;
    // These callbacks wait until the member file has recorded that version of the placement.
    std::multimap<std::uint64_t, std::function<void(Status)>> awaiting_placement_;

    // To be told at the end of the turn.
    std::set<cluster::TopicId> changed_topics_;
    bool state_replaced_ = false;
    std::optional<cluster::TopicId> next_to_announce_;  // See announce_partitions().
    cluster::Index announced_index_ = 0;  // The applied index that the watcher has heard of.
    bool controller_changed_ = false;
    std::vector<std::function<void()>> answers_;
    bool raft_is_delayed_ = false;  // MemberOptions::may_flush has held back its last flush.
    std::unique_ptr<SegmentEffects> spare_effects_;  // Memory for the next turn.

    std::set<net::PeerId> accused_;  // Peers whose bad frames were logged.
};

}  // namespace walrus::member
