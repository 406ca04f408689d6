#include "walrus/simulator/broker/group_member.h"

#include <utility>

namespace walrus::broker_sim {
namespace {

constexpr std::uint64_t kMemberRetryMs = 60;
constexpr std::uint64_t kActionIntervalMs = 200;
constexpr std::uint64_t kRebalanceTimeoutMs = 3'000;

}  // namespace

void shorten_consumer_sessions(BrokerCluster& cluster, const std::string& group) {
    set_up(cluster, wire::AlterConfigsRequest{
                        {{kGroupResource,
                          group,
                          {{"consumer.heartbeat.interval.ms", "400"},
                           {"consumer.session.timeout.ms", std::to_string(kSessionTimeoutMs)}}}}});
}

// --- GroupMember ---

GroupMember::GroupMember(BrokerCluster& cluster, GroupChecker& checker,
                         std::int16_t min_commit_version)
    : context_(cluster.context()),
      checker_(checker),
      min_commit_version_(min_commit_version),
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
    checker_.commit(coordinator_, min_commit_version_, who_, owned_, [this](ErrorCode error) {
        has_committed_ = error == ErrorCode::kNone && !misbehaves_;
        checker_.check_offsets();
        next(coordinator_.should_retry(error) ? kMemberRetryMs : kActionIntervalMs);
    });
}

// --- ClassicMember ---

ClassicMember::ClassicMember(BrokerCluster& cluster, GroupChecker& checker,
                             std::optional<std::string> instance_id)
    : GroupMember(cluster, checker, instance_id ? 7 : 1) {
    who().instance_id = std::move(instance_id);
}

SendOptions ClassicMember::versions(std::int16_t static_version, std::uint64_t timeout_ms) {
    return {.min_version = who().instance_id ? static_version : std::int16_t{0},
            .timeout_ms = timeout_ms};
}

void ClassicMember::heartbeat() {
    if (must_join_) return join();
    coordinator().send(
        wire::HeartbeatRequest{who().group, generation(), who().member_id, who().instance_id},
        versions(3), [this](ErrorCode error, const auto&) {
            if (error != ErrorCode::kNone) return on_error("Heartbeat", error);
            on_heartbeat(true);
            next(kActionIntervalMs);
        });
}

void ClassicMember::leave() {
    coordinator().send(
        wire::LeaveGroupRequest{
            who().group, who().member_id, {{who().member_id, who().instance_id}}},
        versions(3), [this](ErrorCode, const auto&) { next(1'000); });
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
    const wire::JoinGroupRequest request{who().group,     kSessionTimeoutMs, kRebalanceTimeoutMs,
                                         who().member_id, who().instance_id, "simulated",
                                         {{"random"}}};
    coordinator().send(request, versions(5, kRebalanceTimeoutMs + kRequestTimeoutMs),
                       [this](ErrorCode error, const auto& joined) {
                           if (error != ErrorCode::kNone && error != ErrorCode::kMemberIdRequired)
                               return on_error("JoinGroup", error);
                           who().member_id = joined.member_id;
                           if (error == ErrorCode::kMemberIdRequired) return join();
                           who().generation = joined.generation_id;
                           sync(joined);
                       });
}

// An assignment has one character for each of its partitions.
void ClassicMember::sync(const wire::JoinGroupResponse& joined) {
    std::vector<std::string> shares(joined.members.size());
    std::size_t owner = context().between(0, 100);
    for (std::int32_t partition = 0; !shares.empty() && partition < checker().partitions();
         ++partition)
        shares[owner++ % shares.size()].push_back(static_cast<char>(partition));
    wire::SyncGroupRequest request{who().group,       generation(), who().member_id,
                                   who().instance_id, "simulated",  "random"};
    for (std::size_t i = 0; i < shares.size(); ++i)
        request.assignments.push_back({joined.members[i].member_id, as_bytes(shares[i])});
    coordinator().send(request, versions(3, kRebalanceTimeoutMs + kRequestTimeoutMs),
                       [this](ErrorCode error, const auto& synced) {
                           if (error != ErrorCode::kNone) return on_error("SyncGroup", error);
                           must_join_ = false;
                           const std::string_view share = as_text(synced.assignment);
                           set_owned({share.begin(), share.end()});
                           context().count("classic assignments");
                           checker().on_assigned(who().instance_id.value_or(who().member_id),
                                                 generation(), owned());
                           next(kActionIntervalMs);
                       });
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
    : GroupMember(cluster, checker, 9),
      cluster_(cluster),
      topic_id_(cluster.topic_id(checker.topic())) {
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
    wire::ConsumerGroupHeartbeatRequest beat{who().group, who().member_id, epoch};
    beat.owned.emplace();
    if (!owned().empty()) beat.owned->push_back({topic_id_, {owned().begin(), owned().end()}});
    if (sends_all_fields_) {
        beat.rebalance_timeout_ms = 300'000;
        beat.topics.emplace(1, checker().topic());
    }
    coordinator().send(beat, {},
                       [this, done = std::move(done), term = cluster_.coordinator_term(who().group),
                        sent_ms = context().now_ms()](ErrorCode error, const auto& received) {
                           Response response{received};
                           response.answer.error = error;
                           if (coordinator().has_reached_coordinator(term))
                               response.sent_ms = sent_ms;
                           done(response);
                       });
}

void ConsumerMember::on_response(const Response& response) {
    const wire::ConsumerGroupHeartbeatResponse& answer = response.answer;
    sends_all_fields_ = answer.error != ErrorCode::kNone;
    on_heartbeat(answer.error == ErrorCode::kNone && answer.member_epoch == generation());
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
    who().generation = answer.member_epoch;
    if (response.sent_ms) session_end_ms_ = *response.sent_ms + kSessionTimeoutMs;
    PartitionSet assigned = owned();
    if (answer.assignment) {
        assigned.clear();
        for (const wire::HeldTopic& topic : answer.assignment->topics)
            assigned.insert(topic.partitions.begin(), topic.partitions.end());
        context().count("KIP-848 assignments");
        checker().on_assigned(who().member_id, answer.member_epoch, assigned);
        if (response.sent_ms) checker().check_released(who().member_id, assigned);
    }
    hold(assigned);
    next(kActionIntervalMs);
}

void ConsumerMember::hold(const PartitionSet& partitions) {
    set_owned(partitions);
    checker().on_holding(who().member_id, partitions, session_end_ms_);
}

}  // namespace walrus::broker_sim
