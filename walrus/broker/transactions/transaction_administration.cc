// What backups, cuts and operators ask of a TransactionCoordinator.
#include <utility>

#include "walrus/broker/core.h"
#include "walrus/broker/transactions/forced_abort.h"
#include "walrus/broker/transactions/logs/logged_transactions.h"
#include "walrus/broker/transactions/logs/transaction_calls.h"
#include "walrus/broker/transactions/transaction_coordinator.h"
#include "walrus/cluster/metadata/segment_list.h"

namespace walrus::broker {

void TransactionCoordinator::hold_commits(std::optional<std::uint64_t> hold_ms,
                                          std::function<void(const CommitActivity&)> done,
                                          bool lists_commits) {
    if (core_.is_closed || core_.member->controller() != core_.self())
        return done({ErrorCode::kNotCoordinator});
    if (hold_ms && is_coordinator())
        hold_.change(false, *hold_ms, core_.loop.now_ms(), [this] { release_commits(); });
    core_.member->read_barrier([this, alive = scope_.token(), hold_ms, lists_commits,
                                done = std::move(done)](const Status& status) {
        if (!status || alive.expired()) return done({ErrorCode::kNotCoordinator});
        if (core_.has_group_logs)
            return hold_commits_in_logs(core_, {.hold_ms = hold_ms, .lists_commits = lists_commits},
                                        done);
        if (!is_coordinator() || stage_ == Stage::kLoading)
            return done({ErrorCode::kNotCoordinator});
        CommitActivity activity{
            committing_ > 0 ? ErrorCode::kConcurrentTransactions : ErrorCode::kNone,
            std::max(epoch_, last_commit_)};
        if (lists_commits)
            for (const auto& [name, active] : active_)
                if (active.stored.state == TransactionState::kCommitting)
                    activity.committing.push_back({active.stored.partitions});
        done(activity);
    });
}

void TransactionCoordinator::hold_commits_briefly(std::uint64_t hold_ms) {
    if (core_.is_closed) return;
    if (core_.has_group_logs)
        return hold_commits_in_logs(core_, {.hold_ms = hold_ms, .is_brief = true},
                                    [](const CommitActivity&) {});
    hold_.change(true, hold_ms, core_.loop.now_ms(), [this] { release_commits(); });
}

void TransactionCoordinator::partition_changed(const cluster::Topic& partition) {
    const cluster::RemoteLog* const log = core_.state().data().remote_log(partition.id);
    if (log == nullptr || !(core_.has_group_logs || is_coordinator())) return;
    for (const records::AbortedRange& range : log->aborted) {
        const cluster::Segment* const segment =
            cluster::segment_containing(partition, range.marker);
        if (segment == nullptr || segment->lost_records == 0) continue;
        const std::string name(name_of(static_cast<std::int64_t>(range.producer)));
        const LoggedTransaction found = find(name);
        // A transaction that has changed since the seal is a later one.
        if (found.transaction.state != TransactionState::kOngoing ||
            found.changed >= segment->version)
            continue;
        const auto rule = [id = partition.id](Transaction& transaction, cluster::ProducerId) {
            if (transaction.state == TransactionState::kOngoing && transaction.has(id))
                transaction.time_out();
            return ErrorCode::kNone;
        };
        submit(name, {.rule = rule});
    }
}

void TransactionCoordinator::abort_in_partition(const Transactor& who, const TopicPartition& place,
                                                std::function<void(ErrorCode)> done) {
    force_abort(core_, {place, who.producer, who.epoch}, std::move(done));
}

}  // namespace walrus::broker
