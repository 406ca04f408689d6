// SnapshotMap: an ordered map that can be written to a snapshot while it keeps changing.
#pragma once

#include <cstddef>
#include <functional>
#include <initializer_list>
#include <iterator>
#include <map>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "walrus/base/assert.h"

namespace walrus::cluster {

// Has the interface and the reference stability of std::map.  In addition, it notifies an observer
// before it inserts or erases an entry, and before it hands out a mutable reference to one.  A
// snapshot in progress uses the notification to save the entry's old value (sliced_encoder.h), so
// code that applies commands needs no knowledge of snapshots.
//
// A mutable reference must not be kept beyond the command that obtained it.  Use a const map for
// long searches, because dereferencing a mutable iterator counts as a change.
template <class Key, class Value>
class SnapshotMap {
    using Entries = std::map<Key, Value, std::less<>>;
    using Lookup = std::conditional_t<std::is_same_v<Key, std::string>, std::string_view, Key>;

public:
    using key_type = Key;
    using mapped_type = Value;
    using value_type = typename Entries::value_type;
    using size_type = std::size_t;
    using const_iterator = typename Entries::const_iterator;

    class Observer {
    public:
        virtual ~Observer() = default;
        // The entry may change or be erased next.  `value` is null if the key is being inserted.
        virtual void before_change(const Key& key, const Value* value) = 0;
        // The entries and the observer now belong to `map`.
        virtual void moved_to(const SnapshotMap& map) = 0;
        // The map is being destroyed or overwritten.  The observer must move it to its own memory.
        virtual void adopt(SnapshotMap&& map) = 0;
    };

    class Iterator {
    public:
        using iterator_category = std::bidirectional_iterator_tag;
        using value_type = typename Entries::value_type;
        using difference_type = std::ptrdiff_t;
        using pointer = value_type*;
        using reference = value_type&;

        Iterator() = default;
        Iterator(SnapshotMap* map, typename Entries::iterator at) : map_(map), at_(at) {}

        reference operator*() const {
            map_->notify(at_->first, &at_->second);
            return *at_;
        }
        pointer operator->() const { return &**this; }
        Iterator& operator++() { return *this = {map_, std::next(at_)}; }
        Iterator& operator--() { return *this = {map_, std::prev(at_)}; }
        Iterator operator++(int) { return {map_, at_++}; }
        Iterator operator--(int) { return {map_, at_--}; }
        // NOLINTNEXTLINE(google-explicit-constructor): converts as std::map's iterator does.
        operator const_iterator() const { return at_; }
        bool operator==(const Iterator& other) const { return at_ == other.at_; }
        bool operator==(const const_iterator& other) const { return const_iterator(at_) == other; }

    private:
        SnapshotMap* map_ = nullptr;
        typename Entries::iterator at_;
    };
    using iterator = Iterator;

    SnapshotMap() = default;
    SnapshotMap(std::initializer_list<value_type> entries) : entries_(entries) {}
    // A copy has no observer.
    SnapshotMap(const SnapshotMap& other) : entries_(other.entries_) {}
    SnapshotMap(SnapshotMap&& other) noexcept { take(other); }
    SnapshotMap& operator=(const SnapshotMap& other) {
        if (this != &other) *this = SnapshotMap(other);
        return *this;
    }
    SnapshotMap& operator=(SnapshotMap&& other) noexcept {
        if (this == &other) return *this;
        release();
        take(other);
        return *this;
    }
    ~SnapshotMap() { release(); }

    // Sets the only observer, or removes it if `observer` is null.
    void observe(Observer* observer) const {
        WALRUS_ASSERT(observer == nullptr || observer_ == nullptr);
        observer_ = observer;
    }

