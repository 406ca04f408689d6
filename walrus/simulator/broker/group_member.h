// GroupMember: a consumer that joins a group, commits offsets, and sometimes misbehaves.
#pragma once

#include <optional>
#include <string>

#include "walrus/simulator/broker/checkers/group_checker.h"

namespace walrus::broker_sim {

inline constexpr std::uint64_t kSessionTimeoutMs = 2'500;

// Sets the session timeout of a KIP-848 group to kSessionTimeoutMs.
void shorten_consumer_sessions(BrokerCluster& cluster, const std::string& group);

// Has one request in flight at a time.  Until behave() is called, it sometimes leaves the group,
// crashes, or stalls for longer than its session and then commits as if nothing had happened.  The
// subclasses implement the two group protocols.
class GroupMember {
public:
    virtual ~GroupMember() = default;

    void behave() { misbehaves_ = false; }
    std::int32_t generation() const { return who_.generation; }
    const PartitionSet& owned() const { return owned_; }
    // Returns true if the member has sent a successful heartbeat since behave() and since its
    // assignment last changed, and has committed offsets for that assignment.
    bool is_settled() const { return has_heartbeat_ && (has_committed_ || owned_.empty()); }

protected:
    GroupMember(BrokerCluster& cluster, GroupChecker& checker, std::int16_t min_commit_version);

    // Each of these sends the protocol's requests, and calls next() after the last response.
    virtual void heartbeat() = 0;  // Joins first if the member is not in the group.
    virtual void leave() = 0;
    // Forgets the membership, as a restart of the consumer does.
    virtual void reset() = 0;

    // Schedules the member's next action.
    void next(std::uint64_t delay_ms);
    void set_owned(PartitionSet owned);
    void on_heartbeat(bool has_succeeded) { has_heartbeat_ = has_succeeded && !misbehaves_; }
    // Records a violation for an error that a correct coordinator never returns to this client.
    void fail_on(std::string_view request, ErrorCode error);

    SimContext& context() { return context_; }
    GroupChecker& checker() { return checker_; }
    ClientConnection& coordinator() { return coordinator_; }
    broker::MemberIdentity& who() { return who_; }

private:
    // Chooses the next action.
    void act();
    void commit();

    SimContext& context_;
    GroupChecker& checker_;
    const std::int16_t min_commit_version_;
    ClientConnection coordinator_;
    broker::MemberIdentity who_;
    PartitionSet owned_;
    bool misbehaves_ = true;
    bool commits_next_ = false;
    bool has_heartbeat_ = false;
    bool has_committed_ = false;
};

// A member with group.protocol=classic.  It gives up its partitions when it rejoins.
class ClassicMember final : public GroupMember {
public:
    ClassicMember(BrokerCluster& cluster, GroupChecker& checker,
                  std::optional<std::string> instance_id);

private:
    void heartbeat() override;
    void leave() override;
    void reset() override;

    // A static member needs at least `static_version`.
    SendOptions versions(std::int16_t static_version, std::uint64_t timeout_ms = kRequestTimeoutMs);
    void join();
    // Sends SyncGroup.  The leader includes a random assignment.
    void sync(const wire::JoinGroupResponse& joined);
    // Handles the failure of a request, and schedules the next action.
    void on_error(std::string_view request, ErrorCode error);

    bool must_join_ = true;
};

// A member with group.protocol=consumer (KIP-848).
class ConsumerMember final : public GroupMember {
public:
    ConsumerMember(BrokerCluster& cluster, GroupChecker& checker);

private:
    struct Response {
        wire::ConsumerGroupHeartbeatResponse answer;
        // When the heartbeat was sent.  It is empty if a deposed coordinator may have responded.
        std::optional<std::uint64_t> sent_ms = {};
    };

    void heartbeat() override;
    void leave() override;
    void reset() override;

    // Sends ConsumerGroupHeartbeat with this member epoch.
    void send(std::int32_t epoch, std::function<void(const Response&)> done);
    void on_response(const Response& response);
    // Takes exactly these partitions, and reports that to the checker.
    void hold(const PartitionSet& partitions);

    BrokerCluster& cluster_;
    const broker::TopicUuid topic_id_;
    bool sends_all_fields_ = true;  // The member joins, or may have missed a response.
    std::uint64_t session_end_ms_ = 0;
};

}  // namespace walrus::broker_sim
