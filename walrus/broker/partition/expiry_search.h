// Finds the records of a partition that have expired, by the rules in expiry.h.
//
// The search uses the partition's time index.  It reads records only where no replica on this
// broker has indexed their timestamps, and adds those to the index, so that it reads them only
// once.
#pragma once

#include <cstdint>

#include "walrus/broker/broker.h"
#include "walrus/broker/partition/time_index.h"
#include "walrus/broker/partition/time_search.h"

namespace walrus::broker {

// A batch that is dated further ahead of the broker's clock holds back no later batch.  This is
// Kafka's default for message.timestamp.after.max.ms.
inline constexpr std::int64_t kMaxPlausibleLeadMs = 3'600'000;

// Reports the offset before which all records of `range` have expired.  After a failed read, that
// is the offset which the search had reached.  `partition` owns `index`.
void search_expired(Partition& partition, TimeIndex& index, SearchRange range, ExpiryTimes times,
                    OffsetCallback done);

}  // namespace walrus::broker
