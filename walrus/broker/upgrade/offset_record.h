// One record of the offset store's log: walrus/spec/offset_store.md.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/base/bytes.h"
#include "walrus/base/result.h"
#include "walrus/broker/types.h"

namespace walrus::broker {

enum class OffsetRecordKind : std::int8_t {
    kCommit = 1,         // `offsets` are where `name`, a group, goes on.
    kForgetGroup = 2,    // Nothing is known of `name`, a group.
    kForgetTopic = 3,    // No group knows anything of `name`, a topic.
    kImage = 4,          // `image` is what the coordinator of `name`, a group, must know of it.
    kForgetOffsets = 5,  // `name`, a group, has none in the places of `offsets`.
};

struct OffsetRecord {
    OffsetRecordKind kind = OffsetRecordKind::kCommit;
    std::string name = {};
    std::vector<OffsetCommit> offsets = {};  // Of kCommit and kForgetOffsets.
    std::string image = {};                  // Of kImage; "": it need not know anything.
};

// kCorruption: the bytes are no record.  kUnsupported: of a newer version.
Result<OffsetRecord> decode_offset_record(Bytes bytes);

}  // namespace walrus::broker
