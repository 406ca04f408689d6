#include "walrus/broker/types.h"

namespace walrus::broker {

std::uint64_t lag(Offset committed, const PartitionInfo& partition) {
    constexpr std::int64_t kBeginning = -2;
    if (client_offset(committed) == kBeginning) committed = partition.log_start_offset;
    return partition.high_watermark > committed ? partition.high_watermark - committed : 0;
}

}  // namespace walrus::broker
