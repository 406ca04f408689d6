#include "walrus/broker/groups/migration/classic_members.h"

#include <algorithm>
#include <utility>

#include "walrus/broker/groups/migration/consumer_protocol.h"

namespace walrus::broker {
namespace {

// librdkafka puts user data into the assignments of these assignors, but does not depend on it.
bool is_standard_assignor(std::string_view name) {
    return name == "range" || name == "roundrobin" || name == "sticky" ||
           name == "cooperative-sticky";
}

bool supports_protocol(const Consumer& member, const std::string& name) {
    return member.classic &&
           std::ranges::count(member.classic->protocols, name, &GroupProtocol::name) > 0;
}

ClassicMembership membership_of(const auto& member) {
    ClassicMembership membership{member.session_timeout_ms, member.protocols};
    for (GroupProtocol& protocol : membership.protocols)
        if (const SharedBytes prefix = std::exchange(protocol.metadata_prefix, nullptr))
            protocol.metadata.insert(0, *prefix);
    return membership;
}

ConsumerHeartbeat as_heartbeat(const auto& member, const std::string& id,
                               ClassicSubscription&& subscription) {
    return {.who = {.generation = ConsumerHeartbeat::kJoins,
                    .member_id = id,
                    .instance_id = member.instance_id},
            .client_id = member.client_id,
            .client_host = member.client_host,
            .rebalance_timeout_ms = member.rebalance_timeout_ms,
            .topics = std::move(subscription.topics),
            .pattern = "",
            .owned = std::move(subscription.owned)};
}

}  // namespace

bool ClassicMembers::adopt(const GroupImage& classic, const TopicView& view) {
    if (classic.protocol_type != "consumer" || classic.generation <= 0) return false;
    group_.epoch_ = static_cast<std::uint32_t>(classic.generation);
    for (const MemberImage& old : classic.members) {
        const auto protocol =
            std::ranges::find(old.protocols, classic.protocol, &GroupProtocol::name);
        auto subscription =
            protocol == old.protocols.end() ? std::nullopt : decode_subscription(*protocol, view);
        auto assignment = decode_assignment(old.assignment, view);
        if (!subscription || !assignment ||
            (assignment->has_user_data && !is_standard_assignor(classic.protocol)))
            return false;
        const ConsumerHeartbeat beat = as_heartbeat(old, old.id, *std::move(subscription));
        if (group_.admit(beat.who) != ErrorCode::kNone) return false;
        Consumer& member = group_.members_.at(old.id);
        group_.update_member(beat);
        group_.subscribe(beat, view, now_ms_);
        group_.refresh_topics(member, true, view, now_ms_);
        group_.times_[old.id] = {now_ms_, now_ms_};
        member.classic = membership_of(old);
        member.assignment_epochs.first = member.epoch = group_.epoch_;
        member.assigned = std::move(assignment->partitions);
        member.revoking = *beat.owned;
        for (const PartitionId& partition : member.assigned)
            if (!group_.held_.hold(partition)) return false;
    }
    for (auto& [id, member] : group_.members_) {
        // A cooperative member may still own partitions that the last generation gave to nobody.
        std::erase_if(member.revoking,
                      [&](const PartitionId& partition) { return !group_.held_.hold(partition); });
        group_.assignment_.adopt(member, member.assigned);
    }
    group_.next_expiry_ms_ = now_ms_;
    // The member that causes the upgrade raises the epoch when it joins.
    group_.restart_assignment();
    group_.changes_.group = true;
    return true;
}

std::optional<GroupImage> ClassicMembers::as_classic_group() const {
    const Consumers& members = group_.members_;
    if (members.empty()) return std::nullopt;
    const auto is_classic = [](const auto& entry) { return entry.second.classic.has_value(); };
    if (!std::ranges::all_of(members, is_classic)) return std::nullopt;
    const GroupProtocol* const protocol =
        common_protocol(members.begin()->second.classic->protocols, "");
    if (protocol == nullptr) return std::nullopt;
    GroupImage image{static_cast<std::int32_t>(group_.epoch_), "consumer", protocol->name,
                     members.begin()->first};
    for (const auto& [id, member] : members)
        image.members.push_back({id, member.instance_id, member.client_id, member.client_host,
                                 member.classic->session_timeout_ms, member.rebalance_timeout_ms,
                                 member.classic->protocols,
                                 encode_assignment(member.assigned, group_.topics())});
    return image;
}

const GroupProtocol* ClassicMembers::common_protocol(const std::vector<GroupProtocol>& offered,
                                                     const std::string& except) const {
    const auto found = std::ranges::find_if(offered, [&](const GroupProtocol& protocol) {
        return std::ranges::all_of(group_.members_, [&](const auto& entry) {
            return !entry.second.classic || entry.first == except ||
                   supports_protocol(entry.second, protocol.name);
        });
    });
    return found == offered.end() ? nullptr : &*found;
}

JoinAnswer ClassicMembers::join(const JoinRequest& request, const std::string& new_id,
                                const TopicView& view) {
    const auto failure = [&](ErrorCode error) {
        return JoinAnswer{.error = error, .member_id = request.member_id};
    };
    const GroupProtocol* const protocol = common_protocol(request.protocols, request.member_id);
    // Kafka Streams cannot work with another assignor than its own.
    if (request.protocol_type != "consumer" || protocol == nullptr || protocol->name == "stream")
        return failure(ErrorCode::kInconsistentGroupProtocol);
    auto subscription = decode_subscription(*protocol, view);
    if (!subscription) return failure(ErrorCode::kInconsistentGroupProtocol);

    const bool is_first = request.member_id.empty();
    if (is_first && request.needs_member_id && !request.instance_id)
        return {.error = ErrorCode::kMemberIdRequired, .member_id = new_id};
    const std::string* const holder = group_.static_member(request.instance_id);
    if (holder != nullptr && !is_first && *holder != request.member_id)
        return failure(ErrorCode::kFencedInstanceId);
    const std::string& id = is_first ? new_id : request.member_id;
    ConsumerHeartbeat beat = as_heartbeat(request, id, *std::move(subscription));
    if (const auto known = group_.members_.find(id); known != group_.members_.end()) {
        if (!known->second.classic) return failure(ErrorCode::kUnknownMemberId);
        beat.who.generation = static_cast<std::int32_t>(known->second.epoch);
    } else if (!is_first && !beat.owned->empty()) {
        return failure(
            ErrorCode::kUnknownMemberId);  // It has expired, and must drop its partitions.
    } else if (holder != nullptr) {
        group_.members_.at(*holder).is_away =
            true;  // In the classic protocol, the newer instance wins.
    }
    const ConsumerAnswer answer = group_.heartbeat(beat, view, now_ms_);
    if (answer.error != ErrorCode::kNone) return failure(answer.error);
    group_.members_.at(id).classic = membership_of(request);
    group_.changes_.members.insert(id);
    group_.times_.at(id).sync_due_ms = now_ms_ + request.rebalance_timeout_ms;
    group_.next_expiry_ms_ = now_ms_;
    return {.generation = answer.epoch, .protocol = protocol->name, .member_id = id};
}

ErrorCode ClassicMembers::identify(const MemberIdentity& who) {
    const std::string* const holder = group_.static_member(who.instance_id);
    if (who.instance_id && holder == nullptr) return ErrorCode::kUnknownMemberId;
    if (holder != nullptr && *holder != who.member_id) return ErrorCode::kFencedInstanceId;
    const auto found = group_.members_.find(who.member_id);
    if (found == group_.members_.end() || !found->second.classic)
        return ErrorCode::kUnknownMemberId;
    if (!std::cmp_equal(who.generation, found->second.epoch)) return ErrorCode::kIllegalGeneration;
    group_.times_.at(who.member_id).heard_ms = now_ms_;
    return ErrorCode::kNone;
}

ErrorCode ClassicMembers::ask_to_rejoin(const std::string& id) {
    std::optional<std::uint64_t>& sync_due_ms = group_.times_.at(id).sync_due_ms;
    if (!sync_due_ms) sync_due_ms = now_ms_ + group_.members_.at(id).rebalance_timeout_ms;
    group_.next_expiry_ms_ = std::min(group_.next_expiry_ms_, *sync_due_ms + 1);
    return ErrorCode::kRebalanceInProgress;
}

SyncAnswer ClassicMembers::sync(const SyncRequest& request) {
    if (const ErrorCode error = identify(request.member); error != ErrorCode::kNone) return {error};
    const std::string& id = request.member.member_id;
    const Consumer& member = group_.members_.at(id);
    if (request.protocol_type.value_or("consumer") != "consumer" ||
        (request.protocol && !supports_protocol(member, *request.protocol)))
        return {ErrorCode::kInconsistentGroupProtocol};
    // A revoking member keeps its old epoch, and needs this response to learn what to revoke.
    if (member.epoch != group_.epoch_ && member.revoking.empty()) return {ask_to_rejoin(id)};
    group_.times_.at(id).sync_due_ms.reset();
    return {.assignment = encode_assignment(member.assigned, group_.topics())};
}

ErrorCode ClassicMembers::heartbeat(const MemberIdentity& who) {
    if (const ErrorCode error = identify(who); error != ErrorCode::kNone) return error;
    group_.advance_assignment();
    const Consumer& member = group_.members_.at(who.member_id);
    const auto is_available = [&](const PartitionId& partition) {
        return member.assigned.contains(partition) || !group_.held_.contains(partition);
    };
    // Rejoining interrupts the member, so it waits until it can get all missing partitions.
    const bool must_rejoin =
        member.epoch != group_.epoch_ || !member.revoking.empty() ||
        !std::ranges::includes(member.target, member.assigned) ||
        (member.assigned != member.target && std::ranges::all_of(member.target, is_available));
    return must_rejoin ? ask_to_rejoin(who.member_id) : ErrorCode::kNone;
}

}  // namespace walrus::broker
