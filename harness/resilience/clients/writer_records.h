// WriterRecords: the records of one writer in a resilience run.
#pragma once

#include <cstdint>
#include <vector>

#include "harness/resilience/clients/field_checksums.h"
#include "harness/streams/record_source.h"
#include "harness/workload/payload.h"

namespace walrus::harness {

// The bytes are valid until the next call of WriterRecords::next().
struct WriterRecord {
    std::uint64_t sequence = 0;
    OutgoingRecord record;
};

// Every value starts with the header of payload.h, which identifies the record and holds its
// checksums.  Records go to the topics in turn.  The key determines the partition, and records
// without a key go to the partitions in turn.  Used by one thread at a time.
class WriterRecords {
public:
    // `payloads` must outlive this object.  `first` has the writer and the run id.
    WriterRecords(const Workload& workload, const ValuePool& payloads, const RecordIdentity& first,
                  std::uint64_t seed);
    WriterRecords(const WriterRecords&) = delete;
    WriterRecords& operator=(const WriterRecords&) = delete;

    // With a `timestamp_ms` other than 0, the record also gets the header of field_checksums.h.
    WriterRecord next(std::uint64_t due_ns, std::uint64_t timestamp_ms = 0);

private:
    const Workload workload_;
    RecordSource source_;
    RecordIdentity identity_;  // Of the next record.
    std::vector<std::byte> value_;
    FieldChecksums header_{};
};

}  // namespace walrus::harness
