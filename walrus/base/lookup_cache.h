// LookupCache: finds recently used entries of a large ordered map without walking its tree.
#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

namespace walrus {

// Serves one map whose entries keep their addresses, such as a std::map.  `number` is any number
// that follows from the key; keys with consecutive numbers do not displace each other.  The owner
// must call forget() when it erases an entry.  Not thread-safe, and that includes find().
template <class Key, class Value>
class LookupCache {
public:
    LookupCache() = default;
    ~LookupCache() = default;
    // A copy belongs to another map, so it starts empty.
    LookupCache(const LookupCache& /*other*/) {}
    LookupCache& operator=(const LookupCache& other) {
        if (this != &other) slots_.clear();
        return *this;
    }
    LookupCache(LookupCache&&) noexcept = default;
    LookupCache& operator=(LookupCache&&) noexcept = default;

    // Returns null if the map does not contain the key.  The result is as const as the map.
    template <class Map>
    auto* find(Map& map, const Key& key, std::uint64_t number) const {
        using Pointer = decltype(&map.begin()->second);
        const Entry* entry = slots_.empty() ? nullptr : slot(number);
        if (entry == nullptr || entry->first != key) entry = load(map, key, number);
        return entry == nullptr ? nullptr : const_cast<Pointer>(&entry->second);
    }
    void forget(std::uint64_t number) {
        if (!slots_.empty()) slot(number) = nullptr;
    }

private:
    using Entry = std::pair<const Key, Value>;
    static constexpr std::size_t kMaxSlots = 128 << 10;

    const Entry*& slot(std::uint64_t number) const { return slots_[number & (slots_.size() - 1)]; }

    template <class Map>
    const Entry* load(const Map& map, const Key& key, std::uint64_t number) const {
        const auto found = map.find(key);
        if (found == map.end()) return nullptr;
        const std::size_t wanted = std::min(std::bit_ceil(4 * map.size()), kMaxSlots);
        if (slots_.size() < wanted) slots_.assign(wanted, nullptr);
        return slot(number) = &*found;
    }

    mutable std::vector<const Entry*> slots_;  // The size is 0 or a power of two.
};

}  // namespace walrus
