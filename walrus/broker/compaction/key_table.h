// KeyTable: the number of the latest record of each key, for a range of the keys' digests.
#pragma once

#include <cstdint>
#include <vector>

#include "walrus/records/key_digest.h"

namespace walrus::broker {

// The digests are divided into kParts parts.  The table covers consecutive parts, and ignores the
// keys of all others.  Each part grows by itself, so no call moves more than one part's keys.
//
// A key takes 18 to 23 bytes, whatever its length.  The table compares 104 bits of the digests, so
// among 100 million keys, two are taken for one with a probability below 10^-15.
class KeyTable {
public:
    static constexpr std::size_t kParts = 256;
    static constexpr std::uint32_t kNoRecord = UINT32_MAX;

    bool covers(const records::KeyDigest& key) const { return part_of(key) < parts_.size(); }
    // Starts to load the slot of a covered key into the CPU's cache.
    void prefetch(const records::KeyDigest& key) const;
    // Makes `record` the latest record of a covered key.  Returns the one before it, or kNoRecord.
    std::uint32_t replace(const records::KeyDigest& key, std::uint32_t record);
    bool contains(const records::KeyDigest& key) const;

    std::uint64_t size_bytes() const { return size_bytes_; }
    std::size_t covered_parts() const { return parts_.size(); }
    bool covers_last_part() const { return first_part_ + parts_.size() == kParts; }
    // Stops covering the highest of its parts, and frees that part's memory.
    void drop_part();
    // Forgets all keys, and covers all parts after those that it has covered so far.
    void advance();

private:
    struct Slot {
        std::uint64_t low = 0;
        std::uint32_t high = 0;
        std::uint32_t record = kNoRecord;  // A slot without a record is free.
    };
    // Open addressing with linear probing.  At least one slot is free, unless there are none.
    struct Part {
        std::vector<Slot> slots;
        std::size_t keys = 0;
    };

    // Returns an index that is past the end of `parts_` if the key is not covered.
    std::size_t part_of(const records::KeyDigest& key) const {
        return (key.high >> 56U) - first_part_;
    }
    // Returns the index of the key's slot, or of the free slot where the key belongs.
    static std::size_t find(const Part& part, std::uint64_t low, std::uint32_t high);
    void grow(Part& part);

    std::size_t first_part_ = 0;
    std::vector<Part> parts_ = std::vector<Part>(kParts);
    std::uint64_t size_bytes_ = 0;
};

}  // namespace walrus::broker
