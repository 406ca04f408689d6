// What a GroupCoordinator does for ConsumerGroups.  A name is of one kind of group at a time, and
// changes that when it has no members, or through migration/protocol_change.cc.
#include <algorithm>

#include "walrus/broker/groups/consumer_group_host.h"
#include "walrus/broker/groups/group.h"
#include "walrus/broker/groups/groups.h"

namespace walrus::broker {

ErrorCode GroupCoordinator::check(const ConsumerHeartbeat& beat) {
    const MemberIdentity& who = beat.who;
    std::size_t bytes = beat.pattern.value_or("").size();
    if (beat.topics)
        for (const std::string& topic : *beat.topics) bytes += topic.size();
    const std::size_t longest =
        std::max({who.group.size(), who.member_id.size(), who.instance_id.value_or("").size(),
                  beat.rack.value_or("").size()});
    const bool says_all = beat.rebalance_timeout_ms && (beat.topics || beat.pattern);
    const bool is_possible = !who.group.empty() && longest <= world_->options.max_id_bytes &&
                             admit_member_bytes(who.group, bytes) &&
                             who.generation >= ConsumerHeartbeat::kWillBeBack &&
                             (says_all || who.generation != ConsumerHeartbeat::kJoins);
    if (!is_possible) return ErrorCode::kInvalidRequest;
    // The group checks this too, but a rejected request must not create the group.
    return !beat.assignor || is_assignor(*beat.assignor) ? ErrorCode::kNone
                                                         : ErrorCode::kUnsupportedAssignor;
}

const ConsumerGroup* GroupCoordinator::consumer_group(std::string_view name) {
    load(name);
    const auto found = consumer_groups_.find(name);
    if (found == consumer_groups_.end()) return nullptr;
    found->second->expire_members();
    return &found->second->group();
}

ErrorCode GroupCoordinator::open_consumer_group(const MemberIdentity& who, const TopicView& view) {
    const bool joins = who.generation == ConsumerHeartbeat::kJoins;
    const ConsumerGroup* const group = consumer_group(who.group);
    if (group == nullptr && who.generation < 0) return ErrorCode::kGroupIdNotFound;
    // A running consumer joins again after this error, but fails after GROUP_ID_NOT_FOUND.
    if (!joins) return group == nullptr ? ErrorCode::kUnknownMemberId : ErrorCode::kNone;
    if (group != nullptr && !world_->idle.contains(who.group)) {
        const std::size_t size = group->members().size();
        if (size < world_->options.max_consumer_group_members ||
            group->members().contains(who.member_id) ||
            group->static_member(who.instance_id) != nullptr)
            return ErrorCode::kNone;
        world_->reject(GroupLimit::kConsumerMembers, who.group, size + 1);
        return ErrorCode::kGroupMaxSizeReached;
    }
    if (const Group* classic = find(who.group); classic != nullptr && !classic->unused())
        return upgrade_group(who.group, view);
    if (!admit_group(who.group)) return ErrorCode::kCoordinatorNotAvailable;
    if (group != nullptr) return ErrorCode::kNone;
    unload(who.group);
    limit_idle_groups();
    consumer_groups_.emplace(
        who.group, std::make_shared<ConsumerGroupHost>(*world_, who.group, ConsumerGroup()));
    return ErrorCode::kNone;
}

bool GroupCoordinator::close_consumer_group(std::string_view name) {
    const ConsumerGroup* const group = consumer_group(name);
    if (group == nullptr) return true;
    if (!group->members().empty()) return false;
    unload(name);
    return true;
}

void GroupCoordinator::heartbeat(ConsumerHeartbeat beat, const TopicView& view,
                                 std::function<void(const ConsumerAnswer&)> done) {
    ErrorCode error = refusal(beat.who.group);
    if (error == ErrorCode::kNone) error = check(beat);
    if (error == ErrorCode::kNone) error = open_consumer_group(beat.who, view);
    if (error != ErrorCode::kNone) return done({error});
    if (beat.who.member_id.empty())
        beat.who.member_id = "member-" + std::to_string(world_->random.next());
    // The response may lead to a request that unloads the group.
    const std::shared_ptr<ConsumerGroupHost> host = consumer_groups_.at(beat.who.group);
    host->heartbeat(beat, view, std::move(done));
    if (beat.who.generation < 0) downgrade_if_classic(beat.who.group);
    world_->give_answers();  // To the requests that waited in a classic group before its upgrade.
}

}  // namespace walrus::broker
