#include "walrus/broker/transactions/logs/transaction_calls.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/broker/notes.h"
#include "walrus/broker/transactions/logs/logged_transactions.h"
#include "walrus/broker/transactions/open_transaction_index.h"

namespace walrus::broker {
namespace {

TransactionStateAnswer state_error(ErrorCode error) {
    return {.error_code = static_cast<std::uint16_t>(error)};
}

// Returns nothing if no transactional id has the producer id.
std::optional<std::uint32_t> log_of_call(const MainCore& core, const TransactionStateCall& call) {
    if (!call.transactional_id.empty())
        return cluster::coordinator_log_number(call.transactional_id);
    if (const auto log = log_in_producer_id(call.producer)) return log;
    // No such entry is written once the cluster has coordinator logs.
    const std::string& name = core.state().note(producer_note(call.producer)).text;
    return name.empty() ? std::nullopt : std::optional(cluster::coordinator_log_number(name));
}

ErrorCode abort_on_request(const TransactionStateCall& call, const std::string& name,
                           Transaction& transaction) {
    if (std::ranges::none_of(call.partitions, std::bind_front(&Transaction::has, &transaction)))
        return ErrorCode::kNone;
    if (transaction.state == TransactionState::kCommitting) return ErrorCode::kInvalidTxnState;
    if (transaction.state != TransactionState::kOngoing) return ErrorCode::kNone;
    if (call.epoch < transaction.epoch) return ErrorCode::kInvalidProducerEpoch;
    log(LogLevel::kInfo, describe_forced_abort(name, transaction.producer));
    transaction.fence();
    return ErrorCode::kNone;
}

void serve_for_id(MainCore& core, const TransactionStateCall& call, const std::string& name,
                  const CallResponder& respond) {
    // This starts to add replicas to the log if the records survive more failures than it does.
    for (const cluster::TopicId id : call.partitions)
        if (const cluster::Topic* const partition = core.topic(id);
            partition != nullptr &&
            cluster::coordinator_target_factor(partition->config.replication_factor) >
                cluster::coordinator_target_factor(1))
            core.coordinators->writable_log(name, partition->config.replication_factor);
    const auto answer = std::make_shared<TransactionStateAnswer>();
    const auto rule = [&core, call, name, answer](Transaction& transaction, cluster::ProducerId) {
        using enum TransactionStateCall::Action;
        if (transaction.producer != call.producer) return ErrorCode::kInvalidProducerIdMapping;
        ErrorCode error = ErrorCode::kNone;
        if (call.action == kAbort) error = abort_on_request(call, name, transaction);
        if (call.action == kAdd)
            error = transaction.add({name, static_cast<std::int64_t>(call.producer),
                                     static_cast<std::int16_t>(call.epoch)},
                                    {call.partitions}, core.loop.wall_ms());
        *answer = {.transactional_id = name,
                   .epoch = transaction.epoch,
                   .state = transaction.state,
                   .serial = transaction.is_unfinished() ? transaction.serial : 0};
        std::ranges::copy_if(call.partitions, std::back_inserter(answer->partitions),
                             std::bind_front(&Transaction::has, &transaction));
        return error;
    };
    const auto done = [answer, respond](ErrorCode error, const Transactor&) {
        answer->error_code = static_cast<std::uint16_t>(error);
        respond(encode_answer(answer->is_conclusive() ? *answer : state_error(error)));
    };
    core.logged_transactions->submit(name,
                                     {.rule = rule,
                                      .done = done,
                                      .adds = call.action == TransactionStateCall::Action::kAdd,
                                      .awaits_markers = false});
}

}  // namespace

void ask_transaction_coordinator(MainCore& core, TransactionStateCall call,
                                 std::function<void(const TransactionStateAnswer&)> done) {
    if (core.is_closed || !core.has_group_logs)
        return done(state_error(ErrorCode::kNotCoordinator));
    const std::optional<std::uint32_t> log = log_of_call(core, call);
    if (!log) return done(state_error(ErrorCode::kInvalidProducerIdMapping));
    call.is_routed = true;
    call_log_leader(core, *log, encode_call(call), decode_transaction_state_answer,
                    core.loop.now_ms() + core.options.call_timeout_ms, std::move(done));
}

void serve(MainCore& core, const TransactionStateCall& call, const CallResponder& respond) {
    const auto reply = [respond](const TransactionStateAnswer& answer) {
        respond(encode_answer(answer));
    };
    if (!call.is_routed) return ask_transaction_coordinator(core, call, reply);
    if (core.is_closed || !core.has_group_logs)
        return reply(state_error(ErrorCode::kNotCoordinator));
    if (call.transactional_id.size() > cluster::kMaxNameBytes)
        return reply(state_error(ErrorCode::kInvalidProducerIdMapping));
    if (!call.transactional_id.empty())
        return serve_for_id(core, call, call.transactional_id, respond);
    const auto serve_by_producer = [&core, call, respond, reply](const Status& status) {
        if (!status) return reply(state_error(ErrorCode::kNotCoordinator));
        const std::string name(core.logged_transactions->name_of(call.producer));
        if (name.empty()) return reply(state_error(ErrorCode::kInvalidProducerIdMapping));
        serve_for_id(core, call, name, respond);
    };
    const std::optional<std::uint32_t> log = log_in_producer_id(call.producer);
    if (!log || !core.logged_transactions->name_of(call.producer).empty())
        return serve_by_producer({});
    // A deposed leader does not know the newer producers.
    core.coordinators->submit(
        *log, [](CoordinatorState&) {}, serve_by_producer);
}

// --- holds ---

void hold_commits_in_logs(MainCore& core, CommitHoldCall call,
                          std::function<void(const CommitActivity&)> done) {
    constexpr std::uint64_t kFailoverMs = 1'000;
    struct Sum {
        std::function<void(const CommitActivity&)> done;
        std::size_t running = 1;
        CommitActivity activity = {};

        void end_part() {
            if (--running > 0) return;
            if (!activity.missing_logs.empty())
                activity.error = ErrorCode::kCoordinatorNotAvailable;
            done(activity);
        }
    };
    const auto sum = std::make_shared<Sum>(std::move(done));
    for (const std::string& name : OpenTransactionIndex::names_after(core.state(), "", SIZE_MAX))
        if (core.coordinators->log_of(name) == nullptr)
            sum->activity.missing_logs.insert(cluster::coordinator_log_number(name));
    for (call.log = 1; call.log <= cluster::kCoordinatorLogs; ++call.log) {
        if (core.coordinators->partition(call.log) == nullptr) continue;
        ++sum->running;
        call_log_leader<CommitHoldAnswer>(
            core, call.log, encode_call(call), decode_commit_hold_answer,
            core.loop.now_ms() + kFailoverMs,
            [sum, log = call.log](const CommitHoldAnswer& answer) {
                const auto error = static_cast<ErrorCode>(answer.error_code);
                if (error == ErrorCode::kNotCoordinator)
                    sum->activity.missing_logs.insert(log);
                else if (error != ErrorCode::kNone)
                    sum->activity.error = error;
                sum->activity.stamp += answer.stamp;
                sum->activity.committing.append_range(answer.committing);
                sum->end_part();
            });
    }
    sum->end_part();
}

void serve(MainCore& core, const CommitHoldCall& call, const CallResponder& respond) {
    core.logged_transactions->hold_commits(
        call, [respond](const CommitHoldAnswer& answer) { respond(encode_answer(answer)); });
}

}  // namespace walrus::broker
