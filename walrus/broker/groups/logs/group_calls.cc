#include "walrus/broker/groups/logs/group_calls.h"

#include <algorithm>
#include <utility>

#include "walrus/broker/coordinator/coordinator_runtime.h"
#include "walrus/broker/groups/logs/log_offsets.h"
#include "walrus/broker/outcomes.h"
#include "walrus/broker/transactions/await_metadata.h"
#include "walrus/broker/transactions/transaction_coordinator.h"

namespace walrus::broker {
namespace {

constexpr std::uint64_t kGroupMarkerRetryMs = 20;
constexpr std::size_t kOffsetPageBytes = 32 << 10;

// Reads the committed state after a round, which has confirmed that it is current and has stored
// all earlier operations.
template <class Answer, class Read>
void respond_from_log(MainCore& core, std::uint32_t log, Read read, const CallResponder& respond) {
    if (!core.is_closed && core.log_offsets->awaits_refill(log)) {
        Answer answer;
        answer.error = Error{Errc::kBusy, "it waits for the offsets of the last checkpoint"};
        return respond(encode_answer(answer));
    }
    const auto on_round = [&core, log, read = std::move(read), respond](const Status& status) {
        Answer answer;
        const CoordinatorState* const state = status ? core.coordinators->state(log) : nullptr;
        if (state != nullptr)
            read(*state, answer);
        else
            answer.error = status ? broker_closed() : status.error();
        respond(encode_answer(answer));
    };
    core.coordinators->submit(
        log, [](CoordinatorState&) {}, on_round);
}

}  // namespace

// --- transactions ---

void join_transaction(MainCore& core, const JoinTransactionCall& call,
                      std::function<void(ErrorCode, const TransactionSerial&)> done) {
    constexpr std::uint64_t kFailoverMs = 1'000;
    const auto on_answer = [producer = call.producer,
                            done = std::move(done)](const JoinTransactionAnswer& answer) {
        const auto error = static_cast<ErrorCode>(answer.error_code);
        // After this error, a producer repeats its request at the same group coordinator.
        done(error == ErrorCode::kNotCoordinator ? ErrorCode::kCoordinatorLoadInProgress : error,
             {producer, answer.began});
    };
    call_log_leader(core, cluster::coordinator_log_number(call.transactional_id), encode_call(call),
                    decode_join_transaction_answer, core.loop.now_ms() + kFailoverMs, on_answer);
}

void serve(MainCore& core, const JoinTransactionCall& call, const CallResponder& respond) {
    const Transactor who{call.transactional_id, static_cast<std::int64_t>(call.producer),
                         static_cast<std::int16_t>(call.epoch)};
    core.transactions->join_group(
        who, call.group, call.adds_group, [respond](ErrorCode error, std::uint64_t began) {
            respond(encode_answer(JoinTransactionAnswer{static_cast<std::uint16_t>(error), began}));
        });
}

void send_group_marker(MainCore& core, const GroupMarkerCall& marker,
                       const std::weak_ptr<const void>& alive, const std::function<void()>& done) {
    if (alive.expired() || core.is_closed) return;
    const auto retry = [&core, marker, alive, done] {
        core.later([&core, marker, alive, done] { send_group_marker(core, marker, alive, done); },
                   kGroupMarkerRetryMs);
    };
    const cluster::NodeId leader =
        core.coordinators->find_leader(cluster::coordinator_log_number(marker.group));
    if (leader == cluster::kNobody) return retry();
    core.member->call(leader, encode_call(marker), core.options.call_timeout_ms,
                      [alive, done, retry](const Result<std::string>& bytes) {
                          if (alive.expired()) return;
                          const bool is_stored =
                              append_answer(bytes).outcome == AppendOutcome::kAppended;
                          is_stored ? done() : retry();
                      });
}

void serve(MainCore& core, const GroupMarkerCall& call, const CallResponder& respond) {
    core.log_offsets->end_pending(
        call.group, {call.producer, call.began}, call.commits, [respond](const Status& status) {
            respond(encode_answer(status ? AppendAnswer{AppendOutcome::kAppended}
                                         : AppendAnswer{.error = status.error()}));
        });
}

// --- reading ---

void serve(MainCore& core, const OffsetPageCall& call, const CallResponder& respond) {
    const auto read = [call](const CoordinatorState& state, OffsetPageAnswer& page) {
        std::size_t size_bytes = 0;
        for (const auto& [key, value] : state.committed(call.prefix, call.first_key)) {
            if (size_bytes >= kOffsetPageBytes) {
                page.next_key = key;
                return;
            }
            size_bytes += key.size() + value.size();
            page.entries.emplace_hint(page.entries.end(), key, value);
        }
    };
    respond_from_log<OffsetPageAnswer>(core, call.log, read, respond);
}

void serve(MainCore& core, const SlowestOffsetsCall& call, const CallResponder& respond) {
    const auto read = [partitions = call.partitions](const CoordinatorState& state,
                                                     SlowestOffsetsAnswer& answer) {
        answer.positions = slowest_offsets(state, partitions);
    };
    await_metadata(
        core, [&core, index = call.applied_index] { return core.state().applied_index() >= index; },
        [&core, alive = std::weak_ptr(core.alive), log = call.log, read,
         respond](const Status& status) {
            if (status && !alive.expired())
                respond_from_log<SlowestOffsetsAnswer>(core, log, read, respond);
        });
}

}  // namespace walrus::broker
