#include "walrus/broker/transactions/transaction_queries.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "walrus/broker/groups/group_types.h"

namespace walrus::broker {
namespace {

struct AnsweredQuery {
    std::vector<TransactionQueries::Done> waiters;
    TransactionStateAnswer answer = {static_cast<std::uint16_t>(ErrorCode::kNotCoordinator)};
};

// Calls the waiters from `first` on.  A wide transaction has thousands, so other clients get turns
// in between.
void resume_waiters(Core& core, const std::shared_ptr<AnsweredQuery>& query, std::size_t first) {
    constexpr std::size_t kWaitersPerTurn = 64;
    const std::size_t count = query->waiters.size();
    const std::size_t end = core.is_closed ? count : std::min(first + kWaitersPerTurn, count);
    for (std::size_t i = first; i < end; ++i) std::exchange(query->waiters[i], {})(query->answer);
    if (end < count) core.later([&core, query, end] { resume_waiters(core, query, end); });
}

}  // namespace

void TransactionQueries::ask(const Query& query, cluster::TopicId partition, Done done) {
    Unsent& unsent = unsent_[query];
    if (unsent.waiters.empty()) core_.later([this, query] { send(query); });
    unsent.partitions.insert(partition);
    unsent.waiters.push_back(std::move(done));
}

// The main loop knows the coordinators, and repeats the call for up to two timeouts.
void TransactionQueries::send(const Query& query) {
    Unsent unsent = std::move(unsent_.extract(query).mapped());
    const auto answered = std::make_shared<AnsweredQuery>(std::move(unsent.waiters));
    if (core_.is_closed) return resume_waiters(core_, answered, 0);
    const TransactionStateCall call{query.action,
                                    query.producer,
                                    query.epoch,
                                    query.transactional_id,
                                    {unsent.partitions.begin(), unsent.partitions.end()}};
    core_.member->call(
        core_.self(), encode_call(call), 3 * core_.options.call_timeout_ms,
        [&core = core_, answered](const Result<std::string>& bytes) {
            if (auto answer = bytes ? decode_transaction_state_answer(*bytes) : bytes.error())
                answered->answer = *std::move(answer);
            resume_waiters(core, answered, 0);
        });
}

}  // namespace walrus::broker
