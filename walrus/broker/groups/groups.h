// GroupCoordinator: the consumer groups of Kafka's clients.
//
// An OffsetStore (broker.h) keeps where a group goes on, and who is in it: members go on after a
// restart as if there had been none.  Where the store does not keep the latter, they join again.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "walrus/base/random.h"
#include "walrus/broker/broker.h"
#include "walrus/broker/groups/consumer_group.h"
#include "walrus/broker/groups/group_types.h"
#include "walrus/net/loop.h"

namespace walrus::broker {

class Group;
struct GroupWorld;

// One line of a list of groups.
struct GroupSummary {
    std::string group = {};
    std::string protocol_type = {};  // "": it only has offsets, and never had a member.
    GroupState state = GroupState::kEmpty;
    bool is_consumer_group = false;
};

// On the loop only.  Callbacks run once, perhaps before the call returns; when the coordinator is
// destroyed, those that still wait get kCoordinatorNotAvailable.
class GroupCoordinator {
public:
    // All outlive the coordinator.
    GroupCoordinator(net::Loop& loop, Random& random, OffsetStore& offsets, GroupOptions options);
    ~GroupCoordinator();

    // kNone: groups are coordinated here (OffsetStore::coordinates()); else every call says this.
    ErrorCode refusal() const;
    // Forgets what is not kept, as a restart would: this node begins or ends to coordinate.
    void forget_members();

    void join(JoinRequest request, JoinCallback done);
    void sync(SyncRequest request, SyncCallback done);
    ErrorCode heartbeat(const MemberIdentity& who);
    // All that members of a ConsumerGroup say.  kGroupIdNotFound: it has members of the other kind.
    void heartbeat(ConsumerHeartbeat beat, const TopicView& view,
                   std::function<void(const ConsumerAnswer&)> done);
    // Null: there is none of that kind.  Valid until the next call.
    const ConsumerGroup* consumer_group(std::string_view name);
    // By member id, or "" and the instance id of a static member.
    ErrorCode leave(std::string_view group, const std::string& member_id,
                    const std::optional<std::string>& instance_id = {});

    // Offsets of a member of the present generation, or (generation -1) of somebody outside of a
    // group that has no members.
    void commit(const MemberIdentity& who, std::vector<OffsetCommit> offsets,
                std::function<void(ErrorCode)> done);

    // The same question for offsets in a transaction, whose producer need not name a member.
    ErrorCode check_transactional_commit(const MemberIdentity& who);

    // Empty when nobody knows the group.
    std::optional<GroupDescription> describe(std::string_view group);
    // With members or with offsets, and those whose last member left a while ago.
    std::vector<GroupSummary> list();

    // With everything it has committed.  kNonEmptyGroup: it has members; kGroupIdNotFound.
    void remove(std::string_view group, std::function<void(ErrorCode)> done);

    // Some of what it has committed; the error codes are of the places.  kGroupSubscribedToTopic: a
    // member reads it; kNonEmptyGroup: nobody knows what its members read.
    void forget_offsets(std::string_view name, std::vector<TopicPartition> places,
                        std::function<void(ErrorCode, std::vector<ErrorCode>)> done);

private:
    struct KeptConsumerGroup {
        ConsumerGroup group;
        std::uint64_t kept_changes = 0;
    };

    ErrorCode open_consumer_group(const MemberIdentity& who);
    ErrorCode expel(std::string_view name, MemberIdentity who);
    // False: a ConsumerGroup with members has the name.
    bool close_consumer_group(std::string_view name);
    ErrorCode check_commit(const MemberIdentity& who);
    // Null: nobody is or was in it.
    Group* find(std::string_view name);
    bool has_room();
    void drop_if_never_used(std::string_view name);
    ErrorCode check(const JoinRequest& request) const;

    OffsetStore& offsets_;
    const std::unique_ptr<GroupWorld> world_;
    std::map<std::string, std::unique_ptr<Group>, std::less<>> groups_;
    std::map<std::string, std::shared_ptr<KeptConsumerGroup>, std::less<>> consumer_groups_;
};

// What a client is told when an offset could not be committed.
ErrorCode commit_error(const Status& status);

}  // namespace walrus::broker
