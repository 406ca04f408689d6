#include "walrus/broker/transactions/implicit_adds.h"

#include <algorithm>

#include "walrus/broker/outcomes.h"
#include "walrus/broker/transactions/transaction_coordinator.h"

namespace walrus::broker {
namespace {

Error coordinator_unavailable() {
    return {Errc::kBusy,
            "cannot add the partition to the transaction, because the transaction coordinator is "
            "not available; nothing was appended, so retry"};
}

}  // namespace

void ImplicitAdds::request(const cluster::ProducerStamp& stamp, cluster::TopicId partition,
                           Done done) {
    const Producer producer(stamp.id, stamp.bare_epoch());
    Unsent& unsent = unsent_[producer];
    if (unsent.waiters.empty()) core_.later([this, producer] { send(producer); });
    unsent.partitions.insert(partition);
    unsent.waiters.push_back(std::move(done));
}

void ImplicitAdds::send(const Producer& producer) {
    Unsent unsent = std::move(unsent_.extract(producer).mapped());
    const AddPartitionsCall call{
        producer.first, producer.second, {unsent.partitions.begin(), unsent.partitions.end()}};
    const auto finish = [waiters = std::move(unsent.waiters)](AppendOutcome outcome) {
        AppendResult result{.outcome = outcome};
        if (outcome == AppendOutcome::kFailed) result.status = coordinator_unavailable();
        for (const Done& done : waiters) done(result);
    };
    if (core_.member == nullptr || core_.member->controller() == cluster::kNobody)
        return finish(AppendOutcome::kFailed);
    auto on_response = [this, call, finish](const Result<std::string>& bytes) {
        const AppendOutcome outcome =
            core_.member == nullptr ? AppendOutcome::kFailed : append_answer(bytes).outcome;
        if (outcome != AppendOutcome::kAppended) return finish(outcome);
        if (std::ranges::all_of(call.partitions, [&](cluster::TopicId id) {
                return transaction_of(*core_.member, call.producer, id)
                    .accepts_batch(id, call.epoch);
            }))
            return finish(outcome);
        core_.member->read_barrier([finish](const Status& status) {
            finish(status ? AppendOutcome::kAppended : AppendOutcome::kFailed);
        });
    };
    core_.member->call(core_.member->controller(), encode_call(call), core_.options.call_timeout_ms,
                       std::move(on_response));
}

void ImplicitAdds::serve(const AddPartitionsCall& call, Done done) {
    auto on_added = [done = std::move(done)](ErrorCode error, const Transactor&) {
        switch (error) {
            case ErrorCode::kNone: return done({.outcome = AppendOutcome::kAppended});
            case ErrorCode::kProducerFenced:
                return done({.outcome = AppendOutcome::kProducerFenced});
            case ErrorCode::kInvalidProducerIdMapping:
            case ErrorCode::kInvalidCommitOffsetSize:
                return done({.outcome = AppendOutcome::kNotInTransaction});
            default: return done({.status = coordinator_unavailable()});
        }
    };
    coordinator_->add_for_producer(call.producer, call.epoch, call.partitions, std::move(on_added));
}

}  // namespace walrus::broker
