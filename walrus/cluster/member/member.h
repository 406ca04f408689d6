// ClusterMember: a node of a cluster in a real process.
//
//   net::Transport <-> RaftHost    -> raft::Raft            -> raft_storage  (metadata)
//                  <-> SegmentHost -> cluster::SegmentNode  -> replica_store (records)
//                  <-> calls between nodes (forwarding)
//
// It drives the pure machines: persists, then sends, then applies; ticks; carries what was durable
// back to the loop.  What topics mean to clients is told elsewhere (broker/cluster_broker.h).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/cluster/member/disks/replica_location.h"
#include "walrus/cluster/member/partition_host.h"
#include "walrus/cluster/member/scrub/scrub_types.h"
#include "walrus/cluster/member/shards/shard_link.h"
#include "walrus/cluster/metadata/cluster_state.h"
#include "walrus/cluster/segments/balancing/load_options.h"
#include "walrus/cluster/segments/output.h"
#include "walrus/cluster/segments/producer_limit.h"
#include "walrus/cluster/segments/repair/options.h"
#include "walrus/cluster/segments/send_window.h"
#include "walrus/cluster/store/disk_budget.h"
#include "walrus/cluster/store/replica_limit.h"
#include "walrus/net/loop.h"
#include "walrus/net/peers/transport.h"
#include "walrus/wal/options.h"
#include "walrus/wal/wal.h"

namespace walrus::cluster {
class ClusterHealth;
struct LoadBalanceStats;
}  // namespace walrus::cluster

namespace walrus::member {

class HealthReporter;

struct MemberOptions {
    std::string directory;  // Of this node's part of the cluster alone.
    // Further directories for replicas.  They are numbered from 1, and `directory` is number 0.
    std::vector<std::string> extra_directories = {};
    // The stores that cannot be found are forgotten for good, and empty directories get new ones.
    bool forgets_offline_stores = false;
    cluster::NodeId id = cluster::kNobody;
    // How others and clients reach it; registered with the cluster at every start.
    std::string peer_address;  // "host:port", of the transport.
    std::string text_address;
    std::string kafka_address;
    std::string rack = {};
    std::uint64_t metadata_limit_bytes = UINT64_MAX;  // See metadata/metadata_size.h.

    std::uint64_t tick_ms = 50;  // Of Raft and of the segments.
    std::uint32_t election_ticks = 10;
    std::uint32_t suspect_ticks = 10;   // A node that is silent for so long is taken for dead.
    std::uint32_t monitor_ticks = 200;  // Limits, repair, retention.
    cluster::RepairOptions repair = {};
    cluster::LoadBalanceOptions load_balance = {};
    std::uint64_t propose_timeout_ms = 5'000;
    std::uint64_t producer_id_expiration_ms = 86'400'000;  // As in cluster::SegmentNodeOptions.
    std::uint64_t ring_size_bytes = 32 << 20;              // Of the records' log.
    std::uint64_t log_file_bytes = 64 << 20;
    std::uint64_t max_segment_replicas = replica_store::kDefaultMaxSegmentReplicas;
    wal::ReadCache* read_cache = nullptr;      // As in wal::Options.
    std::uint64_t read_ahead_bytes = 4 << 20;  // As in wal::Options.
    // Acknowledged batches that all leaders together keep for slow followers.  0: no limit.
    std::uint64_t max_follower_lag_bytes = 0;
    std::shared_ptr<cluster::ProducerBudget> producer_budget = {};  // All shards share it, if set.
    std::uint32_t sort_percent = 10;                                // As in wal::Options.
    std::uint64_t rewrite_backlog_bytes = 0;                        // As in wal::Options.
    std::uint64_t sync_interval_ms = 200;  // For the durability class os-interval.
    wal::Backend backend = wal::Backend::kAuto;
    // With kInline everything that was submitted is made durable, on the loop, a post later: for
    // deterministic tests.
    wal::Threading threading = wal::Threading::kBackground;
    // These three as in replica_store::Options.
    std::int64_t (*latest_ms)(std::string_view data) = nullptr;
    std::string adopted_directory = {};
    cluster::ProducerStamp (*stamp_of)(std::string_view data) = nullptr;
    std::uint64_t snapshot_entries = 10'000;  // Between two snapshots of a small metadata state.
    cluster::SendWindowOptions send_window = {};  // For each peer.
    // With inline threading, a store is flushed only if this function returns true for its
    // directory, so that a simulation can delay it.  It is asked again by the next tick.
    std::function<bool(const std::string& directory)> may_flush = [](const std::string&) {
        return true;
    };
    std::uint64_t join_timeout_ms = 10'000;
    bool is_new = false;  // The cluster was made for this run, on an empty disk (claims.h).
    // The highest cluster version that this broker supports.  Only tests change it.
    cluster::ClusterVersion max_cluster_version = cluster::kMaxClusterVersion;
    // The cluster version is not raised while this broker runs.  A new cluster and older data
    // still get `max_cluster_version`.
    bool hold_cluster_version = false;
    ShardOptions shards = {};
    ScrubOptions scrub = {};

