#include "walrus/broker/groups/consumer_group.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "walrus/broker/mutants.h"

namespace walrus::broker {
namespace {

// The group matches each pattern against all topics at this interval.
constexpr std::uint64_t kMatchMs = 3'000;
// The group looks up the partition counts of its topics at this interval.
constexpr std::uint64_t kTopicRefreshMs = 500;

// Stores `sent` unless it is absent.  Returns true if the value has changed.
bool update_if_sent(auto& value, const auto& sent) {
    return sent && std::exchange(value, *sent) != *sent;
}

// Assigns further partitions to the member in its current epoch.
void assign_partitions(Consumer& member, PartitionIds&& gained) {
    AssignmentEpochs& epochs = member.assignment_epochs;
    if (member.assigned.empty()) epochs = {.first = member.epoch};
    for (auto& [epoch, partitions] : epochs.later)
        std::erase_if(partitions,
                      [&](const auto& part) { return !member.assigned.contains(part); });
    if (member.epoch != epochs.first)
        epochs.later[member.epoch].insert(gained.begin(), gained.end());
    std::erase_if(epochs.later, [](const auto& entry) { return entry.second.empty(); });
    member.assigned.merge(gained);
}

bool has_owned_since(const Consumer& member, const PartitionId& part, std::uint32_t epoch) {
    const AssignmentEpochs& epochs = member.assignment_epochs;
    return (member.assigned.contains(part) || member.revoking.contains(part)) &&
           epoch >= epochs.first &&
           std::none_of(epochs.later.upper_bound(epoch), epochs.later.end(),
                        [&](const auto& entry) { return entry.second.contains(part); });
}

// Returns true unless the heartbeat shows that the member has given up all that it is revoking.
bool is_still_revoking(const Consumer& member, const ConsumerHeartbeat& beat) {
    return beat.who.generation != ConsumerHeartbeat::kJoins &&
           std::ranges::any_of(member.revoking, [&](const PartitionId& part) {
               return !beat.owned || beat.owned->contains(part);
           });
}

}  // namespace

ConsumerAnswer ConsumerGroup::heartbeat(const ConsumerHeartbeat& beat, const TopicView& view,
                                        std::uint64_t now_ms) {
    const MemberIdentity& who = beat.who;
    if (beat.assignor && !is_assignor(*beat.assignor)) return {ErrorCode::kUnsupportedAssignor};
    const bool joins = who.generation == ConsumerHeartbeat::kJoins;
    if (const ErrorCode error = joins ? admit(who) : identify(beat); error != ErrorCode::kNone)
        return {error};
    if (const std::uint64_t former_ms = session_ms_; update_if_sent(session_ms_, beat.session_ms)) {
        // The other members keep their deadlines, because they still use the former interval.
        for (auto& [id, times] : times_)
            if (!members_.at(id).classic) times.heard_ms += former_ms - session_ms_;
        next_expiry_ms_ = now_ms;
        changes_.group = true;
    }
    times_[who.member_id].heard_ms = now_ms;
    if (who.generation < 0) {
        leave(who);
        return {.member_id = who.member_id, .epoch = who.generation};
    }

    const auto entry = members_.find(who.member_id);
    const Consumer& member = entry->second;
    const bool has_other_assignor = update_member(beat);
    const bool has_other_topics = subscribe(beat, view, now_ms);
    const bool have_topics_changed =
        refresh_topics(member, has_other_topics || beat.topics || beat.pattern, view, now_ms);
    if (has_other_assignor || has_other_topics || have_topics_changed || member.epoch == 0) {
        rebalance();
    } else {
        advance_assignment();
    }
    const bool has_other_partitions = is_still_revoking(member, beat)
                                          ? has_other_topics && revoke_unsubscribed(who.member_id)
                                          : reconcile(beat, now_ms);
    next_expiry_ms_ = std::min(next_expiry_ms_, deadline_ms(*entry) + 1);

    ConsumerAnswer answer{.member_id = who.member_id,
                          .epoch = static_cast<std::int32_t>(member.epoch)};
    // A member that has missed an answer says everything again.
    const bool may_not_know = answer.epoch != who.generation || beat.rebalance_timeout_ms;
    if (may_not_know || has_other_partitions) answer.assigned = member.assigned;
    return answer;
}

const std::string* ConsumerGroup::static_member(
    const std::optional<std::string>& instance_id) const {
    const auto found = instance_id ? static_members_.find(*instance_id) : static_members_.end();
    return found == static_members_.end() ? nullptr : &found->second;
}

// A member that joins again, or replaces a static member, keeps the assignment and the target.
ErrorCode ConsumerGroup::admit(const MemberIdentity& who) {
    const std::string* const holder = static_member(who.instance_id);
    if (holder != nullptr && *holder != who.member_id) {
        // A static member of the classic protocol stops without leaving.
        const bool is_replaceable = members_.at(*holder).is_away || members_.at(*holder).classic;
        if (!is_replaceable || members_.contains(who.member_id))
            return ErrorCode::kUnreleasedInstanceId;
        times_.erase(*holder);
        changes_.members.insert(*holder);
        auto moved = members_.extract(*holder);
        moved.key() = who.member_id;
        members_.insert(std::move(moved));
    }
    Consumer& member = members_[who.member_id];
    if (member.instance_id) static_members_.erase(*member.instance_id);
    member.instance_id = who.instance_id;
    if (who.instance_id) static_members_[*who.instance_id] = who.member_id;
    member.is_away = false;
    member.classic.reset();
    times_[who.member_id].sync_due_ms.reset();
    if (member.subscription != nullptr)
        assignment_.subscribe(who.member_id, member, member.subscription);
    empty_since_ms_ = 0;
    changes_.members.insert(who.member_id);
    return ErrorCode::kNone;
}

ErrorCode ConsumerGroup::identify(const ConsumerHeartbeat& beat) const {
    const std::string* const holder = static_member(beat.who.instance_id);
    if (holder != nullptr && *holder != beat.who.member_id) return ErrorCode::kFencedInstanceId;
    const auto found = members_.find(beat.who.member_id);
    if (found == members_.end()) return ErrorCode::kUnknownMemberId;
    if (beat.who.generation < 0) return ErrorCode::kNone;
    const Consumer& member = found->second;
    const auto epoch = static_cast<std::uint32_t>(beat.who.generation);
    const auto is_its_own = [&](const PartitionId& part) {
        return member.assigned.contains(part) || member.revoking.contains(part);
    };
    // previous_epoch is the last epoch that the member was seen to use before the current one.
    const bool is_recent =
        member.previous_epoch != 0 && member.previous_epoch <= epoch && epoch < member.epoch;
    const bool missed_one = is_recent && beat.owned && std::ranges::all_of(*beat.owned, is_its_own);
    return !member.is_away && (epoch == member.epoch || missed_one) ? ErrorCode::kNone
                                                                    : ErrorCode::kFencedMemberEpoch;
}

void ConsumerGroup::leave(const MemberIdentity& who) {
    const auto member = members_.find(who.member_id);
    if (who.generation != ConsumerHeartbeat::kWillBeBack || !member->second.instance_id) {
        remove_member(member);
        return rebalance_after_removal();
    }
    member->second.is_away = true;
    held_.release(member->second.revoking);
    changes_.members.insert(who.member_id);
}

bool ConsumerGroup::update_member(const ConsumerHeartbeat& beat) {
    Consumer& member = members_.at(beat.who.member_id);
    const bool has_other_assignor = update_if_sent(member.assignor, beat.assignor);
    bool has_changed = has_other_assignor;
    has_changed |= update_if_sent(member.client_id, &beat.client_id);
    has_changed |= update_if_sent(member.client_host, &beat.client_host);
    has_changed |= update_if_sent(member.rack, beat.rack);
    has_changed |= update_if_sent(member.rebalance_timeout_ms, beat.rebalance_timeout_ms);
    if (has_changed) changes_.members.insert(beat.who.member_id);
    return has_other_assignor;
}

bool ConsumerGroup::subscribe(const ConsumerHeartbeat& beat, const TopicView& view,
                              std::uint64_t now_ms) {
    static const Subscription kNothing;
    Consumer& member = members_.at(beat.who.member_id);
    const SharedSubscription former = member.subscription;
    const Subscription& known = former == nullptr ? kNothing : *former;
    const std::vector<std::string>& topics = beat.topics ? *beat.topics : known.topics;
    const std::string& pattern = beat.pattern ? *beat.pattern : known.pattern;

    Match* const match = pattern.empty() ? nullptr : &matches_[{pattern, view.viewer}];
    std::vector<std::string> fresh;
    const std::vector<std::string>* matched = &fresh;
    if (match != nullptr && pattern == known.pattern && now_ms < match->due_ms) {
        matched = &match->subscription->matched;
    } else if (match != nullptr) {
        fresh = view.matching(pattern);
        match->due_ms = now_ms + kMatchMs;
    }
    const auto is_same = [](const auto& left, const auto& right) {
        return &left == &right || left == right;
    };
    if (former == nullptr || pattern != known.pattern || !is_same(topics, known.topics) ||
        !is_same(*matched, known.matched)) {
        const auto [shared, is_new] = assignment_.share({topics, pattern, *matched});
        if (is_new) changes_.subscriptions.push_back(shared);
        assignment_.subscribe(beat.who.member_id, member, shared);
        changes_.members.insert(beat.who.member_id);
    }
    if (match != nullptr) match->subscription = member.subscription;
    return !is_same(member.subscription->names, known.names);
}

bool ConsumerGroup::refresh_topics(const Consumer& member, bool is_needed, const TopicView& view,
                                   std::uint64_t now_ms) {
    bool has_changed = false;
    const auto refresh = [&](const std::string& name) {
        if (!assignment_.set_shape(name, view.shape(name))) return;
        changes_.topics.insert(name);
        has_changed = true;
    };
    if (now_ms >= refresh_due_ms_) {
        refresh_due_ms_ = now_ms + kTopicRefreshMs;
        for (const auto& [name, shape] : topics()) refresh(name);
        std::erase_if(matches_, [&](const auto& match) { return match.second.due_ms <= now_ms; });
    } else if (is_needed) {
        for (const std::string& name : member.subscription->names) refresh(name);
    }
    return has_changed;
}

bool ConsumerGroup::revoke_unsubscribed(const std::string& id) {
    Consumer& member = members_.at(id);
    std::set<TopicUuid> subscribed;
    for (const std::string& name : member.subscription->names)
        subscribed.insert(topics().at(name).id);
    const auto is_dropped = [&](const PartitionId& part) {
        return !subscribed.contains(part.first);
    };
    std::ranges::copy_if(member.assigned, std::inserter(member.revoking, member.revoking.end()),
                         is_dropped);
    changes_.members.insert(id);
    return std::erase_if(member.assigned, is_dropped) > 0;
}

bool ConsumerGroup::reconcile(const ConsumerHeartbeat& beat, std::uint64_t now_ms) {
    const std::string& id = beat.who.member_id;
    Consumer& member = members_.at(id);
    if (member.epoch == epoch_ && member.revoking.empty() && member.assigned == member.target)
        return false;
    if (member.epoch != epoch_ || !member.revoking.empty()) changes_.members.insert(id);
    held_.release(member.revoking);
    std::ranges::set_difference(member.assigned, member.target,
                                std::inserter(member.revoking, member.revoking.end()));
    for (const PartitionId& part : member.revoking) member.assigned.erase(part);
    bool has_changed = !member.revoking.empty();
    if (is_still_revoking(member, beat)) {
        times_.at(id).revoking_since_ms = now_ms;
    } else {
        // A member that never learned of these partitions will not report that it has revoked them.
        held_.release(member.revoking);
        const auto sent = static_cast<std::uint32_t>(beat.who.generation);
        if (member.epoch != epoch_) member.previous_epoch = sent == 0 ? member.epoch : sent;
        member.epoch = epoch_;
        PartitionIds gained;
        for (const PartitionId& part : member.target) {
            if (!held_.hold(part) && !mutant_on(Mutant::kAssignsBeforeRevocation)) continue;
            gained.insert(gained.end(), part);
            has_changed = true;
        }
        if (has_changed) assign_partitions(member, std::move(gained));
    }
    if (has_changed) changes_.members.insert(id);
    return has_changed;
}

void ConsumerGroup::rebalance() {
    restart_assignment();
    assignment_.advance();
    epoch_ = std::max(epoch_, 1U) + 1;  // As in Kafka, the first member gets epoch 2.
    changes_.group = true;
}

void ConsumerGroup::rebalance_after_removal() {
    const auto is_classic = [](const auto& entry) { return entry.second.classic.has_value(); };
    if (members_.empty() || !std::ranges::all_of(members_, is_classic)) return rebalance();
    restart_assignment();
}

void ConsumerGroup::advance_assignment() {
    if (!assignment_.advance()) return;
    ++epoch_;
    changes_.group = true;
}

void ConsumerGroup::restart_assignment() {
    const auto votes = [&](std::string_view name) {
        return std::ranges::count_if(
            members_, [&](const auto& entry) { return entry.second.assignor == name; });
    };
    uses_ranges_ = votes(kRangeAssignor) > votes(kUniformAssignor);
    assignment_.restart(uses_ranges_);
}

void ConsumerGroup::remove_member(Consumers::iterator member) {
    held_.release(member->second.assigned);
    held_.release(member->second.revoking);
    assignment_.remove(member->second);
    if (member->second.instance_id) static_members_.erase(*member->second.instance_id);
    times_.erase(member->first);
    changes_.members.insert(member->first);
    members_.erase(member);
}

std::uint64_t ConsumerGroup::deadline_ms(const Consumers::value_type& member) const {
    const Times& times = times_.at(member.first);
    const auto& classic = member.second.classic;
    const std::uint64_t session_end_ms =
        std::min(times.heard_ms + (classic ? classic->session_timeout_ms : session_ms_),
                 times.sync_due_ms.value_or(UINT64_MAX));
    if (member.second.revoking.empty()) return session_end_ms;
    return std::min(session_end_ms, times.revoking_since_ms + member.second.rebalance_timeout_ms);
}

void ConsumerGroup::expire(std::uint64_t now_ms) {
    if (now_ms < next_expiry_ms_) return;
    next_expiry_ms_ = UINT64_MAX;
    const std::size_t count = members_.size();
    for (auto at = members_.begin(); at != members_.end();) {
        const auto member = at++;
        const std::uint64_t last_ms = deadline_ms(*member);
        if (now_ms > last_ms)
            remove_member(member);
        else
            next_expiry_ms_ = std::min(next_expiry_ms_, last_ms + 1);
    }
    if (members_.size() != count) rebalance_after_removal();
}

void ConsumerGroup::set_empty_since_ms(std::uint64_t wall_ms) {
    empty_since_ms_ = wall_ms;
    changes_.group = true;
}

ErrorCode ConsumerGroup::check_commit(const MemberIdentity& who,
                                      const std::vector<OffsetCommit>& offsets) const {
    if (who.generation < 0 && members_.empty()) return ErrorCode::kNone;
    const auto found = members_.find(who.member_id);
    if (found == members_.end()) return ErrorCode::kUnknownMemberId;
    const Consumer& member = found->second;
    if (member.is_away) return ErrorCode::kStaleMemberEpoch;
    if (std::cmp_equal(who.generation, member.epoch)) return ErrorCode::kNone;
    const auto is_still_owned = [&](const OffsetCommit& offset) {
        const auto topic = topics().find(offset.topic);
        return topic != topics().end() &&
               has_owned_since(member, {topic->second.id, offset.partition},
                               static_cast<std::uint32_t>(who.generation));
    };
    const bool is_older = who.generation >= 0 && std::cmp_less(who.generation, member.epoch);
    if (is_older && !offsets.empty() && std::ranges::all_of(offsets, is_still_owned))
        return ErrorCode::kNone;
    return member.classic ? ErrorCode::kIllegalGeneration : ErrorCode::kStaleMemberEpoch;
}

GroupState ConsumerGroup::state() const {
    if (members_.empty()) return GroupState::kEmpty;
    const bool have_arrived = std::ranges::all_of(members_, [&](const auto& entry) {
        const Consumer& member = entry.second;
        return !member.is_away && member.epoch == epoch_ && member.assigned == member.target;
    });
    return have_arrived ? GroupState::kStable : GroupState::kReconciling;
}

}  // namespace walrus::broker
