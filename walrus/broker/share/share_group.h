// ShareGroup: the members of one share group, and their assignments.  Pure.
//
// Members may have the same partition, so an assignment takes effect without any revocation.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "walrus/broker/groups/subscription.h"

namespace walrus::broker {

struct ShareMember {
    std::string client_id = {};
    std::string client_host = {};
    std::optional<std::string> rack = {};
    std::vector<std::string> topics = {};  // They are sorted, and have no duplicates.
    // The rest is not stored.  A member that was loaded has epoch 0 until its first heartbeat.
    std::int32_t epoch = 0;
    std::int32_t previous_epoch = 0;
    std::uint64_t expires_ms = 0;
    PartitionIds assigned = {};
};

struct ShareHeartbeat {
    static constexpr std::int32_t kJoins = 0;
    static constexpr std::int32_t kLeaves = -1;

    std::string group = {};
    std::string member_id = {};
    std::int32_t epoch = kJoins;
    std::string client_id = {};
    std::string client_host = {};
    std::optional<std::string> rack = {};
    std::optional<std::vector<std::string>> topics = {};
};

struct ShareHeartbeatResult {
    ErrorCode error = ErrorCode::kNone;
    std::string message = {};
    std::int32_t epoch = 0;
    std::uint32_t interval_ms = 0;
    std::optional<PartitionIds> assigned = {};  // It is absent if the member knows it.
};

class ShareGroup {
public:
    using FindTopic = std::function<TopicShape(const std::string&)>;

    // Malformed bytes give a group without members, which join again.
    ShareGroup(std::string_view stored, std::uint64_t expires_ms);
    // Returns "" for a group without members.
    std::string stored() const;

    // It rises whenever the members, their subscriptions or the topics change.
    std::int32_t epoch() const { return epoch_; }
    const std::map<std::string, ShareMember>& members() const { return members_; }

    ShareHeartbeatResult heartbeat(const ShareHeartbeat& beat, const FindTopic& find_topic,
                                   std::size_t max_members, std::uint64_t expires_ms);
    void expire_members(std::uint64_t now_ms);

private:
    struct Subscribers {
        TopicShape shape = {};
        std::vector<std::string> members = {};                            // They are sorted.
        std::map<std::string, std::vector<std::uint32_t>> assigned = {};  // By member.
    };

    void raise_epoch();
    // Balances each topic over its subscribers, and moves as few partitions as possible.
    void rebalance(const FindTopic& find_topic);
    // `loads` counts the partitions of each member in all topics.
    static void rebalance(Subscribers& topic, std::map<std::string, std::size_t>& loads);
    PartitionIds assignment_of(const std::string& id, const FindTopic& find_topic);

    std::map<std::string, ShareMember> members_;
    std::int32_t epoch_ = 0;
    std::map<std::string, Subscribers> topics_;
    bool is_balanced_ = false;  // `topics_` belongs to the current epoch.
};

}  // namespace walrus::broker
