// Finds where a leader epoch begins in a partition.
#pragma once

#include "walrus/broker/broker.h"

namespace walrus::broker {

// Reports the first retained offset that has at least this leader epoch, or the high watermark if
// there is none.  An extent in object storage counts with the epoch of its first batch, so the
// result is never too low.  It runs on the partition's loop, and halves the range of offsets at
// most 64 times.  Fails with kBusy if the epoch of an offset cannot be read.
void find_epoch_start(Partition& partition, std::int32_t epoch, OffsetCallback done);

}  // namespace walrus::broker
