// Copies rejected and exhausted records to a share group's dead-letter queue (KIP-1191).
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "walrus/broker/partition/partition_view.h"
#include "walrus/broker/share/delivery_window.h"
#include "walrus/broker/share/share_context.h"

namespace walrus::broker {

struct DeadLetterJob {
    std::string group;
    ShareConfig config;
    std::shared_ptr<ClusterPartitionView> source;
    std::vector<DeadRecords> records;  // They are in ascending order, and there is at least one.
};

// Appends one batch with the first of the records.  Reports the offset before which all of them are
// durable in the dead-letter queue.  After an error, the batch may have been appended.  `done` is
// not called once the broker is closed.
void write_dead_letters(ShareContext& context, DeadLetterJob job, OffsetCallback done);

}  // namespace walrus::broker
