#include "walrus/broker/groups/consumer_group.h"

#include <algorithm>
#include <utility>

#include "walrus/broker/groups/assignors.h"

namespace walrus::broker {
namespace {

constexpr std::uint64_t kMatchMs = 3'000;  // Between two looks at all topics for a pattern.

auto holder_of(auto& members, const std::optional<std::string>& instance_id) {
    if (!instance_id) return members.end();
    return std::ranges::find_if(
        members, [&](const auto& entry) { return entry.second.instance_id == instance_id; });
}

// True: it is another value now.
bool take_told(auto& value, const auto& told) {
    return told && std::exchange(value, *told) != *told;
}

}  // namespace

std::set<std::string> Consumer::subscribed() const {
    std::set<std::string> all(topics.begin(), topics.end());
    all.insert(matched.begin(), matched.end());
    return all;
}

ConsumerAnswer ConsumerGroup::heartbeat(const ConsumerHeartbeat& beat, const TopicView& view,
                                        std::uint64_t now_ms) {
    const MemberIdentity& who = beat.who;
    if (beat.assignor && *beat.assignor != kUniformAssignor && *beat.assignor != kRangeAssignor)
        return {ErrorCode::kUnsupportedAssignor};
    const bool joins = who.generation == ConsumerHeartbeat::kJoins;
    if (const ErrorCode error = joins ? admit(who) : identify(beat); error != ErrorCode::kNone)
        return {error};
    Consumer& member = members_.at(who.member_id);
    times_[who.member_id].heard_ms = now_ms;
    session_ms_ = beat.session_ms.value_or(session_ms_);
    if (who.generation == ConsumerHeartbeat::kWillBeBack && member.instance_id) {
        member.is_away = true;
        member.assigned = member.revoking = {};
        ++changes_;
    } else if (who.generation < 0) {
        members_.erase(who.member_id);
        rebalance();
    }
    if (who.generation < 0) return {.member_id = who.member_id, .epoch = who.generation};

    const Consumer before = member;
    if (subscribe(beat, view, now_ms) || member.epoch == 0) rebalance();
    reconcile(beat, now_ms);
    if (member != before) ++changes_;
    ConsumerAnswer answer{.member_id = who.member_id,
                          .epoch = static_cast<std::int32_t>(member.epoch)};
    // A member that has missed an answer says everything again.
    const bool may_not_know = answer.epoch != who.generation || beat.rebalance_timeout_ms;
    if (may_not_know || member.assigned != before.assigned) answer.assigned = member.assigned;
    return answer;
}

// Who joins owns nothing; a static member finds its target again.
ErrorCode ConsumerGroup::admit(const MemberIdentity& who) {
    const auto holder = holder_of(members_, who.instance_id);
    if (holder != members_.end() && holder->first != who.member_id) {
        if (!holder->second.is_away || members_.contains(who.member_id))
            return ErrorCode::kUnreleasedInstanceId;
        times_.erase(holder->first);
        auto moved = members_.extract(holder);
        moved.key() = who.member_id;
        members_.insert(std::move(moved));
    }
    Consumer& member = members_[who.member_id];
    member.instance_id = who.instance_id;
    member.is_away = false;
    member.assigned = member.revoking = {};
    ++changes_;
    return ErrorCode::kNone;
}

ErrorCode ConsumerGroup::identify(const ConsumerHeartbeat& beat) const {
    const auto holder = holder_of(members_, beat.who.instance_id);
    if (holder != members_.end() && holder->first != beat.who.member_id)
        return ErrorCode::kFencedInstanceId;
    const auto found = members_.find(beat.who.member_id);
    if (found == members_.end()) return ErrorCode::kUnknownMemberId;
    if (beat.who.generation < 0) return ErrorCode::kNone;
    const Consumer& member = found->second;
    const auto epoch = static_cast<std::uint32_t>(beat.who.generation);
    const auto is_its_own = [&](const PartitionId& part) {
        return member.assigned.contains(part) || member.revoking.contains(part);
    };
    const bool missed_one = epoch == member.previous_epoch && beat.owned &&
                            std::ranges::all_of(*beat.owned, is_its_own);
    return !member.is_away && (epoch == member.epoch || missed_one) ? ErrorCode::kNone
                                                                    : ErrorCode::kFencedMemberEpoch;
}

bool ConsumerGroup::subscribe(const ConsumerHeartbeat& beat, const TopicView& view,
                              std::uint64_t now_ms) {
    Consumer& member = members_.at(beat.who.member_id);
    member.client_id = beat.client_id;
    member.client_host = beat.client_host;
    take_told(member.rack, beat.rack);
    take_told(member.rebalance_timeout_ms, beat.rebalance_timeout_ms);
    const std::set<std::string> before = member.subscribed();
    take_told(member.topics, beat.topics);
    std::uint64_t& due_ms = times_.at(beat.who.member_id).match_due_ms;
    if (take_told(member.pattern, beat.pattern) || now_ms >= due_ms) {
        member.matched =
            member.pattern.empty() ? std::vector<std::string>() : view.matching(member.pattern);
        due_ms = now_ms + kMatchMs;
    }
    const std::set<std::string> subscribed = member.subscribed();
    bool has_news = take_told(member.assignor, beat.assignor) || subscribed != before;
    for (const std::string& name : subscribed)
        has_news |= take_told(topics_[name], std::optional(view.shape(name)));
    return has_news;
}

void ConsumerGroup::reconcile(const ConsumerHeartbeat& beat, std::uint64_t now_ms) {
    Consumer& member = members_.at(beat.who.member_id);
    const auto is_held = [&](const PartitionId& part) {
        return !beat.owned || beat.owned->contains(part);
    };
    if (std::ranges::any_of(member.revoking, is_held)) return;
    member.revoking.clear();
    std::ranges::set_difference(member.assigned, member.target,
                                std::inserter(member.revoking, member.revoking.end()));
    for (const PartitionId& part : member.revoking) member.assigned.erase(part);
    // Who never heard of them has nothing to say when they are taken back.
    if (std::ranges::any_of(member.revoking, is_held)) {
        times_.at(beat.who.member_id).revoking_since_ms = now_ms;
        return;
    }
    member.revoking.clear();
    if (std::exchange(member.epoch, epoch_) != epoch_)
        member.previous_epoch = static_cast<std::uint32_t>(beat.who.generation);
    if (member.assigned == member.target) return;
    PartitionIds free = member.target;
    for (const auto& [id, other] : members_) {
        for (const PartitionId& part : other.assigned) free.erase(part);
        for (const PartitionId& part : other.revoking) free.erase(part);
    }
    member.assigned.insert(free.begin(), free.end());
}

void ConsumerGroup::rebalance() {
    std::set<std::string> read;
    for (const auto& [id, member] : members_) read.merge(member.subscribed());
    std::erase_if(topics_, [&](const auto& topic) { return !read.contains(topic.first); });
    std::erase_if(times_, [&](const auto& times) { return !members_.contains(times.first); });
    (assignor() == kRangeAssignor ? assign_ranges : assign_uniformly)(topics_, members_);
    ++epoch_;
    ++changes_;
}

void ConsumerGroup::expire(std::uint64_t now_ms) {
    const auto is_late = [&](const auto& entry) {
        const Consumer& member = entry.second;
        const Times& times = times_.at(entry.first);
        return now_ms - times.heard_ms > session_ms_ ||
               (!member.revoking.empty() &&
                now_ms - times.revoking_since_ms > member.rebalance_timeout_ms);
    };
    if (std::erase_if(members_, is_late) > 0) rebalance();
}

ErrorCode ConsumerGroup::check_commit(const MemberIdentity& who) const {
    if (who.generation < 0 && members_.empty()) return ErrorCode::kNone;
    const auto found = members_.find(who.member_id);
    if (found == members_.end()) return ErrorCode::kUnknownMemberId;
    const bool is_present =
        !found->second.is_away && std::cmp_equal(who.generation, found->second.epoch);
    return is_present ? ErrorCode::kNone : ErrorCode::kStaleMemberEpoch;
}

GroupState ConsumerGroup::state() const {
    if (members_.empty()) return GroupState::kEmpty;
    const bool have_arrived = std::ranges::all_of(members_, [&](const auto& entry) {
        return entry.second.epoch == epoch_ && entry.second.assigned == entry.second.target;
    });
    return have_arrived ? GroupState::kStable : GroupState::kReconciling;
}

std::string_view ConsumerGroup::assignor() const {
    const auto votes = [&](std::string_view name) {
        return std::ranges::count_if(
            members_, [&](const auto& entry) { return entry.second.assignor == name; });
    };
    return votes(kRangeAssignor) > votes(kUniformAssignor) ? kRangeAssignor : kUniformAssignor;
}

}  // namespace walrus::broker