    // Measures the disk of a directory.  It may block, and any thread may call it.  If it is null,
    // the broker keeps no reserve and writes until the disk is exhausted.
    std::function<env::DiskSpace(const std::string& directory)> disk_space = {};
    std::uint64_t disk_reserve_bytes = 0;  // See replica_store::DiskBudget.
    // Blocking reads run here and come back by themselves; null: in place.
    std::function<void(std::function<void()>)> run_elsewhere;
    // The seams; null means the real one.  They outlive the member.
    env::Env* env = nullptr;
    Clock* clock = nullptr;
    Random* random = nullptr;
    bool sparse_files = false;  // See wal::Options.
};

// What a member knows that the directory did not say.
struct MemberIdentity {
    std::uint64_t cluster = 0;  // Drawn when the cluster was made, or last recovered.
    cluster::NodeId node = cluster::kNobody;
    std::vector<std::uint64_t> former_clusters = {};  // Only identify() fills it in.
};

// What an operator may want.  Each is safe to ask for again.
enum class OperationKind : std::uint8_t {
    kDrain,               // `node` leads nothing and gets nothing new, but serves what it has.
    kUndrain,             // It is a full member again.
    kRemove,              // Its copies go elsewhere, then it goes for good.
    kTransferTopic,       // `node` (or anybody) leads `topic` from now on.
    kTransferController,  // `node` leads the metadata.
    kRepair,              // Missing copies are made now, and not at the next look.
    kUncleanSeal,         // `topic` gives up what only unreachable copies may have.
    // The result of these two is an encoded ScrubStatus.
    kStartScrub,   // `node` starts a scrub pass.
    kScrubStatus,  // `node` reports its progress.
    kBalancePlan,  // The controller returns an encoded BalanceReport.
};
struct Operation {
    OperationKind kind = OperationKind::kDrain;
    cluster::NodeId node = cluster::kNobody;
    std::string topic = {};                        // As the metadata names it.
    std::string reason = {};                       // Of an unclean seal; recorded.
    std::optional<std::uint64_t> rate_bytes = {};  // Overrides the rate for one scrub pass.
    // The brokers that an unclean seal gives up.  By default, they are the brokers that the
    // partition's last segment waits for.
    std::optional<std::vector<cluster::NodeId>> brokers = {};
    bool is_preview = false;  // The unclean seal only returns an encoded SealPreview.
};
using OperationCallback = std::function<void(Result<std::string>)>;

// All on the loop.  Callbacks run once, on the loop, perhaps before the call returns; those of a
// member that is destroyed never do.
class ClusterMember final : public PartitionHost {
public:
    // What is in the directory.  Nothing: no member was made there yet.
    static Result<std::optional<MemberIdentity>> identify(const MemberOptions& options);
    // Makes the first member of a new cluster.  kAlreadyExists: one is there.
    static Status bootstrap(const MemberOptions& options);
    // One there was cut off: it must be done again.
    static Result<bool> is_bootstrapping(const MemberOptions& options);
    // Asks the nodes at `addresses`, and whom they name, to take this one in, and makes the member.
    // kAlreadyExists: a member is there, or the id is taken; kTimeout, kIo: nobody took it in;
    // kUnsupported: it speaks another version.
    static void join(const MemberOptions& options, std::vector<std::string> addresses,
                     net::Loop& loop, net::Transport& transport, std::function<void(Status)> done);
    // Recovers and begins to take part.  Blocks for the recovery.  `loop` and `transport`
    // outlive the member.
    static Result<std::unique_ptr<ClusterMember>> open(const MemberOptions& options,
                                                       net::Loop& loop, net::Transport& transport);
    // Must be called after open(), before the loop runs again.  `watcher` outlives the member.
    void set_watcher(MemberWatcher& watcher);
    ~ClusterMember() override;
    // Before close(), so that clients notice little: others take over what this node leads; it is
    // live again at its next start.  kTimeout: not all of it, and close() is safe all the same.
    void step_aside(std::uint64_t timeout_ms, std::function<void(Status)> done);
    // Makes everything durable and stops taking part.  Who leads the metadata says goodbye.
    Status close();
    // Returns the time at which a write that starts now has timed out.  Slow disks extend it.
    std::uint64_t write_deadline_ms() const;

