#include "walrus/broker/groups/logs/pending_audit.h"

#include <utility>

#include "walrus/base/coverage_mark.h"
#include "walrus/broker/coordinator/coordinator_runtime.h"
#include "walrus/broker/groups/logs/log_offsets.h"
#include "walrus/broker/transactions/logs/transaction_calls.h"

namespace walrus::broker {

void PendingAudit::notice(std::string group, const TransactionSerial& transaction) {
    constexpr std::uint64_t kAuditDelayMs = 3'000;
    const auto [suspect, is_new] =
        suspects_.emplace(std::move(group), transaction.producer, transaction.began);
    if (is_new) core_.later([this, suspect = *suspect] { check(suspect); }, kAuditDelayMs);
}

// A finished transaction has stored its marker here, so the abort has no effect unless it was lost.
void PendingAudit::check(const Suspect& suspect) {
    const auto& [group, producer, serial] = suspect;
    const CoordinatorState* const log =
        core_.coordinators->state(cluster::coordinator_log_number(group));
    if (log == nullptr || !has_pending_transaction(*log, group, {producer, serial})) {
        suspects_.erase(suspect);
        return;
    }
    ask_transaction_coordinator(
        core_, {.producer = producer}, [this, suspect](const TransactionStateAnswer& answer) {
            suspects_.erase(suspect);
            const auto& [name, asked, began] = suspect;
            if (core_.is_closed || !answer.is_conclusive() || answer.serial == began) return;
            reached<"pending offsets have lost their transaction">();
            core_.log_offsets->end_pending(name, {asked, began}, false, [](const Status&) {});
        });
}

}  // namespace walrus::broker
