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
#include "walrus/broker/groups/offset_expiry.h"
#include "walrus/net/loop.h"

namespace walrus::broker {

class ConsumerGroupHost;
class Group;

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

    // These three return the errors of OffsetStore's controls(), coordinates() and lists_groups().
    ErrorCode controller_refusal() const;
    ErrorCode ownership(std::string_view group) const;
    ErrorCode listing_refusal() const;
    // Like ownership(), but also returns a retriable error while the group's offsets are being
    // deleted or reset.
    ErrorCode refusal(std::string_view group) const;
    // Forgets what is not persisted of the groups of a coordinator log, as a restart would.
    void forget_members(std::uint32_t log = kAllLogs);
    // Returns the number of calls of forget_members().
    std::uint64_t coordinator_changes() const { return world_->epochs.front(); }

    // `view` is needed only to join a group that has members of the consumer protocol.
    void join(JoinRequest request, JoinCallback done, const TopicView& view = {});
    void sync(SyncRequest request, SyncCallback done);
    ErrorCode heartbeat(const MemberIdentity& who);
    // All that members of a ConsumerGroup say.  kGroupIdNotFound: the group has classic members
    // that cannot be mixed with them.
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
    ErrorCode check_transactional_commit(const MemberIdentity& who,
                                         const std::vector<OffsetCommit>& offsets);

    // Empty when nobody knows the group.
    std::optional<GroupDescription> describe(std::string_view group);
    // Returns the first group id after `after` that may exist.  "" comes before all ids.
    std::optional<std::string> group_after(std::string_view after) const;
    // Returns nothing if the group has no members or offsets, and had no member recently.
    std::optional<GroupSummary> summary(std::string_view group);
    // Returns the summaries of all groups.  On the event loop of a server, use group_after().
    std::vector<GroupSummary> list();
    // Takes constant time.
    GroupStats stats() const;
    // Returns the bytes of persisted metadata that have been loaded so far.  Work that visits many
    // groups uses it to limit its slices.
    std::uint64_t loaded_bytes() const { return loaded_bytes_; }

    // With everything it has committed.  kNonEmptyGroup: it has members; kGroupIdNotFound.
    void remove(std::string_view group, std::function<void(ErrorCode)> done);

    // Some of what it has committed; the error codes are of the places.  kGroupSubscribedToTopic: a
    // member reads it; kNonEmptyGroup: nobody knows what its members read.  If the group changes
    // before the deletion is applied, the request is decided again, up to `retries` times.
    void forget_offsets(std::string_view name, std::vector<TopicPartition> places,
                        std::function<void(ErrorCode, std::vector<ErrorCode>)> done,
                        int retries = 5);

    // --- for OffsetExpiry ---

    // Loads the group if necessary, which also starts the session timeouts of its members.
    GroupUsage usage(const std::string& group);
    // Unloads the group if it has no members, and deletes it if it has no offsets either.
    void release(const std::string& group);

private:
    // The groups of earlier coordinator epochs, which are freed in slices.
    struct Retired;

    // Loads the group from its persisted metadata, unless it is loaded or has none.
    void load(std::string_view name);
    void unload(std::string_view name);
    // Unloads idle groups if there are many.
    void limit_idle_groups();
    // Frees one slice of retired groups, and schedules the next.
    void free_retired();
    ErrorCode open_consumer_group(const MemberIdentity& who, const TopicView& view);
    // Turns a classic group with members into a ConsumerGroup.
    ErrorCode upgrade_group(const std::string& name, const TopicView& view);
    // Turns a ConsumerGroup into a classic group if only classic members are left.
    void downgrade_if_classic(const std::string& name);
    // These serve a classic member of a loaded ConsumerGroup.
    void join_mixed_group(const JoinRequest& request, const TopicView& view, JoinCallback done);
    void sync_mixed_group(const SyncRequest& request, SyncCallback done);
    // False: a ConsumerGroup with members has the name.
    bool close_consumer_group(std::string_view name);
    ErrorCode check_commit(const MemberIdentity& who, const std::vector<OffsetCommit>& offsets);
    // Null: nobody is or was in it.
    Group* find(std::string_view name);
    std::size_t active_groups() const;
    // Returns false, and reports the rejection, if the group may not get its first member.
    bool admit_group(std::string_view name);
    // Returns false, and reports the rejection, if one member may not have that much metadata.
    bool admit_member_bytes(std::string_view name, std::size_t size_bytes);
    void drop_if_never_used(std::string_view name);
    ErrorCode check(const JoinRequest& request);
    ErrorCode check(const ConsumerHeartbeat& beat);

    OffsetStore& offsets_;
    const std::unique_ptr<GroupWorld> world_;
    const std::shared_ptr<const void> alive_ = std::make_shared<bool>();
    std::map<std::string, std::unique_ptr<Group>, std::less<>> groups_;
    std::map<std::string, std::shared_ptr<ConsumerGroupHost>, std::less<>> consumer_groups_;
    std::vector<std::unique_ptr<Retired>> retired_;
    net::TimerId retired_timer_ = 0;
    std::uint64_t loaded_bytes_ = 0;
    std::uint64_t expired_groups_ = 0;
    OffsetExpiry expiry_;
};

// What a client is told when an offset could not be committed.
ErrorCode commit_error(const Status& status);

}  // namespace walrus::broker
