// The actions join-group and heartbeat.
#include <fmt/format.h>

#include "compare/kafka/requests/request_state.h"
#include "walrus/protocol/kafka/group_messages.h"

namespace walrus::compare {
namespace {

constexpr std::int32_t kSessionMs = 600'000;

std::size_t partition_count(const JoinedMember& member) {
    std::size_t count = 0;
    for (const kafka::HeldTopic& topic : member.owned) count += topic.partitions.size();
    return count;
}

// Sends a heartbeat of the consumer protocol (KIP-848).  Returns true if the member has changed.
Result<bool> heartbeat(ClusterClient& client, const std::string& group, JoinedMember& member,
                       kafka::ConsumerGroupHeartbeatRequest request = {}) {
    request.group_id = group;
    request.member_id = member.id;
    request.member_epoch = member.epoch;
    request.owned = member.owned;
    const auto response =
        client.ask_coordinator<kafka::ConsumerGroupHeartbeatResponse>(group, false, request, 1);
    if (!response) return response.error();
    const std::pair before(member.epoch, partition_count(member));
    member.epoch = response->member_epoch;
    if (response->assignment) member.owned = response->assignment->topics;
    return before != std::pair(member.epoch, partition_count(member));
}

Status join_consumer_group(RequestState& state, const harness::StepCall& call) {
    constexpr std::size_t kJoinsBetweenHeartbeats = 250;  // The sessions must not expire.
    ClusterClient client(state.options, call.topics);
    kafka::ConsumerGroupHeartbeatRequest joining{.rebalance_timeout_ms = kSessionMs,
                                                 .topics = call.topics.names};
    if (call.step.protocol == "pattern") {
        joining.topics->clear();
        joining.pattern = ".*-[0-9]{6}";
    }
    const std::uint64_t deadline_ns = now_ns() + std::uint64_t{kSessionMs} * 1'000'000;
    for (std::size_t joined = 0; now_ns() < deadline_ns;) {
        for (std::size_t i = 0; i < kJoinsBetweenHeartbeats && joined < state.members.size(); ++i) {
            const std::uint64_t begin_ns = now_ns();
            JoinedMember& member = state.members[joined];
            member.id = fmt::format("member-{:015}", joined++);
            WALRUS_RETURN_IF_ERROR(heartbeat(client, state.group, member, joining));
            call.completed(now_ns() - begin_ns, 0);
        }
        bool is_stable = joined == state.members.size();
        std::size_t assigned = 0;
        for (JoinedMember& member : std::span(state.members).first(joined)) {
            const auto has_changed = heartbeat(client, state.group, member);
            if (!has_changed) return has_changed.error();
            assigned += partition_count(member);
            // A coordinator may compute the next assignment some time after a join.
            is_stable = is_stable && !*has_changed && member.epoch == state.members[0].epoch &&
                        partition_count(member) >= call.topics.partition_count() / joined;
        }
        if (is_stable && assigned == call.topics.partition_count()) return {};
    }
    return Error{Errc::kTimeout, "the group had no stable assignment after 10 minutes"};
}

// Joins with the classic protocol.  The first rebalance must wait for all members.
Status join_classic_group(RequestState& state, const harness::StepCall& call,
                          JoinedMember& member) {
    std::string subscription;
    kafka::Writer(subscription, 0, false)(std::int16_t{0}, call.topics.names, std::int32_t{0});
    const kafka::JoinGroupRequest request{.group_id = state.group,
                                          .session_timeout_ms = kSessionMs,
                                          .rebalance_timeout_ms = kRequestTimeoutMs / 2,
                                          .protocol_type = "consumer",
                                          .protocols = {{"range", as_bytes(subscription)}}};
    ClusterClient client(state.options, call.topics);
    const std::uint64_t begin_ns = now_ns();
    const auto joined =
        client.ask_coordinator<kafka::JoinGroupResponse>(state.group, false, request, 1);
    if (!joined) return joined.error();
    if (joined->leader == joined->member_id && joined->members.size() != state.members.size()) {
        return Error{Errc::kTimeout, fmt::format("only {} members joined the first rebalance; "
                                                 "raise the brokers' initial rebalance delay",
                                                 joined->members.size())};
    }
    member = {joined->member_id, joined->generation_id};
    kafka::SyncGroupRequest sync{state.group, member.epoch, member.id};
    for (const kafka::JoinGroupMember& each : joined->members)
        sync.assignments.push_back({each.member_id, as_bytes(each.member_id)});
    WALRUS_RETURN_IF_ERROR(
        client.ask_coordinator<kafka::SyncGroupResponse>(state.group, false, sync, 0));
    call.completed(now_ns() - begin_ns, 0);
    return {};
}

}  // namespace

Status join_group_step(RequestState& state, const harness::StepCall& call) {
    if (call.step.protocol == "share") return join_share_group_step(state, call);
    const auto count = static_cast<std::uint32_t>(std::max<std::uint64_t>(call.step.count, 1));
    state.group = "members-" + call.step.name;
    state.is_classic = call.step.protocol == "classic";
    state.members.assign(count, {});
    if (!state.is_classic) return join_consumer_group(state, call);
    return run_in_parallel(count, count, [&](std::uint64_t number) {
        return join_classic_group(state, call, state.members[number]);
    });
}

Status heartbeat_step(RequestState& state, const harness::StepCall& call) {
    ClusterClient client(state.options, call.topics);
    for (JoinedMember& member : state.members) {
        const std::uint64_t begin_ns = now_ns();
        const std::size_t before = partition_count(member);
        if (state.is_classic) {
            const kafka::HeartbeatRequest request{state.group, member.epoch, member.id};
            WALRUS_RETURN_IF_ERROR(
                client.ask_coordinator<kafka::HeartbeatResponse>(state.group, false, request, 0));
        } else {
            WALRUS_RETURN_IF_ERROR(heartbeat(client, state.group, member));
        }
        if (partition_count(member) != before)
            return Error{Errc::kIo, fmt::format("the assignment of {} has changed", member.id)};
        call.completed(now_ns() - begin_ns, 0);
    }
    return {};
}

}  // namespace walrus::compare
