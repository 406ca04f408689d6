// The record header with which any reader can check a record's key and timestamp.
//
//    0            4                  8                                              12
//    | crc of key | crc of timestamp | crc of the above and of the value's identity |
#pragma once

#include <array>

#include "harness/resilience/history/history.h"

namespace walrus::harness {

using FieldChecksums = std::array<std::byte, 12>;

// `value` must start with the header of payload.h.
FieldChecksums field_checksums(Bytes key, std::int64_t timestamp_ms, Bytes value);

// Adds the record's offset to the poll's lists of wrong fields.  Its value must be intact.
void check_record_fields(const IncomingRecord& record, PollOp& poll);

}  // namespace walrus::harness
