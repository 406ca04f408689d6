#include "walrus/cluster/member/operators.h"

#include <algorithm>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/cluster/metadata/placement.h"
#include "walrus/cluster/segments/repair/missing_replicas.h"

namespace walrus::member {
namespace {

using cluster::NodeId;
using cluster::NodeState;
using cluster::SegmentState;

constexpr std::uint64_t kStepTicks = 2;        // Between two looks at what goes on.
constexpr std::size_t kChecksPerStep = 8'000;  // Partitions or segments.
constexpr std::uint64_t kScanExpiryTicks = 200;
// How long a seal must have stood still before an operator may give up what it waits for is the
// controller's `stuck()`.
constexpr const char* kNoController = "no controller is known: too few brokers are up or reachable";

std::string name_of(NodeId node) {
    return "broker " + std::to_string(node);
}

bool is_scrub(OperationKind kind) {
    return kind == OperationKind::kStartScrub || kind == OperationKind::kScrubStatus;
}

Error not_leader() {
    return {Errc::kNotLeader, kNoController};
}

const cluster::Topic* find_topic(const cluster::ClusterState& state, const std::string& name) {
    return state.find_topic(name);
}

}  // namespace

Operators::Operators(Parts parts) : parts_(std::move(parts)) {
    parts_.calls.set_handler(
        [this](NodeId, std::string_view request, const std::function<void(std::string)>& answer) {
            Result<OperationQuestion> question = decode_operation(request);
            if (!question) return answer(encode_operation_answer(question.error()));
            begin(std::move(question->operation), parts_.now_ms() + question->timeout_ms,
                  [answer](const Result<std::string>& result) {
                      answer(encode_operation_answer(result));
                  });
        });
}

// --- where it was asked for ---

NodeId Operators::responsible(const Operation& operation) const {
    if (is_scrub(operation.kind)) return operation.node;
    if (operation.kind != OperationKind::kTransferTopic) return parts_.raft.raft().leader();
    const cluster::Topic* topic = find_topic(parts_.state, operation.topic);
    if (topic == nullptr) return parts_.raft.raft().leader();  // Which knows best.
    const cluster::Segment& last = topic->last();
    return last.state == SegmentState::kOpen ? last.leader.node : cluster::kNobody;
}

void Operators::ask(Operation operation, std::uint64_t timeout_ms, OperationCallback done) {
    if (is_scrub(operation.kind) && operation.node != parts_.self.node) {
        if (auto wrong = need_node(operation.node)) return done(*wrong);
        if (parts_.state.cluster_version() < cluster::kClusterVersion5)
            return done(Error{Errc::kBusy,
                              "scrubbing another broker requires cluster version 5; finish the "
                              "upgrade, or send the request to that broker's own admin listener"});
    }
    auto asked = std::make_shared<Asked>();
    asked->operation = std::move(operation);
    asked->deadline_ms = parts_.now_ms() + timeout_ms;
    asked->done = std::move(done);
    asked_.push_back(asked);
    route(asked);
}

void Operators::route(const std::shared_ptr<Asked>& asked) {
    const NodeId target = responsible(asked->operation);
    if (target == cluster::kNobody) {
        asked->why_not = asked->operation.kind == OperationKind::kTransferTopic
                             ? "the partition currently has no leader"
                             : kNoController;
        return;
    }
    asked->sent = true;
    const std::uint64_t now = parts_.now_ms();
    const std::uint64_t left = asked->deadline_ms > now ? asked->deadline_ms - now : 1;
    parts_.calls.call(target, encode(asked->operation, left), asked->deadline_ms,
                      [this, asked](const Result<std::string>& bytes) {
                          answered(asked, bytes ? decode_operation_answer(*bytes) : bytes.error());
                      });
}

void Operators::answered(const std::shared_ptr<Asked>& asked, Result<std::string> answer) {
    if (!asked->done) return;
    const bool elsewhere = !answer && answer.error().code == Errc::kNotLeader;
    if (elsewhere) {
        asked->why_not = answer.error().message;
        asked->sent = false;  // To another one, at the next tick.
        return;
    }
    std::exchange(asked->done, nullptr)(std::move(answer));
}

void Operators::tick() {
    ++ticks_;
    const std::uint64_t now = parts_.now_ms();
    const auto asked = asked_;
    for (const auto& each : asked) {
        if (!each->done || each->sent) continue;
        if (now < each->deadline_ms) {
            route(each);
        } else {
            answered(each, Error{Errc::kTimeout, "the operation timed out: " + each->why_not});
        }
    }
    std::erase_if(asked_, [](const auto& each) { return !each->done; });

    std::erase_if(scans_, [&](const auto& entry) {
        return ticks_ - entry.second.used_tick >= kScanExpiryTicks;
    });
    if (ticks_ % kStepTicks == 0) {
        const auto running = running_;
        for (const RunningPtr& each : running) {
            if (!each->result) each->result = step(each);
            const bool late = !each->result && now >= each->deadline_ms;
            if (late) {
                each->result = Error{Errc::kTimeout,
                                     "the operation is still in progress; repeat the request to "
                                     "wait for it"};
            }
            if (each->result && each->done) std::exchange(each->done, nullptr)(*each->result);
        }
        std::erase_if(running_, [](const RunningPtr& each) { return !each->done; });
    }
}

// --- where it is carried out ---

void Operators::begin(Operation operation, std::uint64_t deadline_ms, OperationCallback done) {
    if (operation.kind == OperationKind::kStartScrub)
        parts_.scrubber.start_pass(operation.rate_bytes);
    if (is_scrub(operation.kind)) return done(encode(parts_.scrubber.status()));
    auto running = std::make_shared<Running>();
    running->operation = std::move(operation);
    running->deadline_ms = deadline_ms;
    running->done = std::move(done);
    running->begun_tick = ticks_;
    running_.push_back(running);
}

Operators::Step Operators::step(const RunningPtr& running) {
    const OperationKind kind = running->operation.kind;
    if (kind == OperationKind::kTransferTopic) return transfer_topic(running);
    if (kind == OperationKind::kTransferController) return transfer_controller(running);
    if (!parts_.raft.leads()) return not_leader();
    switch (kind) {
        case OperationKind::kDrain: return drain(running);
        case OperationKind::kUndrain: return undrain(running);
        case OperationKind::kRemove: return remove(running);
        case OperationKind::kRepair: return repair();
        case OperationKind::kUncleanSeal: return unclean_seal(running);
        case OperationKind::kStartScrub:
        case OperationKind::kScrubStatus:
        case OperationKind::kTransferTopic:
        case OperationKind::kTransferController: break;
    }
    return {};
}

void Operators::propose(const RunningPtr& running, cluster::CommandBody body) {
    if (std::exchange(running->proposed, true)) return;
    // What became of it shows in the state.
    parts_.propose(std::move(body),
                   [running](const Result<cluster::CommandResult>&) { running->proposed = false; });
}

void Operators::set_state(const RunningPtr& running, NodeState state) {
    const NodeId node = running->operation.node;
    propose(running, cluster::SetNodeState{node, state, parts_.state.node(node)->version});
}

Operators::Step Operators::need_node(NodeId node) const {
    const cluster::Node* known = parts_.state.node(node);
    if (known != nullptr && known->state != NodeState::kRemoved) return {};
    std::string ids;
    for (const auto& [id, each] : parts_.state.data().nodes) {
        if (each.state == NodeState::kRemoved) continue;
        ids += (ids.empty() ? "" : ", ") + std::to_string(id);
    }
    const char* what = known == nullptr ? "there is no " : "already removed: ";
    return Error{Errc::kNotFound, what + name_of(node) + "; the cluster's brokers are " + ids};
}

// Without `node` every topic could still be written to.
Operators::Step Operators::need_others(Running& running) const {
    const NodeId node = running.operation.node;
    std::uint64_t others = 0;
    for (const auto& [id, each] : parts_.state.data().nodes) {
        if (id != node && each.state == NodeState::kLive) ++others;
    }
    if (others == 0) {
        return Error{Errc::kInvalidArgument,
                     name_of(node) +
                         " is the last live broker, so no other can take over; "
                         "start or add another broker first"};
    }
    const auto& topics = parts_.state.data().topics;
    auto at = topics.lower_bound(running.next_for_others);
    for (std::size_t i = 0; i < kChecksPerStep && at != topics.end(); ++i, ++at) {
        const cluster::Topic& topic = at->second;
        if (topic.config.min_ack <= others) continue;
        return Error{Errc::kInvalidArgument,
                     "without " + name_of(node) + ", the number of live brokers would be " +
                         std::to_string(others) + ", but partition " + topic.name + " needs " +
                         std::to_string(topic.config.min_ack) +
                         " to accept writes; add a broker first, or lower "
                         "the replication factor: topics alter " +
                         topic.name + " --replicas 1"};
    }
    running.next_for_others = at == topics.end() ? 0 : at->first;
    running.others_suffice |= at == topics.end();
    return {};
}

// A draining broker gets no new leadership, so partitions that were passed need no second check.
bool Operators::may_lead_any(Running& running) const {
    const auto& topics = parts_.state.data().topics;
    auto at = topics.lower_bound(running.next_for_leader);
    for (std::size_t i = 0; i < kChecksPerStep && at != topics.end(); ++i, ++at) {
        const cluster::Segment& last = at->second.last();
        if (last.state != SegmentState::kSealed && last.leader.node == running.operation.node)
            break;
    }
    if (at != topics.end()) running.next_for_leader = at->first;
    return at != topics.end();
}

Operators::Scan& Operators::scan_for(OperationKind kind, NodeId node) {
    Scan& scan = scans_[{kind, node}];
    scan.used_tick = ticks_;
    return scan;
}

// --- nodes ---

Operators::Step Operators::drain(const RunningPtr& running) {
    const NodeId node = running->operation.node;
    if (auto wrong = need_node(node)) return wrong;
    switch (parts_.state.node(node)->state) {
        case NodeState::kRemoved: break;
        case NodeState::kDown:
            return Error{
                Errc::kBusy,
                name_of(node) + " is down and cannot be drained; start, repair or remove it"};
        case NodeState::kLive:
            if (auto wrong = need_others(*running)) return wrong;
            if (running->others_suffice) set_state(running, NodeState::kDraining);
            return {};
        case NodeState::kDraining:
            if (may_lead_any(*running)) return {};
            return name_of(node) + " is drained: it leads no partition and gets no new replicas";
    }
    return {};
}

Operators::Step Operators::undrain(const RunningPtr& running) {
    const NodeId node = running->operation.node;
    if (auto wrong = need_node(node)) return wrong;
    const NodeState state = parts_.state.node(node)->state;
    if (state == NodeState::kLive) return name_of(node) + " is live";
    if (state == NodeState::kDown) {
        return Error{Errc::kBusy, name_of(node) + " is down; it becomes live when it is started"};
    }
    set_state(running, NodeState::kLive);
    return {};
}

Operators::Step Operators::remove(const RunningPtr& running) {
    const NodeId node = running->operation.node;
    const cluster::Node* known = parts_.state.node(node);
    if (known == nullptr) return need_node(node);
    const bool out = known->state == NodeState::kRemoved;
    if (out && !parts_.raft.raft().conf().contains(node)) {
        return name_of(node) + " was removed; its node id cannot be reused";
    }
    if (out) return {};  // Admission goes on with it.
    if (auto too_few = need_others(*running)) {
        parts_.segments.repair_planner().set_decommissioning(node, false);
        return too_few;
    }
    if (!running->others_suffice) return {};
    if (node == parts_.self.node) {
        parts_.raft.hand_over();
        return Error{Errc::kNotLeader,
                     name_of(node) + " is transferring the controller role first"};
    }
    if (known->state == NodeState::kLive) {
        set_state(running, NodeState::kDraining);
        return {};
    }
    bool is_empty = false;
    Step wrong = evacuate(node, is_empty);
    parts_.segments.repair_planner().set_decommissioning(node, !wrong);
    if (wrong) return wrong;
    if (!is_empty || std::exchange(running->proposed, true)) return {};
    parts_.admission.remove(node, parts_.now_ms(), [running](const Status& status) {
        running->proposed = false;
        if (!status && status.error().code == Errc::kInvalidArgument) {
            running->result = status.error();
        }
    });
    return {};
}

// The repair planner moves the replicas of sealed segments.  Open segments are rolled here.
Operators::Step Operators::evacuate(NodeId node, bool& is_empty) {
    constexpr std::size_t kRollsPerStep = 256;
    Scan& scan = scan_for(OperationKind::kRemove, node);
    Step wrong;
    std::optional<StuckSeals> stuck;
    const auto visit = [&](const cluster::Topic& topic,
                           const cluster::Segment& segment) -> std::size_t {
        const bool is_open = segment.state == SegmentState::kOpen;
        const bool leads = is_open && segment.leader.node == node;
        if (!leads && !segment.has_replica(node)) return 1;
        ++scan.pending;
        wrong = need_movable(node, topic, segment, stuck);
        if (wrong) return kChecksPerStep;
        if (!is_open || leads) return 1;
        // Its leader begins a segment without the node.
        const Operation roll{.kind = OperationKind::kTransferTopic, .topic = topic.name};
        parts_.calls.call(segment.leader.node, encode(roll, 1'000), parts_.now_ms() + 1'000,
                          [](const Result<std::string>&) {});
        return kChecksPerStep / kRollsPerStep;
    };
    const bool has_more = scan.cursor.advance(parts_.state.data(), kChecksPerStep, visit);
    is_empty = !has_more && scan.pending == 0;
    if (wrong || !has_more) scans_.erase({OperationKind::kRemove, node});
    return wrong;
}

Operators::Step Operators::need_movable(NodeId node, const cluster::Topic& topic,
                                        const cluster::Segment& segment,
                                        std::optional<StuckSeals>& stuck) const {
    const auto is_live = [&](const cluster::ReplicaId& replica) {
        return cluster::is_live_copy(parts_.state.data(), replica);
    };
    const bool is_sealing = segment.state == SegmentState::kSealing;
    if (is_sealing && !stuck) stuck = parts_.segments.node().controller().stuck();
    if (is_sealing && stuck && stuck->contains({topic.id, segment.number})) {
        return Error{Errc::kInvalidArgument,
                     "segment " + std::to_string(segment.number) + " of partition " + topic.name +
                         " is waiting for offline replicas, and " + name_of(node) +
                         " has one of them; start it, or accept the data loss with unclean-seal"};
    }
    if (segment.state == SegmentState::kSealed && segment.length > 0 &&
        std::ranges::none_of(segment.replicas, is_live)) {
        return Error{Errc::kInvalidArgument,
                     name_of(node) + " is down and has the last replica of segment " +
                         std::to_string(segment.number) + " of partition " + topic.name +
                         "; start it so that the segment can be replicated, or delete the topic"};
    }
    return {};
}

// --- leaders ---

Operators::Step Operators::transfer_topic(const RunningPtr& running) {
    const Operation& operation = running->operation;
    const cluster::Topic* topic = find_topic(parts_.state, operation.topic);
    if (topic == nullptr) {
        return Error{Errc::kNotFound, "there is no topic " + operation.topic};
    }
    const cluster::Segment& last = topic->last();
    const NodeId to = operation.node;
    const bool begun = running->began_with != 0;
    const bool moved = begun && last.number > running->began_with;
    if (last.leader.node == to || (moved && to == cluster::kNobody)) {
        return name_of(last.leader.node) + " leads partition " + operation.topic;
    }
    if (moved) {
        return Error{Errc::kBusy,
                     name_of(last.leader.node) + " leads partition " + operation.topic +
                         " now, because another operation moved it; repeat the request"};
    }
    if (last.state != SegmentState::kOpen || last.leader != parts_.self) {
        if (begun) return {};
        return Error{Errc::kNotLeader, "the partition currently has no leader"};
    }
    if (to != cluster::kNobody) {
        if (auto wrong = need_node(to)) return wrong;
        if (parts_.state.node(to)->state != NodeState::kLive) {
            return Error{Errc::kInvalidArgument,
                         name_of(to) + " is not live, so it cannot lead; see cluster nodes"};
        }
    }
    if (!cluster::can_place(parts_.state.data(), topic->config)) {
        return Error{Errc::kBusy, "too few brokers are live for partition " + operation.topic +
                                      " to open a new segment"};
    }
    running->began_with = last.number;
    parts_.segments.transfer(topic->id, to);
    return {};
}

Operators::Step Operators::transfer_controller(const RunningPtr& running) {
    const NodeId to = running->operation.node;
    const raft::Raft& raft = parts_.raft.raft();
    if (raft.leader() == to) return name_of(to) + " is the controller";
    if (!parts_.raft.leads()) {
        if (running->proposed) return {};
        return not_leader();
    }
    if (auto wrong = need_node(to)) return wrong;
    if (!raft.conf().is_voter(to)) {
        return Error{
            Errc::kInvalidArgument,
            name_of(to) +
                " is not a voter; choose one of the voters that `walrus-cli cluster status` lists"};
    }
    if (parts_.state.node(to)->state == NodeState::kDown) {
        return Error{Errc::kInvalidArgument, name_of(to) + " is down"};
    }
    running->proposed = true;
    if (!raft.transferring()) static_cast<void>(parts_.raft.raft().transfer_leader(to));
    return {};
}

// --- copies ---

Operators::Step Operators::repair() {
    const cluster::ClusterData& data = parts_.state.data();
    Scan& scan = scan_for(OperationKind::kRepair, cluster::kNobody);
    if (scan.segments == 0) parts_.segments.repair_planner().request_scan();
    const auto visit = [&](const cluster::Topic& topic, const cluster::Segment& segment) {
        ++scan.segments;
        if (segment.length == 0 && segment.lost_records > 0) return 1U;
        if (cluster::live_replicas(data, segment) >= topic.config.replication_factor) return 1U;
        ++scan.under_replicated;
        scan.pending += cluster::repairable_replicas(data, topic.config, segment);
        return 2U;
    };
    if (scan.cursor.advance(data, kChecksPerStep, visit)) return {};
    std::string message = std::to_string(scan.under_replicated) + " of " +
                          std::to_string(scan.segments) + " segments are under-replicated; " +
                          std::to_string(scan.pending) + " new replicas were requested";
    scans_.erase({OperationKind::kRepair, cluster::kNobody});
    return message;
}

Operators::Step Operators::unclean_seal(const RunningPtr& running) {
    const Operation& operation = running->operation;
    const cluster::Topic* topic = find_topic(parts_.state, operation.topic);
    if (topic == nullptr) {
        return Error{Errc::kNotFound, "there is no topic " + operation.topic};
    }
    if (operation.reason.empty() || operation.reason.size() > cluster::kMaxReasonBytes) {
        return Error{Errc::kInvalidArgument,
                     "an unclean seal needs a short reason, which is "
                     "recorded with the loss"};
    }
    const auto lost = [&](const cluster::Segment& segment) {
        const Offset end = segment.base + segment.length;
        return "segment " + std::to_string(segment.number) + " of partition " + topic->name +
               " was sealed with " + std::to_string(segment.length) + " records; offsets " +
               std::to_string(end.value) + " to " +
               std::to_string(end.value + segment.lost_records - 1) + " are lost";
    };
    if (running->began_with != 0) {
        const cluster::Segment* sealed = topic->segment(running->began_with);
        if (sealed == nullptr) return Error{Errc::kNotFound, "the segment was deleted meanwhile"};
        if (sealed->state == SegmentState::kSealed) {
            if (sealed->lost_records > 0) {
                log(LogLevel::kWarn,
                    lost(*sealed) + "; the operator's reason: " + operation.reason);
                return lost(*sealed);
            }
            return "segment " + std::to_string(sealed->number) +
                   " was sealed normally, and no records were lost";
        }
    }
    const cluster::Segment& last = topic->last();
    if (last.state != SegmentState::kSealing) {
        const cluster::Node* leader = parts_.state.node(last.leader.node);
        const bool waits = last.state == SegmentState::kOpen && leader != nullptr &&
                           (!leader->serves() || leader->boot != last.leader.boot);
        if (waits) return {};  // Its seal begins in a moment.
        return Error{Errc::kInvalidArgument,
                     "partition " + topic->name +
                         " is not waiting for offline replicas, so it needs no "
                         "unclean seal"};
    }
    const auto stuck = parts_.segments.node().controller().stuck();
    const auto found = stuck.find({topic->id, last.number});
    if (found == stuck.end()) return {};  // It may still end well.
    running->began_with = last.number;
    propose(running, cluster::UncleanSeal{.key = found->first,
                                          .expect_epoch = last.epoch,
                                          .content = found->second.content,
                                          .holders = found->second.holders,
                                          .reason = operation.reason,
                                          .wall_ms = parts_.wall_ms()});
    return {};
}

}  // namespace walrus::member
