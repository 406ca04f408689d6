#include "walrus/broker/transactions/implicit_adds.h"

#include <algorithm>
#include <memory>

#include "walrus/broker/outcomes.h"
#include "walrus/broker/transactions/await_metadata.h"
#include "walrus/broker/transactions/transaction_coordinator.h"

namespace walrus::broker {
namespace {

Error coordinator_unavailable() {
    return {Errc::kBusy,
            "cannot add the partition to the transaction, because the transaction coordinator is "
            "not available; nothing was appended, so retry"};
}

using AddWaiters = std::shared_ptr<const std::vector<ImplicitAdds::Done>>;

// Resumes the waiting batches from `first` on.  A wide transaction has thousands, so other clients
// get turns in between.
void resume_batches(Core& core, const AddWaiters& waiters, std::size_t first,
                    AppendOutcome outcome) {
    constexpr std::size_t kBatchesPerTurn = 64;
    AppendResult result{.outcome = core.is_closed ? AppendOutcome::kFailed : outcome};
    if (result.outcome == AppendOutcome::kFailed) result.status = coordinator_unavailable();
    const std::size_t end =
        core.is_closed ? waiters->size() : std::min(first + kBatchesPerTurn, waiters->size());
    for (std::size_t i = first; i < end; ++i) (*waiters)[i](result);
    if (end < waiters->size())
        core.later([&core, waiters, end, outcome] { resume_batches(core, waiters, end, outcome); });
}

AppendResult result_of_add(ErrorCode error) {
    switch (error) {
        case ErrorCode::kNone: return {.outcome = AppendOutcome::kAppended};
        case ErrorCode::kProducerFenced: return {.outcome = AppendOutcome::kProducerFenced};
        case ErrorCode::kInvalidProducerIdMapping:
        case ErrorCode::kInvalidCommitOffsetSize:
            return {.outcome = AppendOutcome::kNotInTransaction};
        default: return {.status = coordinator_unavailable()};
    }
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
    const auto waiters = std::make_shared<const std::vector<Done>>(std::move(unsent.waiters));
    const auto finish = [this, waiters](AppendOutcome outcome) {
        resume_batches(core_, waiters, 0, outcome);
    };
    if (core_.is_closed || core_.member->controller() == cluster::kNobody)
        return finish(AppendOutcome::kFailed);
    auto on_response = [this, call, finish](const Result<std::string>& bytes) {
        const AppendOutcome outcome =
            core_.is_closed ? AppendOutcome::kFailed : append_answer(bytes).outcome;
        if (outcome != AppendOutcome::kAppended) return finish(outcome);
        const auto is_added = [this, call] {
            return std::ranges::all_of(call.partitions, [&](cluster::TopicId id) {
                return transaction_of(*core_.member, call.producer, id)
                    .accepts_batch(id, call.epoch);
            });
        };
        await_metadata(core_, is_added, [finish](const Status& status) {
            finish(status ? AppendOutcome::kAppended : AppendOutcome::kFailed);
        });
    };
    core_.member->call(core_.member->controller(), encode_call(call), core_.options.call_timeout_ms,
                       std::move(on_response));
}

void ImplicitAdds::serve(const AddPartitionsCall& call, Done done) {
    const Producer producer(call.producer, call.epoch);
    const auto [entry, is_idle] = queued_.try_emplace(producer);
    entry->second.partitions.insert(call.partitions.begin(), call.partitions.end());
    entry->second.waiters.push_back(std::move(done));
    if (is_idle) core_.later([this, producer] { submit_queued(producer); });
}

void ImplicitAdds::submit_queued(const Producer& producer) {
    Unsent calls = std::exchange(queued_.at(producer), {});
    if (calls.waiters.empty()) {
        queued_.erase(producer);
        return;
    }
    auto on_added = [this, producer, waiters = std::move(calls.waiters)](ErrorCode error,
                                                                         const Transactor&) {
        core_.later([this, producer] { submit_queued(producer); });
        for (const Done& done : waiters) done(result_of_add(error));
    };
    coordinator_->add_for_producer(producer.first, producer.second,
                                   {calls.partitions.begin(), calls.partitions.end()},
                                   std::move(on_added));
}

}  // namespace walrus::broker
