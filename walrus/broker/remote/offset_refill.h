// OffsetRefill: takes the offsets of a lost coordinator log from the checkpoints.
//
// A log serves no consumer group while the metadata lists it as lost, so every step can be
// repeated.  See walrus/spec/coordinators.md.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "walrus/broker/cancel_scope.h"
#include "walrus/broker/core.h"
#include "walrus/broker/remote/remote_context.h"

namespace walrus::broker {

struct CheckpointedOffset {
    CommittedOffset committed = {};
    // These two are those of the partition in the same checkpoint.
    Offset log_start = {};
    std::uint32_t leader_epoch = 0;
};
// By log, group and partition.
using CheckpointedOffsets =
    std::map<std::uint32_t, std::map<std::string, std::map<cluster::TopicId, CheckpointedOffset>>>;

// Used on the main loop of every broker.  The references must outlive it.
class OffsetRefill {
public:
    OffsetRefill(MainCore& core, member::Jobs& jobs)
        : core_(core), remote_(*core.options.remote), jobs_(jobs) {}

    // Starts to refill the lost logs that this broker leads, unless an attempt is running.
    void tick();
    void close() { scope_.cancel(); }

private:
    // Stores the next slice of the first remaining log, and continues until no log remains.
    void store_slice();
    // Deletes the first remaining log's entry from the metadata, so that its groups are served.
    void finish_log();
    void end_attempt(const Status& status);

    MainCore& core_;
    RemoteContext& remote_;
    member::Jobs& jobs_;
    CheckpointedOffsets remaining_;
    cluster::Index observed_index_ = 0;  // The applied index when the running attempt began.
    std::size_t refilled_groups_ = 0;    // Those of the running attempt.
    std::uint64_t next_attempt_ms_ = 0;
    CancelScope scope_;
};

}  // namespace walrus::broker
