// GroupOffsets: what the records of offset_record.h say together.
#pragma once

#include <map>

#include "walrus/broker/upgrade/offset_record.h"

namespace walrus::broker {

struct GroupOffsets {
    using Positions = std::map<std::pair<std::string, std::int32_t>, CommittedOffset>;

    std::map<std::string, Positions, std::less<>> groups;    // Invariant: none is empty.
    std::map<std::string, std::string, std::less<>> images;  // Invariant: none is "".

    void apply(const OffsetRecord& record);
};

}  // namespace walrus::broker
