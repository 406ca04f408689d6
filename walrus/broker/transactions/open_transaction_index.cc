#include "walrus/broker/transactions/open_transaction_index.h"

#include "walrus/broker/notes.h"

namespace walrus::broker {
namespace {

bool has_index_entry(const cluster::ClusterState& state, std::string_view name) {
    return state.note(open_transaction_note(name)).version != 0;
}

}  // namespace

bool OpenTransactionIndex::is_complete(const cluster::ClusterState& state) {
    return state.note(kOpenTransactionsIndexedNote).version != 0;
}

std::vector<std::string> OpenTransactionIndex::names_after(const cluster::ClusterState& state,
                                                           std::string_view after,
                                                           std::size_t limit) {
    std::vector<std::string> names;
    const auto& notes = state.data().notes;
    for (auto at = notes.upper_bound(open_transaction_note(after));
         at != notes.end() && at->first.starts_with(kOpenTransactionNotes) && names.size() < limit;
         ++at)
        names.push_back(at->first.substr(kOpenTransactionNotes.size()));
    return names;
}

cluster::Index OpenTransactionIndex::began(const cluster::ClusterState& state,
                                           cluster::ProducerId producer) {
    return state.note(open_transaction_note(state.note(producer_note(producer)).text)).version;
}

std::optional<cluster::Note> OpenTransactionIndex::change_for(const cluster::ClusterState& state,
                                                              const std::string& name,
                                                              bool is_unfinished) {
    if (has_index_entry(state, name) == is_unfinished) return std::nullopt;
    return cluster::Note{open_transaction_note(name), is_unfinished ? "open" : ""};
}

void OpenTransactionIndex::update(const cluster::ClusterState& state, const std::string& name,
                                  bool is_unfinished) {
    if (is_unfinished && !has_index_entry(state, name))
        missing_.insert(name);
    else
        missing_.erase(name);
}

std::optional<cluster::Note> OpenTransactionIndex::completion(
    const cluster::ClusterState& state) const {
    if (!missing_.empty() || is_complete(state)) return std::nullopt;
    return cluster::Note{kOpenTransactionsIndexedNote, "complete"};
}

}  // namespace walrus::broker
