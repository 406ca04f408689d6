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
#include "walrus/cluster/member/trace.h"
#include "walrus/cluster/metadata/cluster_state.h"
#include "walrus/cluster/segments/output.h"
#include "walrus/cluster/segments/repair/options.h"
#include "walrus/cluster/store/replica_limit.h"
#include "walrus/net/loop.h"
#include "walrus/net/peers/transport.h"
#include "walrus/wal/options.h"
#include "walrus/wal/wal.h"

namespace walrus::member {

struct MemberOptions {
    std::string directory;  // Of this node's part of the cluster alone.
    cluster::NodeId id = cluster::kNobody;
    // How others and clients reach it; registered with the cluster at every start.
    std::string peer_address;  // "host:port", of the transport.
    std::string text_address;
    std::string kafka_address;
    std::string rack = {};

    std::uint64_t tick_ms = 50;  // Of Raft and of the segments.
    std::uint32_t election_ticks = 10;
    std::uint32_t suspect_ticks = 10;   // A node that is silent for so long is taken for dead.
    std::uint32_t monitor_ticks = 200;  // Limits, repair, retention.
    cluster::RepairOptions repair = {};
    std::uint64_t propose_timeout_ms = 5'000;
    std::uint64_t producer_id_expiration_ms = 86'400'000;  // As in cluster::SegmentNodeOptions.
    std::uint64_t ring_size_bytes = 32 << 20;              // Of the records' log.
    std::uint64_t log_file_bytes = 64 << 20;
    std::uint64_t max_segment_replicas = replica_store::kDefaultMaxSegmentReplicas;
    wal::ReadCache* read_cache = nullptr;      // As in wal::Options.
    std::uint64_t read_ahead_bytes = 4 << 20;  // As in wal::Options.
    // Acknowledged batches that all leaders together keep for slow followers.  0: no limit.
    std::uint64_t max_follower_lag_bytes = 0;
    std::uint32_t sort_percent = 10;          // As in wal::Options.
    std::uint64_t rewrite_backlog_bytes = 0;  // As in wal::Options.
    std::uint64_t sync_interval_ms = 200;     // For the durability class os-interval.
    wal::Backend backend = wal::Backend::kAuto;
    // With kInline everything that was submitted is made durable, on the loop, a post later: for
    // deterministic tests.
    wal::Threading threading = wal::Threading::kBackground;
    // These three as in replica_store::Options.
    std::int64_t (*latest_ms)(std::string_view data) = nullptr;
    std::string adopted_directory = {};
    cluster::ProducerStamp (*stamp_of)(std::string_view data) = nullptr;
    std::uint64_t snapshot_entries = 10'000;  // Between two snapshots of a small metadata state.
    std::uint64_t join_timeout_ms = 10'000;
    bool is_new = false;  // The cluster was made for this run, on an empty disk (claims.h).
    // The highest cluster version that this broker supports.  Only tests change it.
    cluster::ClusterVersion max_cluster_version = cluster::kMaxClusterVersion;
    // The cluster version is not raised while this broker runs.  A new cluster starts at version 1.
    bool hold_cluster_version = false;

