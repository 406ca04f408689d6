// HistoryLoader: gives the topics that are being restored their records, and then makes them
// visible.
//
// A new controller starts each restore over, which is safe because the commands can be repeated.
#pragma once

#include <deque>
#include <memory>

#include "walrus/broker/cancel_scope.h"
#include "walrus/broker/core.h"
#include "walrus/broker/remote/remote_context.h"

namespace walrus::broker {

// Used on the controller's main loop, for one term.  It stops silently when it is destroyed.
class HistoryLoader : public std::enable_shared_from_this<HistoryLoader> {
public:
    HistoryLoader(Core& core, member::Jobs& jobs)
        : core_(core), remote_(*core.options.remote), jobs_(jobs) {}

    // Starts the next restore, unless one is running.
    void tick();

private:
    // Checks that the checkpoint exists, loads the commands if there are none, and proposes them.
    void load();
    void propose_next();
    // Deletes the hidden topic if no retry can fix `status`.
    void end(const Status& status);

    Core& core_;
    RemoteContext& remote_;
    member::Jobs& jobs_;
    cluster::TopicId topic_ = 0;  // The topic of the latest attempt.
    std::deque<cluster::RestoreHistory> commands_;
    cluster::Index fence_version_ = 0;
    std::uint64_t next_attempt_ms_ = 0;
    CancelScope scope_{*this};
};

}  // namespace walrus::broker
