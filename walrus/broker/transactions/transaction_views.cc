// What a TransactionCoordinator tells without changing anything.
#include "walrus/broker/coordinator/coordinator_runtime.h"
#include "walrus/broker/core.h"
#include "walrus/broker/notes.h"
#include "walrus/broker/topics/topic_names.h"
#include "walrus/broker/transactions/logs/logged_transactions.h"
#include "walrus/broker/transactions/transaction_coordinator.h"

namespace walrus::broker {
namespace {

// Nothing: it was deleted.
std::optional<PartitionName> name_of_partition(const Core& core, cluster::TopicId id) {
    const cluster::Topic* const topic = core.topic(id);
    return topic == nullptr ? std::nullopt : parse_cluster_topic(topic->name);
}

}  // namespace

std::optional<TransactionCoordinator::Places> TransactionCoordinator::unstable(
    const std::string& group) const {
    if (!is_coordinator() || stage_ == Stage::kLoading) return std::nullopt;
    Places places;
    for (const cluster::TopicId id : pending_.partitions_of(group))
        if (const auto name = name_of_partition(core_, id))
            places.emplace(name->topic, name->partition);
    return places;
}

ErrorCode TransactionCoordinator::ownership(const std::string& name) const {
    if (core_.is_closed) return ErrorCode::kCoordinatorNotAvailable;
    if (!core_.has_group_logs)
        return is_coordinator() ? ErrorCode::kNone : ErrorCode::kNotCoordinator;
    if (name.empty()) return ErrorCode::kNone;  // Every broker rejects it itself.
    const std::uint32_t log = cluster::coordinator_log_number(name);
    if (!core_.coordinators->leads(log)) return ErrorCode::kNotCoordinator;
    return core_.coordinators->state(log) != nullptr ? ErrorCode::kNone
                                                     : ErrorCode::kCoordinatorLoadInProgress;
}

TransactionStats TransactionCoordinator::stats() const {
    TransactionStats stats = counters_;
    stats.ids = ids_.usage().count;
    stats.id_bytes = ids_.usage().bytes;
    stats.id_limit = core_.options.max_transactional_ids;
    stats.id_limit_bytes = ids_.limits().max_bytes(core_.state());
    core_.logged_transactions->add_to(stats);
    return stats;
}

bool TransactionCoordinator::knows_all_ids() const {
    return !core_.has_group_logs || core_.logged_transactions->knows_all_ids();
}

std::vector<std::string> TransactionCoordinator::names_after(std::string_view after,
                                                             std::size_t limit,
                                                             bool only_unfinished) const {
    if (core_.has_group_logs)
        return core_.logged_transactions->names_after(after, limit, only_unfinished);
    if (only_unfinished && OpenTransactionIndex::is_complete(core_.state()))
        return OpenTransactionIndex::names_after(core_.state(), after, limit);
    std::vector<std::string> names;
    const auto& notes = core_.state().data().notes;
    for (auto at = notes.upper_bound(transaction_note(after));
         at != notes.end() && at->first.starts_with(kTransactionNotes) && names.size() < limit;
         ++at)
        names.push_back(at->first.substr(kTransactionNotes.size()));
    return names;
}

LoggedTransaction TransactionCoordinator::find(const std::string& name) const {
    if (core_.has_group_logs) return core_.logged_transactions->find(name);
    return {find_transaction(core_.state(), name),
            core_.state().note(transaction_note(name)).version};
}

std::optional<TransactionDescription> TransactionCoordinator::describe(
    const std::string& name) const {
    const Transaction kept = find(name).transaction;
    if (kept.producer == 0) return std::nullopt;
    TransactionDescription described{.who = transactor_of(name, kept),
                                     .state = transaction_state_name(kept.state),
                                     .timeout_ms = kept.timeout_ms};
    if (kept.is_unfinished()) described.began_ms = kept.began_ms;
    for (const cluster::TopicId id : kept.partitions)
        if (const auto place = name_of_partition(core_, id))
            described.partitions.push_back({std::string(place->topic), place->partition});
    return described;
}

std::string_view TransactionCoordinator::name_of(std::int64_t producer) const {
    return core_.logged_transactions->name_of(static_cast<cluster::ProducerId>(producer));
}

}  // namespace walrus::broker
