#include "walrus/broker/transactions/pending_offsets.h"

#include <algorithm>
#include <iterator>

#include "walrus/broker/notes.h"
#include "walrus/broker/transactions/transaction.h"

namespace walrus::broker {
namespace {

// Bounds of the rewrites in one command.  With the smallest WAL files, a command has 128 KiB.  A
// larger transaction has fitted into a command before, and gets one to itself.
constexpr std::size_t kMaxRewrites = 256;
constexpr std::size_t kMaxRewriteBytes = 64 << 10;

// Earlier releases did not record the metadata index, so their offsets are ordered by the clock.
bool was_accepted_before(const cluster::CursorCommit& left, const cluster::CursorCommit& right) {
    if (left.generation == 0 || right.generation == 0)
        return left.note.commit_time_ms < right.note.commit_time_ms;
    return left.generation < right.generation;
}

}  // namespace

// A wide transaction is stored several times with the same keys, so only the difference is applied.
void PendingOffsets::update(const std::string& name, std::set<Key> keys) {
    std::set<Key> before;
    if (const auto known = keys_.extract(name)) before = std::move(known.mapped());
    std::vector<Key> changed;
    std::ranges::set_symmetric_difference(before, keys, std::back_inserter(changed));
    for (Key& key : changed) {
        const auto names = names_.try_emplace(std::move(key)).first;
        if (names->second.erase(name) == 0) names->second.insert(name);
        if (names->second.empty()) names_.erase(names);
    }
    if (!keys.empty()) keys_.emplace(name, std::move(keys));
}

std::vector<cluster::TopicId> PendingOffsets::partitions_of(const std::string& group) const {
    std::vector<cluster::TopicId> partitions;
    for (auto at = names_.lower_bound({group, 0}); at != names_.end() && at->first.first == group;
         ++at)
        partitions.push_back(at->first.second);
    return partitions;
}

PendingOffsets::Rewrites PendingOffsets::discard(const cluster::ClusterState& state,
                                                 const std::set<Key>& keys) const {
    return rewrite(state, keys, [&](const cluster::CursorCommit& pending) {
        return keys.contains({pending.consumer, pending.topic});
    });
}

PendingOffsets::Rewrites PendingOffsets::discard_older(
    const cluster::ClusterState& state, const std::vector<cluster::CursorCommit>& committed) const {
    std::set<Key> keys;
    std::map<Key, const cluster::CursorCommit*> contested;
    for (const cluster::CursorCommit& offset : committed) {
        const auto names = names_.find({offset.consumer, offset.topic});
        // One of the names is that of the committing transaction.
        if (names == names_.end() || names->second.size() < 2) continue;
        keys.insert(names->first);
        contested.emplace(names->first, &offset);
    }
    return rewrite(state, keys, [&](const cluster::CursorCommit& pending) {
        const auto winner = contested.find({pending.consumer, pending.topic});
        return winner != contested.end() && was_accepted_before(pending, *winner->second);
    });
}

PendingOffsets::Rewrites PendingOffsets::rewrite(const cluster::ClusterState& state,
                                                 const std::set<Key>& keys,
                                                 const Predicate& is_superseded) const {
    std::set<std::string> names;
    for (const Key& key : keys)
        if (const auto found = names_.find(key); found != names_.end())
            names.insert(found->second.begin(), found->second.end());
    Rewrites rewrites;
    std::size_t bytes = 0;
    for (const std::string& name : names) {
        Transaction transaction = find_transaction(state, name);
        if (std::erase_if(transaction.offsets, is_superseded) == 0) continue;
        const std::string entry = transaction_note(name);
        cluster::Note note{entry, encode(transaction), state.note(entry).version};
        bytes += note.name.size() + note.text.size();
        if (!rewrites.notes.empty() &&
            (rewrites.notes.size() == kMaxRewrites || bytes > kMaxRewriteBytes)) {
            rewrites.is_complete = false;
            break;
        }
        rewrites.notes.push_back(std::move(note));
    }
    return rewrites;
}

}  // namespace walrus::broker
