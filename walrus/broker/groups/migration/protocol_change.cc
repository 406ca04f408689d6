// What a GroupCoordinator does for a group that has members of both protocols (classic_members.h).
#include <fmt/format.h>

#include <utility>

#include "walrus/broker/groups/consumer_group_host.h"
#include "walrus/broker/groups/group.h"
#include "walrus/broker/groups/groups.h"

namespace walrus::broker {

ErrorCode GroupCoordinator::upgrade_group(const std::string& name, const TopicView& view) {
    const Group& classic = *find(name);
    // During a rebalance, the coordinator does not know which member owns which partition.
    if (classic.state() != GroupState::kStable) return ErrorCode::kCoordinatorLoadInProgress;
    if (classic.size() >= world_->options.max_consumer_group_members) {
        world_->reject(GroupLimit::kConsumerMembers, name, classic.size() + 1);
        return ErrorCode::kGroupMaxSizeReached;
    }
    ConsumerGroup group;
    if (!ClassicMembers(group, world_->loop.now_ms()).adopt(classic.image(), view))
        return ErrorCode::kGroupIdNotFound;
    unload(name);
    consumer_groups_.emplace(name,
                             std::make_shared<ConsumerGroupHost>(*world_, name, std::move(group)));
    return ErrorCode::kNone;
}

void GroupCoordinator::join_mixed_group(const JoinRequest& request, const TopicView& view,
                                        JoinCallback done) {
    const std::shared_ptr<ConsumerGroupHost> host = consumer_groups_.at(request.group);
    const ErrorCode error = open_consumer_group(
        {request.group, ConsumerHeartbeat::kJoins, request.member_id, request.instance_id}, view);
    if (error != ErrorCode::kNone) return done({.error = error, .member_id = request.member_id});
    const std::string new_id =
        fmt::format("{}-{:016x}", request.instance_id.value_or(request.client_id).substr(0, 255),
                    world_->random.next());
    JoinAnswer answer = host->classic_members().join(request, new_id, view);
    host->persist([weak = std::weak_ptr(host), answer = std::move(answer),
                   done = std::move(done)](const Status& status) {
        if (status) return done(answer);
        const auto group = weak.lock();
        if (status.error().code != Errc::kTooLarge || group == nullptr)
            return done({.error = commit_error(status)});
        group->expel({.member_id = answer.member_id});
        done({.error = ErrorCode::kGroupMaxSizeReached});
    });
}

void GroupCoordinator::sync_mixed_group(const SyncRequest& request, SyncCallback done) {
    const std::shared_ptr<ConsumerGroupHost> host = consumer_groups_.at(request.member.group);
    host->persist([answer = host->classic_members().sync(request),
                   done = std::move(done)](const Status& status) {
        done(status ? answer : SyncAnswer{commit_error(status)});
    });
}

void GroupCoordinator::downgrade_if_classic(const std::string& name) {
    if (consumer_group(name) == nullptr) return;
    const auto image = consumer_groups_.at(name)->classic_members().as_classic_group();
    if (!image) return;
    // The rebalance stores the group, elects a leader, and brings back the members' own assignor.
    unload(name);
    Group& group =
        *groups_.emplace(name, std::make_unique<Group>(*world_, name, *image)).first->second;
    world_->run([&] { group.prepare_rebalance(); });
}

}  // namespace walrus::broker
