// Encodes a value as it was at one moment, in slices, while it keeps changing.  Private to
// snapshot_codec.cc.
//
// Capturing a value walks its field list (wire.h).  Ordinary fields are encoded immediately.  A
// SnapshotMap is only observed, and its entries are encoded later in key order.  If an entry is
// about to change before the encoder has reached it, that entry is captured first.  Capturing is
// recursive, so a change to one committed offset saves that offset and the few scalar fields of its
// partition, regardless of how many offsets and segments the partition has.
#pragma once

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "walrus/cluster/metadata/dedup_table.h"
#include "walrus/cluster/metadata/metadata_fields.h"

namespace walrus::cluster::sliced {

// The output of one step.
struct Slice {
    // An entry that produces no bytes still takes time, so each entry is charged this much.
    static constexpr std::size_t kEntryCostBytes = 16;

    std::string bytes = {};
    std::size_t entries = 0;
    std::size_t max_bytes = 0;

    bool is_full() const { return bytes.size() + entries * kEntryCostBytes >= max_bytes; }
};

class MapEncoder {
public:
    virtual ~MapEncoder() = default;
    // Appends entries until the slice is full.  Returns true if no entry is left.
    virtual bool encode(Slice& slice) = 0;
};

// The part of a captured value that is not in a slice yet: bytes that alternate with maps.
struct CapturedValue {
    struct Part {
        std::unique_ptr<MapEncoder> map;
        std::string following_bytes;
    };

    std::string first_bytes = {};
    std::vector<Part> parts = {};

    // Moves content to the slice until the slice is full.  Returns true if nothing is left.
    bool encode(Slice& slice) {
        slice.bytes += first_bytes;
        first_bytes.clear();
        for (; !parts.empty(); parts.erase(parts.begin())) {
            if (!parts.front().map->encode(slice)) return false;
            slice.bytes += parts.front().following_bytes;
        }
        return true;
    }
};

enum class Keys : std::uint8_t { kEncoded, kOmitted };

template <class Key, class Value>
class ObservedMap;

// The `Io` of wire.h that captures.  The bytes before the first map go to `out`.
class Capture {
public:
    static constexpr bool kReading = false;

    Capture(std::string& out, std::vector<CapturedValue::Part>& parts, std::uint8_t version)
        : out_(out), parts_(parts), version_(version) {}

    std::uint8_t version() const { return version_; }
    template <class... T>
    void operator()(const T&... values) {
        (one(values), ...);
    }

private:
    template <class T>
    void one(const T& value) {
        wire::Writer writer(parts_.empty() ? out_ : parts_.back().following_bytes, version_);
        writer(value);
    }
    void one(const Topic& topic) { fields(*this, topic); }
    void one(const RemoteLog& log) { fields(*this, log); }
    template <class Key, class Value>
    void one(const SnapshotMap<Key, Value>& map) {
        defer(map, Keys::kEncoded);
    }
    // The table is stored as a list, because each result contains its index.
    template <std::same_as<DedupTable> Table>
    void one(const Table& table) {
        defer(table.entries(), Keys::kOmitted);
    }
    template <class Key, class Value>
    void defer(const SnapshotMap<Key, Value>& map, Keys keys) {
        one(static_cast<std::uint32_t>(map.size()));
        if (map.empty()) return;
        parts_.push_back({std::make_unique<ObservedMap<Key, Value>>(map, keys, version_), {}});
    }

    std::string& out_;
    std::vector<CapturedValue::Part>& parts_;
    const std::uint8_t version_;
};

// Encodes the entries that a non-empty map had when this object was constructed.
template <class Key, class Value>
class ObservedMap final : public MapEncoder, private SnapshotMap<Key, Value>::Observer {
public:
    using Map = SnapshotMap<Key, Value>;

    ObservedMap(const Map& map, Keys keys, std::uint8_t version)
        : map_(&map), last_key_(map.rbegin()->first), keys_(keys), version_(version) {
        map.observe(this);
    }
    ~ObservedMap() override { map_->observe(nullptr); }
    ObservedMap(const ObservedMap&) = delete;
    ObservedMap& operator=(const ObservedMap&) = delete;

    bool encode(Slice& slice) override {
        auto live = reached_key_ ? map_->upper_bound(*reached_key_) : map_->begin();
        while (current_.encode(slice)) {
            const bool has_live = live != map_->end() && live->first <= last_key_;
            if (!has_live && saved_.empty()) return true;
            if (slice.is_full()) return false;
            ++slice.entries;
            if (has_live && (saved_.empty() || live->first < saved_.begin()->first)) {
                reached_key_ = live->first;
                capture(live->first, live->second, slice.bytes, current_);
            } else {
                reached_key_ = saved_.begin()->first;
                current_ = std::move(saved_.begin()->second);
                saved_.erase(saved_.begin());
            }
            if (has_live && live->first == *reached_key_) ++live;
        }
        return false;
    }

private:
    void before_change(const Key& key, const Value* value) override {
        if (key > last_key_ || (reached_key_ && key <= *reached_key_)) return;
        const auto [saved, is_first_change] = saved_.try_emplace(key);
        if (is_first_change && value != nullptr)
            capture(key, *value, saved->second.first_bytes, saved->second);
    }
    void moved_to(const Map& map) override { map_ = &map; }
    void adopt(Map&& map) override { adopted_ = std::move(map); }

    void capture(const Key& key, const Value& value, std::string& out, CapturedValue& rest) const {
        Capture io(out, rest.parts, version_);
        if (keys_ == Keys::kEncoded) io(key);
        io(value);
    }

    const Map* map_;
    Map adopted_;  // The entries of a map that was destroyed or overwritten.
    const Key last_key_;
    const Keys keys_;
    const std::uint8_t version_;
    std::optional<Key> reached_key_;  // Entries up to this key are in a slice or in current_.
    CapturedValue current_;
    // The old values of changed entries after reached_key_.  An inserted key has an empty value.
    std::map<Key, CapturedValue> saved_;
};

}  // namespace walrus::cluster::sliced