    // --- PartitionHost, for the main shard ---
    cluster::NodeId controller() const override;
    std::vector<cluster::NodeId> voters() const override;
    bool is_unreachable(cluster::NodeId node) const override;
    bool is_lagging(cluster::NodeId leader, cluster::NodeId follower) const override;
    bool is_newcomer(cluster::NodeId node) const override;
    void propose(cluster::CommandBody body, ProposeCallback done) override;
    void read_barrier(std::function<void(Status)> done) override;
    void call(cluster::NodeId to, std::string request, std::uint64_t timeout_ms,
              CallCallback done) override;
    void read(cluster::TopicId topic, Offset from, std::uint64_t max_bytes,
              ReadCallback done) override;

    // --- shards ---
    // Returns the number of shards besides the main shard.  They are numbered from 1.
    std::uint32_t shard_count() const;
    // Returns the number of the partition's shard, which is 0 for the main shard.
    std::uint32_t shard_of(cluster::TopicId topic) const;
    ShardLink shard_link(std::uint32_t number);

    // --- data directories, by their numbers in MemberOptions ---
    ReplicaLocation locate(cluster::TopicId topic) const;
    DirectoryStatus directory_status() const;
    // Starts moving this broker's replicas of the partition.  `done` runs once the request is
    // durable.  kIo: one of the two directories is offline.  kBusy: the broker is still starting.
    // kUnsupported: the cluster version is below 5.
    void move_replicas(const cluster::Topic& partition, std::uint32_t directory,
                       std::function<void(Status)> done);

    // --- metadata ---
    MemberIdentity identity() const;
    // Returns the brokers for which is_lagging() is true with any leader.
    std::vector<cluster::NodeId> lagging_followers() const;
    bool was_alone_at_start() const;
    // Returns true if the controller is going to make this broker a voter, until that is committed.
    bool awaits_promotion() const;
    // Returns the Raft term in which this broker is the controller, or one that it never leads.
    std::uint64_t controller_term() const;
    // Like propose(), but the command is never applied after a command of a later controller.
    // kNotLeader: `term` has ended, and the outcome is unknown.  A `term` of 0 sets no condition.
    void propose_in_term(std::uint64_t term, cluster::CommandBody body, ProposeCallback done);

    // --- health ---
    const cluster::ClusterHealth& health() const;
    const HealthReporter& health_report() const;

    // --- between nodes ---
    using CallHandler = std::function<void(cluster::NodeId from, std::string_view request,
                                           std::function<void(std::string)> answer)>;
    void set_call_handler(CallHandler handler);

    // --- operators ---
    // From any node; the answer says what was done.  kNotFound: no such node or topic;
    // kInvalidArgument: it must not be; kBusy: not as things are; kTimeout: it goes on, or did not
    // begin: ask again.
    void operate(Operation operation, std::uint64_t timeout_ms, OperationCallback done);
    // Voters and learners of the metadata log, for status pages.
    struct MetadataFacts {
        std::uint64_t term = 0;
        std::uint64_t commit_index = 0;
        std::uint64_t applied_index = 0;
        std::vector<cluster::NodeId> voters = {};
        std::vector<cluster::NodeId> learners = {};
        // Up to which index each node has the log, itself included; only the leader knows.
        std::map<cluster::NodeId, std::uint64_t> replicated = {};
        std::uint64_t log_entries = 0;      // The number of entries that this broker keeps.
        std::uint64_t snapshot_bytes = 0;   // The size of this broker's newest snapshot.
        std::uint64_t snapshots_taken = 0;  // Since this broker started.
    };
    MetadataFacts metadata_facts() const;
    // kNoSpace, with the cause, while any disk is full or the metadata log waits for disk space.
    Status space() const;
    // Returns the balance of the disk that is closest to its reserve.
    replica_store::DiskBalance disk_balance() const;
    using PartitionHost::check_replica_capacity;
    // kNoSpace: this broker has reached its limit of segment replicas in that durability class.
    Status check_replica_capacity(cluster::Durability durability) const;
    replica_store::ReplicaUsage replica_usage() const;
    const cluster::ProducerBudget* producer_budget() const;  // It is null if there is none.
    // By the names of their classes, and "meta", that of the metadata.
    std::vector<std::pair<std::string, wal::Stats>> logs() const;
    std::size_t wal_count() const;     // Counts the WALs of all stores, but not the metadata log.
    std::uint64_t cold_reads() const;  // Reads of records that went to the disk.
    // This node's copies that cannot be read whole, and are not replaced yet.
    std::size_t damaged_copies() const;
    ScrubStatus scrub_status() const;
    cluster::RepairStats repair_stats() const;  // Of this broker.
    cluster::RepairRate repair_rate() const;    // Of the whole cluster.
    const cluster::LoadBalanceStats& load_balance_stats() const;

private:
    class Impl;
    bool is_running() const override;
    bool is_metadata_log_full() const override;
    explicit ClusterMember(std::unique_ptr<Impl> impl);
    std::unique_ptr<Impl> impl_;
};

}  // namespace walrus::member
