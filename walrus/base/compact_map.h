// CompactMap: an ordered map for millions of small entries.
#pragma once

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <map>
#include <utility>
#include <vector>

namespace walrus {

// Stores its entries in sorted arrays of bounded length, so an entry costs little more than its own
// size, and no operation moves more than one array.  Every insertion and removal invalidates the
// pointers that find() has returned.  Not thread-safe.
template <class Key, class Value>
class CompactMap {
public:
    std::size_t size() const { return size_; }

    // Returns null if the map does not contain the key.
    const Value* find(const Key& key) const { return find_in(leaves_, key); }
    Value* find(const Key& key) { return find_in(leaves_, key); }

    // Inserts the entry, or replaces the value of an existing key.
    void assign(const Key& key, Value value) {
        if (leaves_.empty()) leaves_.emplace(key, Leaf{});
        auto at = leaf_for(leaves_, key);
        if (key < at->first) {
            auto first = leaves_.extract(at);
            first.key() = key;
            at = leaves_.insert(std::move(first)).position;
        }
        Leaf& leaf = at->second;
        const auto index = position(leaf, key) - leaf.begin();
        if (index < std::ssize(leaf) && leaf.begin()[index].first == key) {
            leaf.begin()[index].second = std::move(value);
            return;
        }
        if (leaf.size() == leaf.capacity()) leaf.reserve(leaf.size() + kGrowth);
        leaf.emplace(leaf.begin() + index, key, std::move(value));
        ++size_;
        if (leaf.size() < kMaxLeafSize) return;
        const auto middle = leaf.begin() + kMaxLeafSize / 2;
        Leaf upper(std::make_move_iterator(middle), std::make_move_iterator(leaf.end()));
        leaf.erase(middle, leaf.end());
        leaf.shrink_to_fit();
        const Key upper_key = upper.front().first;
        leaves_.emplace_hint(std::next(at), upper_key, std::move(upper));
    }

    // Does nothing if the map does not contain the key.
    void erase(const Key& key) {
        if (leaves_.empty()) return;
        const auto at = leaf_for(leaves_, key);
        Leaf& leaf = at->second;
        const auto found = position(leaf, key);
        if (found == leaf.end() || found->first != key) return;
        leaf.erase(found);
        --size_;
        if (leaf.empty())
            leaves_.erase(at);
        else if (leaf.size() + 2 * kGrowth < leaf.capacity())
            leaf.shrink_to_fit();
    }

    // Calls visit(key, value) for the entries from the key `from` on, in ascending order, until it
    // returns false.  `visit` must not change the map.
    template <class Visit>
    void visit_from(const Key& from, const Visit& visit) const {
        if (leaves_.empty()) return;
        for (auto at = leaf_for(leaves_, from); at != leaves_.end(); ++at) {
            for (auto each = position(at->second, from); each != at->second.end(); ++each)
                if (!visit(each->first, each->second)) return;
        }
    }

private:
    using Entry = std::pair<Key, Value>;
    using Leaf = std::vector<Entry>;
    static constexpr std::size_t kMaxLeafSize = 64;
    static constexpr std::size_t kGrowth = 8;

    // Returns the leaf that has to hold the key.  There must be at least one leaf.
    static auto leaf_for(auto& leaves, const Key& key) {
        const auto after = leaves.upper_bound(key);
        return after == leaves.begin() ? after : std::prev(after);
    }
    static auto position(auto& leaf, const Key& key) {
        return std::lower_bound(leaf.begin(), leaf.end(), key,
                                [](const Entry& entry, const Key& k) { return entry.first < k; });
    }
    static auto find_in(auto& leaves, const Key& key)
        -> decltype(&leaves.begin()->second.front().second) {
        if (leaves.empty()) return nullptr;
        auto& leaf = leaf_for(leaves, key)->second;
        const auto found = position(leaf, key);
        return found != leaf.end() && found->first == key ? &found->second : nullptr;
    }

    std::map<Key, Leaf> leaves_;  // Invariant: no entry of a leaf is below the leaf's key.
    std::size_t size_ = 0;
};

}  // namespace walrus
