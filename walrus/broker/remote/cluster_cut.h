// ClusterCut: the committed offsets and the ends of all partitions, between two transaction
// commits.
//
// The coordinator delays commits meanwhile.  The cut is valid if no transaction has committed
// between its first and its last step, so its correctness does not depend on that delay.  The
// offsets are taken before the ends, so no group is ahead of its partition.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>

#include "walrus/broker/call_codec.h"
#include "walrus/broker/cancel_scope.h"
#include "walrus/broker/core.h"
#include "walrus/broker/groups/logs/offset_scan.h"
#include "walrus/broker/remote/checkpoint_format.h"
#include "walrus/broker/share/state_client.h"
#include "walrus/broker/transactions/transaction_coordinator.h"

namespace walrus::broker {

struct CutEntry {
    CheckpointPartition partition = {};  // It has the name, the config and the offsets of groups.
    PartitionCut cut = {};
    Offset log_start = {};                          // When the offsets of the groups were taken.
    std::vector<CheckpointNote> share_states = {};  // They were taken at the same time.
    cluster::TopicId first_partition = 0;           // It identifies the topic.
    bool is_offline = false;                        // No leader has reported its end.
};
using CutEntries = std::map<cluster::TopicId, CutEntry>;

// Used on the controller's main loop.  It stops silently when it is destroyed.
class ClusterCut : public std::enable_shared_from_this<ClusterCut> {
public:
    // With `must_finish`, the cut leaves offline partitions out, and delays commits up to its
    // timeout.
    ClusterCut(MainCore& core, TransactionCoordinator& transactions, bool must_finish,
               std::function<void(Result<CutEntries>)> done)
        : core_(core),
          transactions_(transactions),
          must_finish_(must_finish),
          done_(std::move(done)) {}

    void start();

private:
    // Finds the partitions without a leader, because waiting for one would delay commits in vain.
    void check_leaders(cluster::TopicId next, std::size_t cost);
    // Waits until two successive stamps are equal, so that no commit is in flight.
    void await_quiet(std::optional<std::uint64_t> hold_ms);
    // Returns true if every commit in progress waits for an offline partition, and notes the other
    // partitions of those transactions.  An offline coordinator log may have any commit.
    bool are_commits_settled(const CommitActivity& activity);
    void copy_offsets(cluster::TopicId next);
    // Adds the offsets of the groups in coordinator logs.  An offset that has moved there since
    // copy_offsets() is found in one place or in both, and the log has the later value.
    void read_logged_offsets();
    // Replaces the continued states of share groups with those of the coordinator logs.
    void read_share_states();
    void ask_leaders();
    void on_cuts(const Result<std::string>& bytes);
    void verify();
    void end(Result<CutEntries> result);

    MainCore& core_;
    TransactionCoordinator& transactions_;
    const bool must_finish_;
    std::function<void(Result<CutEntries>)> done_;
    std::uint64_t deadline_ms_ = 0;
    bool is_holding_ = false;
    std::optional<std::uint64_t> stamp_;
    CutEntries entries_;
    std::vector<ShareStateKey> continued_;
    std::vector<std::size_t> continued_positions_;  // Their indexes in CutEntry::share_states.
    std::set<cluster::TopicId> missing_;
    std::set<cluster::TopicId> offline_;
    std::set<cluster::TopicId> half_committed_;
    bool lacks_coordinator_ = false;
    std::size_t running_calls_ = 0;
    std::shared_ptr<OffsetScan> scan_;
    CancelScope scope_{*this};
};

}  // namespace walrus::broker
