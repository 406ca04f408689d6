#include "walrus/broker/transactions/forced_abort.h"

#include <algorithm>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/broker/call_codec.h"
#include "walrus/broker/notes.h"
#include "walrus/broker/outcomes.h"
#include "walrus/broker/shards/shard_client.h"
#include "walrus/broker/transactions/transaction.h"
#include "walrus/broker/transactions/transaction_request.h"
#include "walrus/cluster/metadata/group_logs.h"

namespace walrus::broker {
namespace {

using AbortDone = std::function<void(ErrorCode)>;

void abort_in_shard(Core& core, const ForcedAbort& abort, const AbortDone& done);

struct StoredTransaction {
    Transaction transaction;
    std::string name;  // The transactional id.
    cluster::Index version = 0;
};

StoredTransaction stored_transaction(const Core& core, cluster::ProducerId producer) {
    const member::LockedNotes notes = core.member->lock_notes();
    const std::string& name = notes.note(producer_note(producer)).text;
    const cluster::KeptNote& stored = notes.note(transaction_note(name));
    return {decode_transaction(stored.text).value_or(Transaction()), name, stored.version};
}

// Stores the decision to abort, and then starts over.  The coordinator notices the decision and
// writes the markers of the other partitions.
void decide_abort(Core& core, const ForcedAbort& abort, StoredTransaction stored,
                  const AbortDone& done) {
    const std::string& name = stored.name;
    stored.transaction.fence();
    cluster::SetNotes command{
        {{transaction_note(name), encode(stored.transaction), stored.version},
         {cluster::kGroupLogsNote, "", 0}}};  // The ids do not change there after the handover.
    auto on_result = [&core, abort, name, done](const Result<cluster::CommandResult>& result) {
        if (!result || (!result->applied() && result->outcome != cluster::Outcome::kStaleVersion))
            return done(ErrorCode::kNotLeaderOrFollower);
        if (result->applied())
            log(LogLevel::kInfo,
                describe_forced_abort(name, static_cast<cluster::ProducerId>(abort.producer)));
        abort_in_shard(core, abort, done);
    };
    core.member->propose(std::move(command), std::move(on_result));
}

// Does the work of force_abort() once this broker's metadata is current.
void abort_if_open(Core& core, const ForcedAbort& abort, const AbortDone& done) {
    const cluster::Topic* const topic = core.find(abort.place.topic, abort.place.partition);
    if (topic == nullptr) return done(ErrorCode::kUnknownTopicOrPartition);
    const cluster::ProducerTable* const table = core.member->producers(topic->id);
    if (table == nullptr || !core.leads(*topic)) return done(ErrorCode::kNotLeaderOrFollower);
    const auto producer = static_cast<cluster::ProducerId>(abort.producer);
    const auto known = table->producers().find(producer);
    if (known != table->producers().end() && abort.epoch < known->second.epoch)
        return done(ErrorCode::kInvalidProducerEpoch);
    if (!table->transactions().open.contains(producer)) return done(ErrorCode::kNone);

    StoredTransaction stored = stored_transaction(core, producer);
    if (core.has_coordinator_logs())
        return core.shard_broker->partition(topic->id).known_transactions().abort(
            producer, static_cast<std::uint16_t>(std::max<std::int16_t>(abort.epoch, 0)), done);
    const Transaction& transaction = stored.transaction;
    if (transaction.has(topic->id) && transaction.state == TransactionState::kCommitting)
        return done(ErrorCode::kInvalidTxnState);
    if (transaction.has(topic->id) && transaction.state == TransactionState::kOngoing) {
        if (abort.epoch < transaction.epoch) return done(ErrorCode::kInvalidProducerEpoch);
        return decide_abort(core, abort, std::move(stored), done);
    }
    const auto on_marker = [done](const Result<std::string>& bytes) {
        // kNotInTransaction: the coordinator's marker was faster.
        const bool has_failed = append_answer(bytes).outcome == AppendOutcome::kFailed;
        done(has_failed ? ErrorCode::kNotLeaderOrFollower : ErrorCode::kNone);
    };
    core.member->call(core.self(), encode_call(MarkCall{topic->id, producer}),
                      core.options.call_timeout_ms, on_marker);
}

void abort_in_shard(Core& core, const ForcedAbort& abort, const AbortDone& done) {
    if (core.is_closed) return done(ErrorCode::kNotLeaderOrFollower);
    core.member->read_barrier([&core, abort, done](const Status& status) {
        if (!status || core.is_closed) return done(ErrorCode::kNotLeaderOrFollower);
        abort_if_open(core, abort, done);
    });
}

}  // namespace

void force_abort(MainCore& core, ForcedAbort abort, std::function<void(ErrorCode)> done) {
    if (core.is_closed) return done(ErrorCode::kNotLeaderOrFollower);
    core.member->read_barrier(
        [&core, abort = std::move(abort), done = std::move(done)](const Status& status) {
            if (!status || core.is_closed) return done(ErrorCode::kNotLeaderOrFollower);
            const cluster::Topic* const topic = core.find(abort.place.topic, abort.place.partition);
            if (topic == nullptr || core.member->owns(topic->id))
                return abort_if_open(core, abort, done);
            core.shard_of(topic->id).request(done,
                                             [abort](ShardBroker& broker, const AbortDone& reply) {
                                                 abort_in_shard(broker.core(), abort, reply);
                                             });
        });
}

}  // namespace walrus::broker
