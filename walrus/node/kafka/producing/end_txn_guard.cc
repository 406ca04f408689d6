#include "walrus/node/kafka/producing/end_txn_guard.h"

#include <fmt/format.h>

#include <utility>

#include "walrus/base/log.h"
#include "walrus/broker/transactions/logs/transaction_entries.h"
#include "walrus/broker/transactions/transaction_coordinator.h"
#include "walrus/cluster/metadata/coordinator_logs.h"

namespace walrus::node::kafka {
namespace {

constexpr std::size_t kGuardedProducers = 16'384;
// The end of the connection follows its last request within one round trip.
constexpr std::uint64_t kSuspectWaitMs = 250;

// Successive producers get successive slots.  A coordinator log's ids end with the log's number.
std::size_t slot_of(std::int64_t producer) {
    const auto id = static_cast<std::uint64_t>(producer);
    return (broker::log_in_producer_id(id) ? id / cluster::kCoordinatorLogs : id) %
           kGuardedProducers;
}

}  // namespace

void EndTxnGuard::handle_request(const Context& context, protocol::kafka::EndTxnRequest request,
                                 Call call, std::uint64_t connection,
                                 std::function<bool()> has_client_left) {
    // A request that the coordinator rejects anyway must not affect another client's producer.
    const broker::TransactionCoordinator* const coordinator = context.broker.transactions();
    if (coordinator == nullptr || request.transactional_id.empty() ||
        coordinator->name_of(request.producer_id) != request.transactional_id ||
        !call.asker.can_write_transaction(request.transactional_id))
        return handle(context, std::move(request), std::move(call));
    latest_.resize(kGuardedProducers);
    LatestRequest& latest = latest_[slot_of(request.producer_id)];
    if (latest.producer != request.producer_id || latest.connection <= connection) {
        latest = {request.producer_id, connection, latest.count + 1};
        return handle(context, std::move(request), std::move(call));
    }
    context.loop.after_ms(kSuspectWaitMs, [context, &latest, seen = latest, connection,
                                           request = std::move(request),
                                           call = share(std::move(call)),
                                           has_client_left = std::move(has_client_left)] {
        if (context.alive.expired()) return call->slot.close();
        if (has_client_left() || (latest.producer == seen.producer && latest.count != seen.count)) {
            log(LogLevel::kInfo, fmt::format("kafka: ignored a delayed EndTxn request of producer "
                                             "id {}, which has moved to a newer connection",
                                             seen.producer));
            return call->slot.close();
        }
        latest = {seen.producer, connection, latest.count + 1};
        handle(context, request, std::move(*call));
    });
}

}  // namespace walrus::node::kafka
