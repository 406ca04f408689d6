// What a TransactionCoordinator tells without changing anything.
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

// Also those that are on their way into the metadata: their member has passed the group's check,
// and may have been replaced since.
std::optional<Transactions::Places> TransactionCoordinator::unstable(
    const std::string& group) const {
    if (!is_here() || stage_ == Stage::kLoading) return std::nullopt;
    Places places;
    const auto collect = [&](const std::vector<cluster::CursorCommit>& offsets) {
        for (const cluster::CursorCommit& offset : offsets) {
            if (offset.consumer != group) continue;
            if (const auto name = name_of_partition(core_, offset.topic))
                places.emplace(name->topic, name->partition);
        }
    };
    for (const auto& [name, active] : active_) {
        collect(active.kept.offsets);
        for (const Request& request : active.requests) collect(request.offsets);
    }
    return places;
}

std::vector<std::string> TransactionCoordinator::names() const {
    return core_.notes_under(kTransactionNotes);
}

std::optional<TransactionDescription> TransactionCoordinator::describe(
    const std::string& name) const {
    if (core_.member == nullptr) return std::nullopt;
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
    if (core_.member == nullptr) return {};
    return core_.state().note(producer_note(static_cast<std::uint64_t>(producer))).text;
}

}  // namespace walrus::broker