    bool empty() const { return entries_.empty(); }
    std::size_t size() const { return entries_.size(); }
    bool contains(Lookup key) const { return entries_.contains(key); }
    std::size_t count(Lookup key) const { return contains(key) ? 1 : 0; }
    const Value& at(const Key& key) const { return entries_.at(key); }
    const_iterator begin() const { return entries_.begin(); }
    const_iterator end() const { return entries_.end(); }
    auto rbegin() const { return entries_.rbegin(); }
    auto rend() const { return entries_.rend(); }
    const_iterator find(Lookup key) const { return entries_.find(key); }
    const_iterator lower_bound(Lookup key) const { return entries_.lower_bound(key); }
    const_iterator upper_bound(Lookup key) const { return entries_.upper_bound(key); }
    bool operator==(const SnapshotMap& other) const { return entries_ == other.entries_; }

    Iterator begin() { return {this, entries_.begin()}; }
    Iterator end() { return {this, entries_.end()}; }
    auto rbegin() { return std::reverse_iterator<Iterator>(end()); }
    auto rend() { return std::reverse_iterator<Iterator>(begin()); }
    Iterator find(Lookup key) { return {this, entries_.find(key)}; }
    Iterator lower_bound(Lookup key) { return {this, entries_.lower_bound(key)}; }
    Iterator upper_bound(Lookup key) { return {this, entries_.upper_bound(key)}; }
    Value& at(const Key& key) {
        Value& value = entries_.at(key);
        notify(key, &value);
        return value;
    }
    Value& operator[](const Key& key) { return try_emplace(key).first->second; }

    template <class... Arguments>
    std::pair<Iterator, bool> try_emplace(Key key, Arguments&&... arguments) {
        const auto [at, is_new] =
            entries_.try_emplace(std::move(key), std::forward<Arguments>(arguments)...);
        if (is_new) notify(at->first, nullptr);
        return {Iterator(this, at), is_new};
    }
    std::pair<Iterator, bool> emplace(Key key, Value value) {
        return try_emplace(std::move(key), std::move(value));
    }
    std::pair<Iterator, bool> insert_or_assign(Key key, Value value) {
        const auto inserted = try_emplace(std::move(key));
        inserted.first->second = std::move(value);
        return inserted;
    }
    // Inserts in constant time.  Returns false, and changes nothing, unless `key` is above all
    // keys.
    bool append(Key key, Value value) {
        if (!empty() && !(entries_.rbegin()->first < key)) return false;
        notify(key, nullptr);
        entries_.emplace_hint(entries_.end(), std::move(key), std::move(value));
        return true;
    }

    Iterator erase(const_iterator at) {
        notify(at->first, &at->second);
        return {this, entries_.erase(at)};
    }
    Iterator erase(const_iterator from, const_iterator to) {
        for (auto at = from; observer_ != nullptr && at != to; ++at) notify(at->first, &at->second);
        return {this, entries_.erase(from, to)};
    }
    std::size_t erase(Lookup key) {
        const auto found = entries_.find(key);
        if (found == entries_.end()) return 0;
        erase(found);
        return 1;
    }
    template <class Predicate>
    std::size_t erase_if(const Predicate& should_erase) {
        const std::size_t before = size();
        for (auto at = entries_.cbegin(); at != entries_.cend();) {
            const auto here = at++;
            if (should_erase(*here)) erase(here);
        }
        return before - size();
    }
    void clear() { *this = SnapshotMap(); }

private:
    void notify(const Key& key, const Value* value) {
        if (observer_ != nullptr) observer_->before_change(key, value);
    }
    // Leaves the entries to the observer, if there is one.
    void release() {
        if (observer_ != nullptr) observer_->adopt(std::move(*this));
    }
    // Takes the entries and the observer of `other`.
    void take(SnapshotMap& other) {
        entries_ = std::exchange(other.entries_, {});
        observer_ = std::exchange(other.observer_, nullptr);
        if (observer_ != nullptr) observer_->moved_to(*this);
    }

    Entries entries_;
    mutable Observer* observer_ = nullptr;  // Not part of the map's value.
};

}  // namespace walrus::cluster