    // Blocking reads run here and come back by themselves; null: in place.
    std::function<void(std::function<void()>)> run_elsewhere;
    // The seams; null means the real one.  They outlive the member.
    env::Env* env = nullptr;
    Clock* clock = nullptr;
    Random* random = nullptr;
};

// What a member knows that the directory did not say.
struct MemberIdentity {
    std::uint64_t cluster = 0;  // Drawn when the cluster was made.
    cluster::NodeId node = cluster::kNobody;
};

// A batch as a consumer gets it.
struct ReadBatch {
    Offset offset = {};
    std::uint32_t records = 0;
    cluster::SegmentNumber segment = 0;
    Payload data = {};
};

// No record in [from, to) of a topic has a later time.
struct TimedStretch {
    Offset from = {};
    Offset to = {};
    std::uint64_t size_bytes = 0;
    std::int64_t latest_ms = 0;
};

// What goes on in this node, for who builds upon it.  Called on the loop, between the machines'
// steps: they may be called back at once.
class MemberWatcher {
public:
    virtual ~MemberWatcher() = default;
    // The topic is new, gone, or changed (segments, leader, configuration).
    virtual void topic_changed(cluster::TopicId topic) = 0;
    // A snapshot was installed, so everything may have changed.  topic_changed() follows, in
    // slices, for each partition that exists, but not for those that are gone.  Neither is called
    // for the state with which the member was opened.
    virtual void state_replaced() = 0;
    // More of this segment can be read from this node's copy.
    virtual void readable(const cluster::SegmentKey& key) = 0;
    // This node leads the metadata log, or no longer.
    virtual void controller_changed() = 0;
    // What this node shall write waits from now on, until its disk has space again.
    virtual void space_is_gone() {}
    // The node cannot go on (a failed write); the process must end.
    virtual void failed(const Error& error) = 0;
};

using ProposeCallback = std::function<void(Result<cluster::CommandResult>)>;
using AppendCallback = std::function<void(const cluster::AppendDone&)>;
using ConfirmCallback = std::function<void(const cluster::ReadDone&)>;
using ReadCallback = std::function<void(Result<std::vector<ReadBatch>>)>;
using CallCallback = std::function<void(Result<std::string>)>;

// What an operator may want.  Each is safe to ask for again.
enum class OperationKind : std::uint8_t {
    kDrain,               // `node` leads nothing and gets nothing new, but serves what it has.
    kUndrain,             // It is a full member again.
    kRemove,              // Its copies go elsewhere, then it goes for good.
    kTransferTopic,       // `node` (or anybody) leads `topic` from now on.
    kTransferController,  // `node` leads the metadata.
    kRepair,              // Missing copies are made now, and not at the next look.
    kUncleanSeal,         // `topic` gives up what only unreachable copies may have.
};
struct Operation {
    OperationKind kind = OperationKind::kDrain;
    cluster::NodeId node = cluster::kNobody;
    std::string topic = {};   // As the metadata names it.
    std::string reason = {};  // Of an unclean seal; recorded.
};
using OperationCallback = std::function<void(Result<std::string>)>;

// All on the loop.  Callbacks run once, on the loop, perhaps before the call returns; those of a
// member that is destroyed never do.
class ClusterMember {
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
    // Recovers and begins to take part.  Blocks for the recovery.  `loop`, `transport` and
    // `watcher` outlive the member.
    static Result<std::unique_ptr<ClusterMember>> open(const MemberOptions& options,
                                                       net::Loop& loop, net::Transport& transport,
                                                       MemberWatcher& watcher);
    ~ClusterMember();
    // Before close(), so that clients notice little: others take over what this node leads; it is
    // live again at its next start.  kTimeout: not all of it, and close() is safe all the same.
    void step_aside(std::uint64_t timeout_ms, std::function<void(Status)> done);
    // Makes everything durable and stops taking part.  Who leads the metadata says goodbye.
    Status close();

    // --- metadata ---
    MemberIdentity identity() const;
    cluster::LeaderId self() const;              // Node and boot id.
    const cluster::ClusterState& state() const;  // As far as applied here.
    cluster::NodeId controller() const;          // kNobody: none is known.
    // Returns true if the broker's process has ended or its heartbeats have been missing for about
    // two seconds.  Unlike the broker's state in the metadata, this needs no Raft quorum.
    bool is_unreachable(cluster::NodeId node) const;
    // Returns true if `follower` was absent and still lacks records of some open segment that
    // `leader` leads.  The answer may be about a second old.
    bool is_lagging(cluster::NodeId leader, cluster::NodeId follower) const;
    // Returns the brokers for which that is true with any leader.
    std::vector<cluster::NodeId> lagging_followers() const;
    // Another node that was in the cluster when this run began.
    bool knew_at_start(cluster::NodeId node) const;
    bool was_alone_at_start() const;
    // Commits a command and applies it here.  From any node.  kTimeout: the outcome is unknown;
    // commands are idempotent or compare, so the caller looks at state() and asks again.
    void propose(cluster::CommandBody body, ProposeCallback done);
    // Returns the Raft term in which this broker is the controller, or one that it never leads.
    std::uint64_t controller_term() const;
    // Like propose(), but the command is never applied after a command of a later controller.
    // kNotLeader: `term` has ended, and the outcome is unknown.  A `term` of 0 sets no condition.
    void propose_in_term(std::uint64_t term, cluster::CommandBody body, ProposeCallback done);
    // state() then holds everything that was committed before this call.  kTimeout.
    void read_barrier(std::function<void(Status)> done);

