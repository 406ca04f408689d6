// What a GroupCoordinator does for ConsumerGroups.  A name is of one kind of group at a time, and
// changes that when it has no members.
#include <algorithm>

#include "walrus/broker/groups/group.h"
#include "walrus/broker/groups/groups.h"

namespace walrus::broker {
namespace {

ErrorCode check_heartbeat(const ConsumerHeartbeat& beat, const GroupOptions& options) {
    const MemberIdentity& who = beat.who;
    std::size_t bytes = beat.pattern.value_or("").size();
    if (beat.topics)
        for (const std::string& topic : *beat.topics) bytes += topic.size();
    const std::size_t longest =
        std::max({who.group.size(), who.member_id.size(), who.instance_id.value_or("").size(),
                  beat.rack.value_or("").size()});
    const bool says_all = beat.rebalance_timeout_ms && (beat.topics || beat.pattern);
    const bool is_possible = !who.group.empty() && longest <= options.max_id_bytes &&
                             bytes <= options.max_member_bytes &&
                             who.generation >= ConsumerHeartbeat::kWillBeBack &&
                             (says_all || who.generation != ConsumerHeartbeat::kJoins);
    return is_possible ? ErrorCode::kNone : ErrorCode::kInvalidRequest;
}

}  // namespace

// Members expire when somebody looks: until then nobody waits for their partitions.
const ConsumerGroup* GroupCoordinator::consumer_group(std::string_view name) {
    auto found = consumer_groups_.find(name);
    if (found == consumer_groups_.end()) {
        if (groups_.contains(name)) return nullptr;
        auto kept = ConsumerGroup::restore(offsets_.kept_group(name), world_->loop.now_ms());
        if (!kept) return nullptr;
        found =
            consumer_groups_
                .emplace(name,
                         std::make_shared<KeptConsumerGroup>(KeptConsumerGroup{*std::move(kept)}))
                .first;
    }
    found->second->group.expire(world_->loop.now_ms());
    return &found->second->group;
}

ErrorCode GroupCoordinator::open_consumer_group(const MemberIdentity& who) {
    const bool joins = who.generation == ConsumerHeartbeat::kJoins;
    if (const ConsumerGroup* group = consumer_group(who.group)) {
        const bool is_full = group->members().size() >= world_->options.max_group_members;
        return joins && is_full && !group->members().contains(who.member_id)
                   ? ErrorCode::kGroupMaxSizeReached
                   : ErrorCode::kNone;
    }
    if (!joins) return ErrorCode::kUnknownMemberId;
    if (const Group* classic = find(who.group); classic != nullptr && !classic->unused())
        return ErrorCode::kGroupIdNotFound;
    groups_.erase(who.group);
    if (!has_room()) return ErrorCode::kCoordinatorNotAvailable;
    consumer_groups_.emplace(who.group, std::make_shared<KeptConsumerGroup>());
    return ErrorCode::kNone;
}

bool GroupCoordinator::close_consumer_group(std::string_view name) {
    const ConsumerGroup* const group = consumer_group(name);
    if (group != nullptr && !group->members().empty()) return false;
    consumer_groups_.erase(std::string(name));
    return true;
}

// Nobody is told what the next coordinator would not know.
void GroupCoordinator::heartbeat(ConsumerHeartbeat beat, const TopicView& view,
                                 std::function<void(const ConsumerAnswer&)> done) {
    ErrorCode error = refusal();
    if (error == ErrorCode::kNone) error = check_heartbeat(beat, world_->options);
    if (error == ErrorCode::kNone) error = open_consumer_group(beat.who);
    if (error != ErrorCode::kNone) return done({error});
    if (beat.who.member_id.empty())
        beat.who.member_id = "member-" + std::to_string(world_->random.next());

    const std::shared_ptr<KeptConsumerGroup> entry = consumer_groups_.at(beat.who.group);
    ConsumerAnswer answer = entry->group.heartbeat(beat, view, world_->loop.now_ms());
    const std::uint64_t changes = entry->group.changes();
    if (changes == entry->kept_changes) return done(answer);
    offsets_.keep_group(
        beat.who.group, entry->group.image(),
        [entry, changes, answer = std::move(answer), done = std::move(done)](const Status& status) {
            if (status) {
                entry->kept_changes = changes;
                return done(answer);
            }
            if (status.error().code != Errc::kTooLarge) return done({commit_error(status)});
            // The others go on without it.
            entry->group.heartbeat(
                {.who = {.generation = ConsumerHeartbeat::kLeaves, .member_id = answer.member_id}},
                {}, 0);
            done({ErrorCode::kGroupMaxSizeReached});
        });
}

ErrorCode GroupCoordinator::expel(std::string_view name, MemberIdentity who) {
    ConsumerGroup& group = consumer_groups_.find(name)->second->group;
    for (const auto& [id, member] : group.members())
        if (who.member_id.empty() && who.instance_id && member.instance_id == who.instance_id)
            who.member_id = id;
    who.generation = ConsumerHeartbeat::kLeaves;
    const ErrorCode error =
        group.heartbeat({.who = std::move(who)}, {}, world_->loop.now_ms()).error;
    offsets_.keep_group(name, group.image(), [](const Status&) {});
    return error;
}

}  // namespace walrus::broker
