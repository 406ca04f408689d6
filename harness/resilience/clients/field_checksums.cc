#include "harness/resilience/clients/field_checksums.h"

#include "harness/workload/payload.h"

namespace walrus::harness {
namespace {

constexpr std::size_t kTimestampChecksumAt = 4;
constexpr std::size_t kHeaderChecksumAt = 8;

std::uint32_t timestamp_checksum(std::int64_t timestamp_ms) {
    std::array<std::byte, sizeof(timestamp_ms)> bytes{};
    store_le(bytes.data(), static_cast<std::uint64_t>(timestamp_ms));
    return crc32c(bytes);
}

std::uint32_t header_checksum(Bytes header, Bytes value) {
    // The CRC of bytes that end with their own CRC is a constant, so that field is left out.
    const Bytes identity = value.first(kPayloadHeaderBytes - sizeof(std::uint32_t));
    return crc32c(header.first(kHeaderChecksumAt), crc32c(identity));
}

}  // namespace

FieldChecksums field_checksums(Bytes key, std::int64_t timestamp_ms, Bytes value) {
    FieldChecksums header{};
    store_le(header.data(), crc32c(key));
    store_le(header.data() + kTimestampChecksumAt, timestamp_checksum(timestamp_ms));
    store_le(header.data() + kHeaderChecksumAt, header_checksum(header, value));
    return header;
}

void check_record_fields(const IncomingRecord& record, PollOp& poll) {
    if (record.timestamp_type == TimestampType::kUnreported) return;
    const auto offset = static_cast<std::uint64_t>(record.offset);
    const auto stored = [&](std::size_t at) {
        return load_le<std::uint32_t>(record.stamp.data() + at);
    };
    if (record.stamp.size() != sizeof(FieldChecksums) ||
        stored(kHeaderChecksumAt) != header_checksum(record.stamp, record.value)) {
        poll.wrong_headers.push_back(offset);
        return;
    }
    if (stored(0) != crc32c(record.key)) poll.wrong_keys.push_back(offset);
    if (record.timestamp_type == TimestampType::kLogAppendTime) {
        poll.has_log_append_time = true;
    } else if (stored(kTimestampChecksumAt) != timestamp_checksum(record.timestamp_ms)) {
        poll.wrong_timestamps.push_back(offset);
    }
}

}  // namespace walrus::harness
