// The parts of a broker that operators' requests use.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "walrus/cluster/member/calls.h"
#include "walrus/cluster/member/raft_host.h"
#include "walrus/cluster/member/segment_host.h"

namespace walrus::member {

// The result of an operation, or nothing while the operation is in progress.
using OperationStep = std::optional<Result<std::string>>;
using cluster::StuckSeals;

// One step of an operation checks this many partitions or segments, and proposes this many
// commands.
inline constexpr std::size_t kChecksPerStep = 8'000;
inline constexpr std::size_t kCommandsPerStep = 256;

// Used on the main loop.  The referenced objects must outlive it.
struct OperationContext {
    cluster::LeaderId self;
    const cluster::ClusterState& state;
    RaftHost& raft;
    SegmentHost& segments;
    Calls& calls;  // The operators' channel.
    // Proposes a command as the controller.  It is never forwarded to a later controller.
    std::function<void(cluster::CommandBody, ProposeCallback)> propose;
    std::function<std::uint64_t()> now_ms;
    std::function<std::uint64_t()> wall_ms;

    StuckSeals stuck_seals() const { return segments.node().controller().stuck(); }
};

// Counts an operation's commands in flight.  The operation reads their effect from the metadata.
class PendingCommands {
public:
    // Calls `then` when the command has ended, even if the operation no longer exists.
    void propose(const OperationContext& context, cluster::CommandBody body,
                 std::function<void()> then = {}) {
        ++*count_;
        context.propose(std::move(body), [count = count_, then = std::move(then)](
                                             const Result<cluster::CommandResult>&) {
            --*count;
            if (then) then();
        });
    }
    std::size_t count() const { return *count_; }

private:
    std::shared_ptr<std::size_t> count_ = std::make_shared<std::size_t>(0);
};

}  // namespace walrus::member
