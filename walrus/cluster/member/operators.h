// Operators: what an operator asks of the cluster, carried out by the node that can do it.
//
// Any node is asked.  It sends the question to who leads the metadata, or the topic, and again when
// that has changed meanwhile; there it goes on tick by tick until it is done or its time is over.
// Every operation looks at what is there first, so asking again is safe.
//
//   question   version u8 (1) | kind u8 | node u64 | topic str | reason str | timeout_ms u64
//              | kStartScrub only: optional rate u64
//   answer     version u8 (1) | 0: done, or 1 + Errc, u8 | text str
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "walrus/cluster/member/calls.h"
#include "walrus/cluster/member/joining/admission.h"
#include "walrus/cluster/member/raft_host.h"
#include "walrus/cluster/member/scrub/scrubber.h"
#include "walrus/cluster/member/segment_host.h"
#include "walrus/cluster/metadata/segment_cursor.h"

namespace walrus::member {

std::string encode(const Operation& operation, std::uint64_t timeout_ms);
struct OperationQuestion {
    Operation operation = {};
    std::uint64_t timeout_ms = 0;
};
// kCorruption, kUnsupported.
Result<OperationQuestion> decode_operation(std::string_view bytes);
std::string encode_operation_answer(const Result<std::string>& answer);
Result<std::string> decode_operation_answer(std::string_view bytes);

// All on the loop.
class Operators {
public:
    // What it needs of the member; all outlive it.
    struct Parts {
        cluster::LeaderId self;
        const cluster::ClusterState& state;
        RaftHost& raft;
        SegmentHost& segments;
        Admission& admission;
        Scrubber& scrubber;
        Calls& calls;  // Of the operators' channel alone.
        std::function<void(cluster::CommandBody, ProposeCallback)> propose;
        std::function<std::uint64_t()> now_ms;
        std::function<std::uint64_t()> wall_ms;
    };
    explicit Operators(Parts parts);

    void ask(Operation operation, std::uint64_t timeout_ms, OperationCallback done);
    // Goes on with what is open.
    void tick();

private:
    // Where an operation was asked for.
    struct Asked {
        Operation operation;
        std::uint64_t deadline_ms = 0;
        OperationCallback done;
        bool sent = false;
        std::string why_not = {};  // Not yet, for the answer when time is over.
    };
    // Where it is carried out.
    struct Running {
        Operation operation;
        std::uint64_t deadline_ms = 0;
        OperationCallback done;
        bool proposed = false;  // A command that is not answered yet.
        std::uint64_t begun_tick = 0;
        cluster::SegmentNumber began_with = 0;  // The topic's last segment.
        std::optional<Result<std::string>> result = {};
        // The checks of all partitions run in slices, and continue at these partitions.
        cluster::TopicId next_for_others = 0;
        cluster::TopicId next_for_leader = 0;
        bool others_suffice = false;  // need_others() has checked every partition.
    };
    // A pass over all segments.  It can take longer than a request, so the next request for the
    // same operation continues it.
    struct Scan {
        cluster::SegmentCursor cursor = {};
        std::uint64_t used_tick = 0;
        std::uint64_t segments = 0;
        std::uint64_t under_replicated = 0;
        std::uint64_t pending = 0;  // Replicas that have to be created or moved.
    };
    using RunningPtr = std::shared_ptr<Running>;
    using Step = std::optional<Result<std::string>>;  // Nothing: not yet.
    using StuckSeals = std::map<cluster::SegmentKey, cluster::SealCoordinator::Found>;

    cluster::NodeId responsible(const Operation& operation) const;
    void route(const std::shared_ptr<Asked>& asked);
    void answered(const std::shared_ptr<Asked>& asked, Result<std::string> answer);
    void begin(Operation operation, std::uint64_t deadline_ms, OperationCallback done);
    Step step(const RunningPtr& running);

    Step drain(const RunningPtr& running);
    Step undrain(const RunningPtr& running);
    Step remove(const RunningPtr& running);
    Step transfer_topic(const RunningPtr& running);
    Step transfer_controller(const RunningPtr& running);
    Step repair();
    Step unclean_seal(const RunningPtr& running);

    Step need_node(cluster::NodeId node) const;
    Step need_others(Running& running) const;
    void set_state(const RunningPtr& running, cluster::NodeState state);
    void propose(const RunningPtr& running, cluster::CommandBody body);
    // Returns false once the operation's broker is known to lead no partition.
    bool may_lead_any(Running& running) const;
    Scan& scan_for(OperationKind kind, cluster::NodeId node);
    // Checks the next slice of segments.  Sets `is_empty` if a whole pass found nothing on the
    // broker.  Returns an error if a replica cannot be moved.
    Step evacuate(cluster::NodeId node, bool& is_empty);
    // Returns an error if removing the broker's replica could lose the segment's records.  Fetches
    // `stuck` when it is first needed.
    Step need_movable(cluster::NodeId node, const cluster::Topic& topic,
                      const cluster::Segment& segment, std::optional<StuckSeals>& stuck) const;

    const Parts parts_;
    std::uint64_t ticks_ = 0;
    std::vector<std::shared_ptr<Asked>> asked_;
    std::vector<RunningPtr> running_;
    std::map<std::pair<OperationKind, cluster::NodeId>, Scan> scans_;
};

}  // namespace walrus::member
