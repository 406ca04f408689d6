#include "walrus/cluster/metadata/dedup_table.h"

namespace walrus::cluster {

const CommandResult* DedupTable::find(const CommandId& id) const {
    const auto found = by_id_.find(id);
    return found == by_id_.end() ? nullptr : &entries_.at(found->second).result;
}

bool DedupTable::remember(const CommandId& id, const CommandResult& result) {
    const bool in_order = entries_.empty() || result.index > entries().rbegin()->first;
    if (!in_order || !by_id_.try_emplace(id, result.index).second) return false;
    entries_.append(result.index, Entry{id, result});
    if (entries_.size() > kCapacity) {
        by_id_.erase(entries().begin()->second.id);
        entries_.erase(entries().begin());
    }
    return true;
}

}  // namespace walrus::cluster