    // --- records ---
    // The batch's data is kept, not copied.  Not the topic's leader: kNotLeader in the outcome.
    void append(cluster::TopicId topic, cluster::Batch batch, AppendCallback done);
    // Where it was committed, within this call (cluster::DirectAppend); its data is not kept, and
    // the watcher is not told that it is readable.  Nothing: append() has to take it.
    std::optional<Offset> append_now(cluster::TopicId topic, const cluster::Batch& batch);
    // The high watermark, confirmed by the ack quorum; leader only.
    void confirm_read(cluster::TopicId topic, ConfirmCallback done);
    // Leader only: the open segment ends soon, and this node leads the next.
    void roll_over(cluster::TopicId topic);
    // Behind the last batch that was appended, committed or not.  Null: this node does not lead the
    // topic, or not yet.  Valid until the next call.
    const cluster::ProducerTable* producers(cluster::TopicId topic) const;
    // Returns the transactions as of readable_end(), from this broker's replica of the last
    // segment. Returns null if that replica has no records yet.  Valid until the next call.
    const records::TransactionLedger* replica_transactions(cluster::TopicId topic) const;
    // Returns the end of this broker's replica of the last segment, committed or not.  Returns
    // nothing if the broker has no sound replica of it.
    std::optional<Offset> replica_end(cluster::TopicId topic) const;
    // One past the last record that this node's own copies can serve.
    Offset readable_end(cluster::TopicId topic) const;
    // Whole batches of this node's own copies, from the one that holds `from`: at least one, at
    // most about `max_bytes`.  kOutOfRange: not here (below the start, beyond what is readable, or
    // no copy of that segment).  kCorruption, kIo.
    void read(cluster::TopicId topic, Offset from, std::uint64_t max_bytes, ReadCallback done);
    // What this node's own copies know of times, from the topic's start on.
    std::vector<TimedStretch> times(cluster::TopicId topic) const;

    // --- between nodes ---
    // A request to another node's handler, or this one's.  kTimeout: the outcome is unknown.
    void call(cluster::NodeId to, std::string request, std::uint64_t timeout_ms, CallCallback done);
    using CallHandler = std::function<void(cluster::NodeId from, std::string_view request,
                                           std::function<void(std::string)> answer)>;
    void set_call_handler(CallHandler handler);

    // --- operators ---
    // From any node; the answer says what was done.  kNotFound: no such node or topic;
    // kInvalidArgument: it must not be; kBusy: not as things are; kTimeout: it goes on, or did not
    // begin: ask again.
    void operate(Operation operation, std::uint64_t timeout_ms, OperationCallback done);
    // Leader of the metadata only; others are told kNotLeader.  The node must hold no copies.
    void remove_member(cluster::NodeId node, std::function<void(Status)> done);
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
    // What this node shall write waits until its disk has space again.
    bool out_of_space() const;
    // kNoSpace, with the cause, while out_of_space() is true.
    Status space() const;
    // kNoSpace: this broker has reached its limit of segment replicas in that durability class.
    Status check_replica_capacity(cluster::Durability durability) const;
    // The same for an append to `topic`, which needs no capacity if its open segment is stored
    // here.
    Status check_replica_capacity(const cluster::Topic& topic) const;
    replica_store::ReplicaUsage replica_usage() const;
    // By the names of their classes, and "meta", that of the metadata.
    std::vector<std::pair<std::string, wal::Stats>> logs() const;
    std::uint64_t cold_reads() const;  // Reads of records that went to the disk.
    // When batches passed which point (trace.h).
    Trace& trace();
    // This node's copies that cannot be read whole, and are not replaced yet.
    std::size_t damaged_copies() const;
    cluster::RepairStats repair_stats() const;  // Of this broker.
    cluster::RepairRate repair_rate() const;    // Of the whole cluster.

private:
    class Impl;
    explicit ClusterMember(std::unique_ptr<Impl> impl);
    std::unique_ptr<Impl> impl_;
};

}  // namespace walrus::member
