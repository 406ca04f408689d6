#include "walrus/simulator/broker/group_member.h"

#include <utility>

namespace walrus::broker_sim {
namespace {

constexpr std::uint64_t kMemberRetryMs = 60;
constexpr std::uint64_t kActionIntervalMs = 200;
constexpr std::uint64_t kRebalanceTimeoutMs = 3'000;

}  // namespace

// --- GroupMember ---

GroupMember::GroupMember(BrokerCluster& cluster, GroupChecker& checker)
    : context_(cluster.context()),
      checker_(checker),
      coordinator_(cluster),
      who_{.group = checker.group()} {
    next(context_.between(0, 1'000));
}

void GroupMember::next(std::uint64_t delay_ms) {
    context_.after_ms(context_.between(delay_ms / 2, delay_ms * 3 / 2), [this] { act(); });
}

void GroupMember::set_owned(PartitionSet owned) {
    if (owned != owned_) has_heartbeat_ = has_committed_ = false;
    owned_ = std::move(owned);
}

void GroupMember::fail_on(std::string_view request, ErrorCode error) {
    context_.fail("unexpected-error", "{} of a member of group '{}' failed with {}", request,
                  who_.group, protocol::kafka::error_name(error));
}

void GroupMember::act() {
    if (misbehaves_ && !owned_.empty() && context_.one_in(25)) {
        switch (context_.between(0, 3)) {
            case 0: return leave();
            case 1: reset(); return next(500);
            default: commits_next_ = true; return next(kSessionTimeoutMs * 5 / 4);
        }
    }
    const bool commits = commits_next_ && !owned_.empty();
    commits_next_ = !commits;
    commits ? commit() : heartbeat();
}

// The next heartbeat finds out why a commit was rejected.
void GroupMember::commit() {
    coordinator_.request<ErrorCode>(
        [this, who = who_, owned = owned_](BrokerHost& host, const Respond<ErrorCode>& respond) {
            checker_.serve_commit(host, who, owned, respond);
        },
        [this](std::optional<ErrorCode> response) {
            const ErrorCode error = response.value_or(ErrorCode::kRequestTimedOut);
            has_committed_ = error == ErrorCode::kNone && !misbehaves_;
            checker_.check_offsets();
            next(coordinator_.should_retry(error) ? kMemberRetryMs : kActionIntervalMs);
        });
}

// --- ClassicMember ---

ClassicMember::ClassicMember(BrokerCluster& cluster, GroupChecker& checker,
                             std::optional<std::string> instance_id)
    : GroupMember(cluster, checker) {
    who().instance_id = std::move(instance_id);
}

void ClassicMember::heartbeat() {
    if (must_join_) return join();
    coordinator().request<ErrorCode>(
        [member = who()](BrokerHost& host, const Respond<ErrorCode>& respond) {
            respond(host.groups().heartbeat(member));
        },
        [this](std::optional<ErrorCode> error) {
            if (error != ErrorCode::kNone)
                return on_error("Heartbeat", error.value_or(ErrorCode::kRequestTimedOut));
            on_heartbeat(true);
            next(kActionIntervalMs);
        });
}

void ClassicMember::leave() {
    coordinator().request<ErrorCode>(
        [member = who()](BrokerHost& host, const Respond<ErrorCode>& respond) {
            respond(host.groups().leave(member.group, member.member_id, member.instance_id));
        },
        [this](std::optional<ErrorCode>) { next(1'000); });
    reset();
}

void ClassicMember::reset() {
    who().member_id.clear();
    who().generation = -1;
    must_join_ = true;
    set_owned({});
}

void ClassicMember::join() {
    set_owned({});
    const broker::JoinRequest request{.group = who().group,
                                      .member_id = who().member_id,
                                      .instance_id = who().instance_id,
                                      .client_id = "classic",
                                      .protocol_type = "simulated",
                                      .protocols = {{"random", ""}},
                                      .session_timeout_ms = kSessionTimeoutMs,
                                      .rebalance_timeout_ms = kRebalanceTimeoutMs,
                                      .needs_member_id = true};
    coordinator().request<broker::JoinAnswer>(
        [request](BrokerHost& host, const Respond<broker::JoinAnswer>& respond) {
            host.groups().join(request, respond);
        },
        [this](const std::optional<broker::JoinAnswer>& joined) {
            const ErrorCode error = joined ? joined->error : ErrorCode::kRequestTimedOut;
            if (error != ErrorCode::kNone && error != ErrorCode::kMemberIdRequired)
                return on_error("JoinGroup", error);
            who().member_id = joined->member_id;
            if (error == ErrorCode::kMemberIdRequired) return join();
            who().generation = joined->generation;
            sync(*joined);
        },
        kRebalanceTimeoutMs + kRequestTimeoutMs);
}

// An assignment has one character for each of its partitions.
void ClassicMember::sync(const broker::JoinAnswer& joined) {
    broker::SyncRequest request{.member = who()};
    for (const broker::JoinedMember& member : joined.members)
        request.assignments.emplace_back(member.member_id, "");
    const std::size_t members = request.assignments.size();
    const std::size_t first = context().between(0, 100);
    for (std::int32_t partition = 0; members > 0 && partition < checker().partitions(); ++partition)
        request.assignments[(first + static_cast<std::size_t>(partition)) % members]
            .second.push_back(static_cast<char>(partition));
    coordinator().request<broker::SyncAnswer>(
        [request](BrokerHost& host, const Respond<broker::SyncAnswer>& respond) {
            host.groups().sync(request, respond);
        },
        [this](const std::optional<broker::SyncAnswer>& synced) {
            const ErrorCode error = synced ? synced->error : ErrorCode::kRequestTimedOut;
            if (error != ErrorCode::kNone) return on_error("SyncGroup", error);
            must_join_ = false;
            set_owned({synced->assignment.begin(), synced->assignment.end()});
            context().count("classic assignments");
            checker().on_assigned(who().instance_id.value_or(who().member_id), generation(),
                                  owned());
            next(kActionIntervalMs);
        },
        kRebalanceTimeoutMs + kRequestTimeoutMs);
}

// A static member is fenced if an earlier JoinGroup of its own arrives late.  It then restarts.
void ClassicMember::on_error(std::string_view request, ErrorCode error) {
    context().trace("group '{}': {} of {}: {}", who().group, request, who().member_id,
                    protocol::kafka::error_name(error));
    on_heartbeat(false);
    if (error == ErrorCode::kRebalanceInProgress || error == ErrorCode::kIllegalGeneration)
        must_join_ = true;
    else if (error == ErrorCode::kUnknownMemberId || error == ErrorCode::kFencedInstanceId)
        reset();
    else if (!coordinator().should_retry(error))
        fail_on(request, error);
    next(kMemberRetryMs);
}

// --- ConsumerMember ---

ConsumerMember::ConsumerMember(BrokerCluster& cluster, GroupChecker& checker)
    : GroupMember(cluster, checker),
      cluster_(cluster),
      topic_id_(cluster.host(1).broker().topic_uuid(checker.topic())) {
    reset();
}

void ConsumerMember::heartbeat() {
    send(generation(), [this](const Response& response) { on_response(response); });
}

void ConsumerMember::leave() {
    send(broker::ConsumerHeartbeat::kLeaves, [this](const Response&) { next(1'000); });
    reset();
}

void ConsumerMember::reset() {
    hold({});
    who().member_id = fmt::format("consumer-{:08x}", context().between(0, UINT32_MAX));
    who().generation = broker::ConsumerHeartbeat::kJoins;
    sends_all_fields_ = true;
}

// The rebalance timeout exceeds a run, so only an expired session takes partitions from a member.
void ConsumerMember::send(std::int32_t epoch, std::function<void(const Response&)> done) {
    broker::ConsumerHeartbeat beat{.who = who(), .session_ms = kSessionTimeoutMs};
    beat.who.generation = epoch;
    beat.owned.emplace();
    for (const std::int32_t partition : owned()) beat.owned->emplace(topic_id_, partition);
    if (sends_all_fields_) {
        beat.rebalance_timeout_ms = 300'000;
        beat.topics.emplace(1, checker().topic());
    }
    const broker::TopicShape shape{topic_id_, static_cast<std::uint32_t>(checker().partitions())};
    coordinator().request<Response>(
        [this, beat, shape](BrokerHost& host, const Respond<Response>& respond) {
            Response response;
            if (cluster_.controller() == &host) response.arrived_ms = context().now_ms();
            const broker::TopicView view{[shape](const std::string&) { return shape; },
                                         [](const auto&) { return std::vector<std::string>(); }};
            host.groups().heartbeat(beat, view, [respond, response](const auto& answer) {
                respond({answer, response.arrived_ms});
            });
        },
        [done = std::move(done)](const std::optional<Response>& response) {
            done(response.value_or(Response{{ErrorCode::kRequestTimedOut}}));
        });
}

void ConsumerMember::on_response(const Response& response) {
    const broker::ConsumerAnswer& answer = response.answer;
    sends_all_fields_ = answer.error != ErrorCode::kNone;
    on_heartbeat(answer.error == ErrorCode::kNone && answer.epoch == generation());
    if (answer.error != ErrorCode::kNone) {
        context().trace("group '{}': ConsumerGroupHeartbeat of {}: {}", who().group,
                        who().member_id, protocol::kafka::error_name(answer.error));
        if (answer.error == ErrorCode::kUnknownMemberId ||
            answer.error == ErrorCode::kFencedMemberEpoch) {
            hold({});
            who().generation = broker::ConsumerHeartbeat::kJoins;
        } else if (!coordinator().should_retry(answer.error)) {
            fail_on("ConsumerGroupHeartbeat", answer.error);
        }
        return next(kMemberRetryMs);
    }
    who().generation = answer.epoch;
    if (response.arrived_ms) session_end_ms_ = *response.arrived_ms + kSessionTimeoutMs;
    PartitionSet assigned = owned();
    if (answer.assigned) {
        assigned.clear();
        for (const auto& [topic, partition] : *answer.assigned) assigned.insert(partition);
        context().count("KIP-848 assignments");
        checker().on_assigned(who().member_id, answer.epoch, assigned);
        if (response.arrived_ms) checker().check_released(who().member_id, assigned);
    }
    hold(assigned);
    next(kActionIntervalMs);
}

void ConsumerMember::hold(const PartitionSet& partitions) {
    set_owned(partitions);
    checker().on_holding(who().member_id, partitions, session_end_ms_);
}

}  // namespace walrus::broker_sim
