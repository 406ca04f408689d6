// What a TransactionCoordinator tells without changing anything.
#include "walrus/broker/core.h"
#include "walrus/broker/notes.h"
#include "walrus/broker/topics/topic_names.h"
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

TransactionStats TransactionCoordinator::stats() const {
    TransactionStats stats = counters_;
    stats.ids = ids_.count();
    stats.id_bytes = ids_.bytes();
    stats.id_limit = core_.options.max_transactional_ids;
    stats.id_limit_bytes = core_.options.transactional_id_bytes;
    // The ids' share of the metadata is known only when all of them are counted.
    stats.id_limit_bytes = ids_.max_bytes(core_.state());
    return stats;
}

std::vector<std::string> TransactionCoordinator::names_after(std::string_view after,
                                                             std::size_t limit) const {
    std::vector<std::string> names;
    const auto& notes = core_.state().data().notes;
    for (auto at = notes.upper_bound(transaction_note(after));
         at != notes.end() && at->first.starts_with(kTransactionNotes) && names.size() < limit;
         ++at)
        names.push_back(at->first.substr(kTransactionNotes.size()));
    return names;
}

std::vector<std::string> TransactionCoordinator::unfinished_names_after(std::string_view after,
                                                                        std::size_t limit) const {
    if (!OpenTransactionIndex::is_complete(core_.state())) return names_after(after, limit);
    return OpenTransactionIndex::names_after(core_.state(), after, limit);
}

std::optional<TransactionDescription> TransactionCoordinator::describe(
    const std::string& name) const {
    const Transaction kept = find_transaction(core_.state(), name);
    if (kept.producer == 0) return std::nullopt;
    TransactionDescription described{.who = {name, static_cast<std::int64_t>(kept.producer),
                                             static_cast<std::int16_t>(kept.epoch)},
                                     .state = transaction_state_name(kept.state),
                                     .timeout_ms = kept.timeout_ms};
    if (kept.is_unfinished()) described.began_ms = kept.began_ms;
    for (const cluster::TopicId id : kept.partitions)
        if (const auto place = name_of_partition(core_, id))
            described.partitions.push_back({std::string(place->topic), place->partition});
    return described;
}

std::string_view TransactionCoordinator::name_of(std::int64_t producer) const {
    return core_.state().note(producer_note(static_cast<std::uint64_t>(producer))).text;
}

}  // namespace walrus::broker
