// How a TransactionCoordinator deletes the ids that TransactionalIds has chosen to expire or evict.
#include <utility>

#include "walrus/base/log.h"
#include "walrus/broker/core.h"
#include "walrus/broker/notes.h"
#include "walrus/broker/transactions/transaction_coordinator.h"

namespace walrus::broker {

void TransactionCoordinator::start_removal() {
    if (is_removing_ || !ids_.has_work(core_.state(), core_.loop.wall_ms())) return;
    is_removing_ = true;
    core_.loop.after_ms(1, scope_.guard([this] { remove_ids(); }));
}

// A request that arrives while its id is being removed races with the removal.  Both name the
// version that they replace, so either the id survives or the request finds it gone.
void TransactionCoordinator::remove_ids() {
    std::vector<TransactionalIds::Removal> removals =
        ids_.take_removable(core_.state(), core_.loop.wall_ms(),
                            [this](const std::string& name) { return active_.contains(name); });
    if (removals.empty()) return end_removal({}, true);
    cluster::Settle command{kTransactionReignNote, epoch_};
    for (const TransactionalIds::Removal& removal : removals) {
        command.notes.push_back({transaction_note(removal.name), "", removal.version});
        command.notes.push_back({producer_note(removal.candidate.producer), ""});
    }
    auto on_result = [this, removals =
                                std::move(removals)](const Result<cluster::CommandResult>& result) {
        if (!result || (!result->applied() && result->outcome != cluster::Outcome::kStaleVersion))
            return reset();
        end_removal(removals, result->applied());
    };
    core_.member->propose(std::move(command), scope_.guard(std::move(on_result)));
}

void TransactionCoordinator::end_removal(const std::vector<TransactionalIds::Removal>& removals,
                                         bool was_applied) {
    for (const TransactionalIds::Removal& removal : removals) {
        if (!was_applied) {
            ids_.put_back(removal);
            continue;
        }
        ids_.removed(removal.name, removal.candidate.producer);
        ++(removal.is_expired ? counters_.expirations : counters_.evictions);
        if (removal.is_expired || !log_limiter_.is_due("eviction", core_.loop.now_ms())) continue;
        log(LogLevel::kInfo,
            ids_.limits().describe_eviction(core_.state(), ids_.usage(), removal.name,
                                            removal.candidate.last_used_ms, core_.loop.wall_ms(),
                                            counters_.evictions));
    }
    is_removing_ = false;
    start_removal();
    for (const std::string& name : std::exchange(space_waiters_, {})) {
        const auto waiter = active_.find(name);
        if (waiter == active_.end()) continue;
        waiter->second.is_busy = false;
        advance(name);
    }
}

}  // namespace walrus::broker
