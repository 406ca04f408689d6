// What other brokers ask the leader of a coordinator log about its transactions.  All of these
// functions are used on the main loop.
#pragma once

#include <functional>

#include "walrus/broker/call_codec.h"
#include "walrus/broker/coordinator/log_calls.h"
#include "walrus/broker/core.h"
#include "walrus/broker/transactions/transaction.h"

namespace walrus::broker {

// Passes the call to the producer's coordinator, and repeats it while that changes.
void ask_transaction_coordinator(MainCore& core, TransactionStateCall call,
                                 std::function<void(const TransactionStateAnswer&)> done);
// Sends the call to every coordinator log that exists, whatever its `log` is, and adds up the
// responses.
void hold_commits_in_logs(MainCore& core, CommitHoldCall call,
                          std::function<void(const CommitActivity&)> done);

void serve(MainCore& core, const TransactionStateCall& call, const CallResponder& respond);
void serve(MainCore& core, const CommitHoldCall& call, const CallResponder& respond);

}  // namespace walrus::broker
