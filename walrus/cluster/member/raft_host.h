// RaftHost: the metadata log of a node, Raft with its store, driven on the loop.
//
// Persists, then sends promises, then applies.  The order is that of raft.h.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/cluster/member/channels.h"
#include "walrus/cluster/member/jobs.h"
#include "walrus/cluster/member/snapshots/snapshot_taker.h"
#include "walrus/cluster/member/snapshots/snapshot_transfer.h"
#include "walrus/net/peers/transport.h"
#include "walrus/raft/raft.h"
#include "walrus/raft/storage/storage.h"

namespace walrus::member {

// What committed commands mean.
class StateMachine {
public:
    virtual ~StateMachine() = default;
    virtual void apply(const raft::Entry& command) = 0;
    virtual const cluster::ClusterState& state() const = 0;
    // Replaces everything that was applied so far, and returns the old state for the caller to
    // free.
    virtual cluster::ClusterState replace_state(cluster::ClusterState state) = 0;
};

struct RaftHostOptions {
    raft_storage::Options store;
    raft::Options raft;
    raft::Index snapshot_entries = 10'000;  // As `min_entries` of SnapshotTaker.
    std::uint64_t read_timeout_ticks = 100;
    std::function<void()> wake;  // A job has left something for work().
};

// All on the loop.  After calls that may cause effects, work() must follow.
class RaftHost {
public:
    // Recovers the store, and gives `machine` the state after the last entry that the store knows
    // to be committed.  All references outlive the host.
    static Result<std::unique_ptr<RaftHost>> open(RaftHostOptions options, StateMachine& machine,
                                                  net::Transport& transport, Jobs& jobs,
                                                  Random& random);

    void tick();
    // The process of another node has ended, says the network.
    void lost(net::PeerId node);
    // kCorruption: no message of `from`; it was dropped.
    Status receive(net::PeerId from, std::string_view frame);
    // Does the work that is due.  Applies only a slice of a long backlog, and calls `wake` for the
    // rest.  An error: the node cannot go on.
    Status work();

    Result<raft::Proposed> propose(Payload command) { return raft_->propose(std::move(command)); }
    // `done` is called inside work(), tick() or never: when the machine has applied everything that
    // was committed before this call, or with kTimeout.
    void read_barrier(std::function<void(Status)> done);

    bool leads() const { return raft_->role() == raft::Role::kLeader; }
    bool out_of_space() const { return out_of_space_; }
    void set_low_on_space(bool is_low) { store_->set_low_on_space(is_low); }
    bool admit_proposals() { return taker_->admit_proposals(sender_->is_sending()); }
    void note_failover() { taker_->note_failover(); }
    raft::Raft& raft() { return *raft_; }
    const raft::Raft& raft() const { return *raft_; }
    const raft_storage::Storage& store() const { return *store_; }
    raft::Index applied_index() const { return applied_; }
    // Returns true if this broker's loading of a snapshot has advanced since the last tick.
    bool take_snapshot_progress() { return loader_->take_progress(); }
    std::uint64_t snapshots_taken() const { return taker_->snapshots_taken(); }

    // Something waits for the disk, with Threading::kInline for flush().  A batch that writes
    // nothing can wait too, behind the record of a saved snapshot.
    bool unsynced() const { return !promises_.empty() || store_->is_writing_checkpoint(); }
    // A full disk is no error.
    Status flush();
    // Tells the best voter to take over, when this node leads.  It may not hear it.
    void hand_over();
    Status close() { return store_->close(); }

private:
    RaftHost(RaftHostOptions options, StateMachine& machine, net::Transport& transport, Jobs& jobs)
        : options_(std::move(options)), machine_(machine), transport_(transport), jobs_(jobs) {}

    Status open_all(Random& random);
    // Builds the state from the newest snapshot and the committed entries after it.
    Status recover_state();
    // Replaces the state by the snapshot that was received.
    void install(raft::Index index);
    void stand_for_election();
    Status take(raft::Ready ready);
    Status submit_waiting();
    void release_promises();
    void send(const std::vector<raft::Message>& messages);
    // Applies the next slice of the committed entries.
    void apply_slice();
    // Success too when the disk is full: then the thing is tried again.
    static Status unless_full(const Status& status);

    // raft_reads.cc
    void ask_reads();
    void settle_reads();
    void tick_reads();

    struct Promise {
        std::uint64_t batch = 0;
        std::vector<raft::Message> messages;
    };
    // Barriers that are asked for together.
    struct Reads {
        std::vector<std::function<void(Status)>> done;
        std::uint64_t began_tick = 0;
        std::uint64_t asked_tick = 0;
        std::optional<raft::Index> index = {};  // Confirmed: wait until this is applied.
    };

    const RaftHostOptions options_;
    StateMachine& machine_;
    net::Transport& transport_;
    Jobs& jobs_;
    std::unique_ptr<raft_storage::Storage> store_;
    std::optional<raft::Raft> raft_;
    raft::Index applied_ = 0;
    raft::Index applicable_ = 0;  // Entries up to it are committed, and durable on this broker.
    bool out_of_space_ = false;
    std::uint64_t retried_tick_ = 0;   // The last tick in which a full disk was tried again.
    std::deque<raft::Ready> waiting_;  // Until the store can take them without blocking.
    std::deque<Promise> promises_;     // Submitted, not durable.
    std::uint64_t persisted_ = 0;
    std::uint64_t ticks_ = 0;
    raft::NodeId lost_leader_ = raft::kNobody;  // Not replaced yet.
    std::uint64_t lost_tick_ = 0;

    std::unique_ptr<SnapshotTaker> taker_;
    std::unique_ptr<SnapshotSender> sender_;
    std::unique_ptr<SnapshotLoader> loader_;
    std::optional<Error> failed_;  // Found by a job.

    std::map<raft::ReadId, Reads> reads_;  // Asked.
    std::vector<Reads> unasked_;           // New, or to be asked again.
    std::uint64_t reads_begun_ = 0;
};

}  // namespace walrus::member
