// Aborts a hanging transaction at an operator's request (Kafka's WriteTxnMarkers).
#pragma once

#include <cstdint>
#include <functional>

#include "walrus/broker/core.h"
#include "walrus/broker/groups/group_types.h"

namespace walrus::broker {

struct ForcedAbort {
    TopicPartition place;
    std::int64_t producer = -1;
    std::int16_t epoch = -1;
};

// Aborts the transaction that the producer has open in the partition, and calls `done` when the
// abort marker is stored.  Succeeds without a marker if no transaction is open there.  Runs on the
// partition's leader.
//
// If the coordinator still knows the transaction, it is aborted in all its partitions and its
// producer is fenced.  An abort in one partition alone would let the producer commit the rest.
//
// kInvalidProducerEpoch: the producer has a newer epoch.  kInvalidTxnState: the transaction is
// being committed.  kUnsupportedVersion: the coordinator may run a release that would overwrite the
// abort.  kUnknownTopicOrPartition, kNotLeaderOrFollower: the client must find the leader again.
void force_abort(MainCore& core, ForcedAbort abort, std::function<void(ErrorCode)> done);

}  // namespace walrus::broker
