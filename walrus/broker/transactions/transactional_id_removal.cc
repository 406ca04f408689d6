// How a TransactionCoordinator deletes the ids that TransactionalIds has chosen to expire or evict.
#include <fmt/format.h>

#include <algorithm>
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
        const std::uint64_t wall_ms =
            std::max(core_.loop.wall_ms(), removal.candidate.last_used_ms);
        log(LogLevel::kInfo,
            fmt::format("evicted transactional id '{}' after {} s without use: there are {} ids "
                        "(max_transactional_ids is {}) that use {} of {} bytes; this broker has "
                        "evicted {} ids since it started",
                        removal.name, (wall_ms - removal.candidate.last_used_ms) / 1000,
                        ids_.count(), core_.options.max_transactional_ids, ids_.bytes(),
                        ids_.max_bytes(core_.state()), counters_.evictions));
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
