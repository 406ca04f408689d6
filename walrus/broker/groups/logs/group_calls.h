// What other brokers ask the leader of a coordinator log about its consumer groups, and how a group
// takes part in a transaction.  All of these functions are used on the main loop.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "walrus/broker/call_codec.h"
#include "walrus/broker/coordinator/log_calls.h"
#include "walrus/broker/core.h"
#include "walrus/broker/groups/logs/group_entries.h"
#include "walrus/broker/transactions/transaction_types.h"

namespace walrus::broker {

// --- transactions ---

// Asks the transaction coordinator whether the producer's open transaction has the group, after
// adding the group if `call` says so.  `done` receives the transaction's serial.
void join_transaction(MainCore& core, const JoinTransactionCall& call,
                      std::function<void(ErrorCode, const TransactionSerial&)> done);
// Retries until the group's log has ended the transaction's pending offsets.  It stops silently
// when `alive` expires.
void send_group_marker(MainCore& core, const GroupMarkerCall& marker,
                       const std::weak_ptr<const void>& alive, const std::function<void()>& done);

void serve(MainCore& core, const JoinTransactionCall& call, const CallResponder& respond);
void serve(MainCore& core, const GroupMarkerCall& call, const CallResponder& respond);

// --- reading ---

void serve(MainCore& core, const OffsetPageCall& call, const CallResponder& respond);
void serve(MainCore& core, const SlowestOffsetsCall& call, const CallResponder& respond);

}  // namespace walrus::broker
