// Group: one consumer group, as a state machine.
//
//   Empty -> PreparingRebalance -> CompletingRebalance -> Stable
//              ^   (joins)           | (leader syncs)       |
//              +---- somebody joins, leaves or is not heard of any more
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "walrus/broker/groups/group_image.h"
#include "walrus/broker/groups/group_world.h"
#include "walrus/broker/groups/topic_lists.h"

namespace walrus::broker {

// On the loop only.  Every callback is called once, also when the group is destroyed with its
// members (then with kCoordinatorNotAvailable).
//
// Invariants: member ids are unique, and so are instance ids; the leader is a member; a generation
// never comes twice in a group's life; in kStable every member of the generation has exactly the
// assignment its leader gave it, and all of that is kept before anybody is told.
class Group {
public:
    Group(GroupWorld& world, std::string name);
    // As it was when it was kept; its members have a session's time to be heard of.
    Group(GroupWorld& world, std::string name, const GroupImage& image);
    ~Group();
    Group(const Group&) = delete;
    Group& operator=(const Group&) = delete;

    void join(JoinRequest request, JoinCallback done);
    void sync(SyncRequest request, SyncCallback done);
    ErrorCode heartbeat(const MemberIdentity& who);
    // Somebody else may take a static member out, who knows its instance id only: member id "".
    ErrorCode leave(const std::string& member_id, const std::optional<std::string>& instance_id);
    // May it commit offsets?  That it speaks counts as a heartbeat.
    ErrorCode check_commit(const MemberIdentity& who);
    // Asks all members to rejoin.
    void prepare_rebalance();
    GroupImage image() const;
    GroupDescription describe() const;
    // Adds the topics that the members subscribe to.  Returns false if that is not known for all
    // members, because they are not consumers or their metadata is malformed.
    bool add_subscribed_topics(std::set<std::string>& topics) const;
    // Returns the wall-clock time at which the last member left.  If an earlier release has not
    // recorded that time, records and returns the current time.
    std::uint64_t record_empty_since_ms();
    std::size_t size() const { return members_.size(); }
    // Nobody is in it, and nobody is expected.
    bool unused() const { return members_.empty() && pending_.empty(); }
    // Somebody has been in it, so tools see it until it is removed.
    bool has_a_past() const { return !protocol_type_.empty(); }
    const std::string& protocol_type() const { return protocol_type_; }
    GroupState state() const { return state_; }

private:
    struct Member {
        std::optional<std::string> instance_id = {};
        std::string client_id = {};
        std::string client_host = {};
        std::uint64_t session_timeout_ms = 0;
        std::uint64_t rebalance_timeout_ms = 0;
        std::vector<GroupProtocol> protocols = {};
        std::string assignment = {};
        JoinCallback join = {};  // Set: it waits for the rebalance.
        SyncCallback sync = {};  // Set: it waits for its assignment.
        bool is_new = true;      // Was in no generation yet.
        bool has_synced = false;
        std::uint64_t deadline_ms = 0;  // It must be heard of before, unless it waits for us.
        std::uint64_t timer_due_ms = 0;
        net::TimerId timer = 0;
    };
    using Members = std::map<std::string, Member>;

    // --- joining ---
    void join_first(JoinRequest request, JoinCallback done);
    void join_again(JoinRequest request, JoinCallback done);
    void replace_static(JoinRequest request, JoinCallback done);
    std::vector<std::string> topics_of(const Member& member) const;
    bool keeps_parts(const Member& member, const std::vector<std::string>& read_before) const;
    void add(std::string id, JoinRequest request, JoinCallback done);
    void update(Member& member, JoinRequest& request, JoinCallback done);
    bool has_protocols_of(const JoinRequest& request) const;
    bool is_full() const;
    std::string new_member_id(const JoinRequest& request);
    JoinAnswer joined(const std::string& id) const;

    // --- rebalancing ---
    void on_initial_delay();
    void complete_join_if_all_are_here();
    void complete_join();
    void next_generation();
    void advance_generation();
    void on_sync_timeout();
    void become_empty();
    std::uint64_t rebalance_timeout_ms() const;
    std::string vote() const;
    // Returns the member's entry for the group's protocol, or an empty one.
    const GroupProtocol& protocol_of(const Member& member) const;
    void become_stable();
    void keep(StatusCallback then = [](const Status&) {});
    void keep_generation();
    // Persists the image, or deletes the persisted metadata if there is no image.
    void write(const std::optional<GroupImage>& image, StatusCallback done);
    void update_idle();
    void keep_room_for_generations();

    // --- members ---
    ErrorCode find(const MemberIdentity& who, Members::iterator& found);
    void remove(Members::iterator member, ErrorCode why);
    void heard_of(const std::string& id, Member& member);
    void arm(const std::string& id, Member& member, std::uint64_t delay_ms);
    void on_member_timer(const std::string& id);
    void restart_timer(std::uint64_t delay_ms, void (Group::*then)());
    void stop_timer();
    void answer(JoinCallback& done, JoinAnswer answer);
    void answer(SyncCallback& done, SyncAnswer answer);

    static constexpr std::int32_t kNotKept = 100;  // Generations that a restart may have lost.

    GroupWorld& world_;
    const std::string name_;
    const GroupEpoch epoch_{world_, name_};
    GroupState state_ = GroupState::kEmpty;
    std::int32_t generation_;
    std::string protocol_type_;
    std::string protocol_;
    std::string leader_;  // Invariant: "" or a member.
    Members members_;
    TopicLists topic_lists_;
    std::uint64_t empty_since_ms_ = 0;
    std::size_t writes_in_flight_ = 0;
    std::map<std::string, std::string> static_ids_;  // Instance -> member.
    std::map<std::string, net::TimerId> pending_;    // Ids that were given out and not used yet.
    // Until the next generation: a static member may have come again just before the restart, and
    // then its newer id is not known here.
    bool is_restored_ = false;
    const std::shared_ptr<int> alive_ = std::make_shared<int>();  // For what the store answers.

    net::TimerId timer_ = 0;      // Of the state.
    bool initial_delay_ = false;  // In kPreparingRebalance: more members may come.
    bool somebody_came_ = false;  // Since the initial delay began.
    std::uint64_t initial_left_ms_ = 0;
};

}  // namespace walrus::broker
