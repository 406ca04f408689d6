// Converts Kafka's message formats v0 and v1, which predate record batches, into record batches.
//
//   offset i64 | size i32 | CRC-32 u32 | magic i8 | attributes i8 | timestamp i64 (only in v1) |
//   key length i32 | key | value length i32 | value
//
// A compressed message is a wrapper.  Its value holds further messages, and its offset is that of
// the last one.  The inner offsets are absolute in v0 and relative in v1.
#pragma once

#include <string>

#include "walrus/base/bytes.h"
#include "walrus/base/result.h"

namespace walrus::records {

// Returns true if `bytes` begins with a complete message of format v0 or v1.
bool starts_with_legacy_message(Bytes bytes);

// Removes one or more such messages from the front of `bytes`, and returns them as one batch with
// the same offsets, timestamps, keys and values.  Records of v0 get the timestamp -1.
// kCorruption: a message is malformed.  kTooLarge: a wrapper expands to more than 256 MiB.
Result<std::string> take_legacy_messages(Bytes& bytes);

}  // namespace walrus::records
