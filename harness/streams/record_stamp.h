// The stamp that identifies each record of a Kafka workload.  It travels in a record header, so the
// key and the value stay the user's.
//
//    0        4          8            16            24                   28
//    | run tag | producer |  sequence  |  due at, ns | crc of key, value  |      (little-endian)
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "walrus/base/bytes.h"
#include "walrus/base/crc32c.h"

namespace walrus::harness {

inline constexpr std::size_t kStampBytes = 28;

struct RecordStamp {
    std::uint32_t run_tag = 0;  // Tells this repetition's records from other records in the topic.
    std::uint32_t producer = 0;
    std::uint64_t sequence = 0;  // Counts the producer's records over all partitions.
    std::uint64_t due_ns = 0;    // When the record should have been sent, on the run's clock.
    std::uint32_t checksum = 0;
};

inline std::uint32_t run_tag_of(std::uint64_t run_id) {
    return static_cast<std::uint32_t>(run_id ^ (run_id >> 32));
}

inline std::uint32_t record_checksum(Bytes key, Bytes value) {
    return crc32c(value, crc32c(key));
}

inline std::array<std::byte, kStampBytes> encode_stamp(const RecordStamp& stamp) {
    std::array<std::byte, kStampBytes> bytes{};
    store_le(bytes.data(), stamp.run_tag);
    store_le(bytes.data() + 4, stamp.producer);
    store_le(bytes.data() + 8, stamp.sequence);
    store_le(bytes.data() + 16, stamp.due_ns);
    store_le(bytes.data() + 24, stamp.checksum);
    return bytes;
}

// Returns nothing if `bytes` is not a stamp of the run with this tag.
inline std::optional<RecordStamp> decode_stamp(Bytes bytes, std::uint32_t run_tag) {
    if (bytes.size() != kStampBytes || load_le<std::uint32_t>(bytes.data()) != run_tag) {
        return std::nullopt;
    }
    return RecordStamp{.run_tag = run_tag,
                       .producer = load_le<std::uint32_t>(bytes.data() + 4),
                       .sequence = load_le<std::uint64_t>(bytes.data() + 8),
                       .due_ns = load_le<std::uint64_t>(bytes.data() + 16),
                       .checksum = load_le<std::uint32_t>(bytes.data() + 24)};
}

}  // namespace walrus::harness
