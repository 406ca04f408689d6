// Any bytes may stand in the log of the offset store: decoding refuses them, or returns what can be
// applied.
#include <cstdint>

#include "walrus/broker/upgrade/group_offsets.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace walrus;
    using namespace walrus::broker;
    const auto record = decode_offset_record({reinterpret_cast<const std::byte*>(data), size});
    if (record) GroupOffsets().apply(*record);
    return 0;
}
