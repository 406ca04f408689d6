// Carries the markers of a decided transaction from its coordinator to the leaders of its
// partitions.
#pragma once

#include <functional>

#include "walrus/broker/call_codec.h"
#include "walrus/broker/partition/partition_view.h"

namespace walrus::broker {

// All of these functions are used on the main loop.

// Retries until each partition has its marker or is deleted, and reports how many have reached that
// state since the last report.  It stops silently when `alive` expires.
void send_markers(Core& core, const MarkersCall& markers, std::weak_ptr<const void> alive,
                  std::function<void(std::size_t)> on_written);
void send_markers(Core& core, const DecidedMarkersCall& markers, std::weak_ptr<const void> alive,
                  std::function<void(std::size_t)> on_written);

// These are the leader's part.  `partition` is null if this broker does not know it.
void write_marker(ClusterPartitionView* partition, const MarkCall& call, AppendDone done);
// Responds before the coordinator's timeout, so that a stuck partition repeats no marker of
// another.
void write_markers(MainCore& core, const MarkersCall& call,
                   std::function<void(std::string)> respond);
void write_markers(MainCore& core, const DecidedMarkersCall& call,
                   std::function<void(std::string)> respond);

}  // namespace walrus::broker
