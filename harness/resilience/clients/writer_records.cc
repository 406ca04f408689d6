#include "harness/resilience/clients/writer_records.h"

#include "walrus/base/crc32c.h"

namespace walrus::harness {

WriterRecords::WriterRecords(const Workload& workload, const ValuePool& payloads,
                             const RecordIdentity& first, std::uint64_t seed)
    : workload_(workload),
      source_(workload_, payloads, seed ^ (std::uint64_t{first.writer} << 32)),
      identity_(first) {}

WriterRecord WriterRecords::next(std::uint64_t due_ns, std::uint64_t timestamp_ms) {
    // The header precedes a payload from a file, and replaces the start of a generated one.
    value_.resize(workload_.stream.payload_file.empty() ? 0 : kPayloadHeaderBytes);
    const Bytes payload = source_.next_value();
    value_.insert(value_.end(), payload.begin(), payload.end());
    identity_.sent_ns = due_ns;
    seal_payload(value_, identity_);

    const Bytes key = source_.next_key();
    const std::uint64_t turn = identity_.writer + identity_.sequence;
    const std::uint64_t spread = key.empty() ? turn / workload_.topics : crc32c(key);
    const std::uint64_t partitions = workload_.stream.partitions;
    const std::uint64_t partition = turn % workload_.topics * partitions + spread % partitions;
    OutgoingRecord record{.partition = static_cast<std::uint32_t>(partition),
                          .key = key,
                          .value = value_,
                          .timestamp_ms = static_cast<std::int64_t>(timestamp_ms)};
    if (timestamp_ms != 0) {
        header_ = field_checksums(key, record.timestamp_ms, value_);
        record.stamp = header_;
    }
    return {.sequence = identity_.sequence++, .record = record};
}

}  // namespace walrus::harness
