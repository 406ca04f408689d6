// TargetAssignment: decides which member of a consumer group should read which partition.
//
// It is incremental.  A change of a member or a topic immediately removes the targets that have
// become invalid.  advance() then assigns and balances partitions in slices of bounded work.  A
// pass visits each topic once for each distinct subscription, and not once for each member.
//
// Invariant: a partition is the target of at most one member, which subscribes to its topic.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "walrus/broker/groups/subscription.h"

namespace walrus::broker {

inline constexpr std::string_view kUniformAssignor = "uniform";
inline constexpr std::string_view kRangeAssignor = "range";

inline bool is_assignor(std::string_view name) {
    return name == kUniformAssignor || name == kRangeAssignor;
}

// Pure, and used by one thread at a time.  It writes `subscription` and `target` of the members,
// which must keep their addresses from subscribe() until remove().
class TargetAssignment {
public:
    TargetAssignment() = default;
    TargetAssignment(TargetAssignment&&) = default;
    TargetAssignment& operator=(TargetAssignment&&) = default;
    TargetAssignment(const TargetAssignment&) = delete;
    TargetAssignment& operator=(const TargetAssignment&) = delete;
    ~TargetAssignment() = default;

    // Returns the shared subscription with this content, and whether it is new to the group.  Pass
    // the result to subscribe() before any other call.
    std::pair<SharedSubscription, bool> share(Subscription subscription);
    // Adds the member, or changes its id or subscription.  A new topic has no partitions until
    // set_shape() is called.
    void subscribe(const std::string& id, Consumer& member, const SharedSubscription& subscription);
    void remove(Consumer& member);
    // Returns true if the group subscribes to the topic and its shape has changed.
    bool set_shape(const std::string& name, const TopicShape& shape);
    // Makes the partitions targets of the member, as far as the invariant allows.
    void adopt(Consumer& member, const PartitionIds& partitions);

    // Begins the assignment again after members or topics have changed.  The uniform assignor
    // leaves partitions where they are, unless another subscriber has at least two fewer.  The
    // range assignor gives a member the same partition numbers in topics of equal size.
    void restart(bool uses_ranges);
    // Does one slice of the remaining work.  Returns true if it has changed a target.
    bool advance();
    bool is_complete() const { return topics_left_ == 0; }

    // Returns the topics that any member subscribes to.
    const TopicShapes& shapes() const { return shapes_; }
    std::vector<SharedSubscription> subscriptions() const;
    // Returns the work of all calls of advance(), in units of about one visit of a partition.
    std::uint64_t work() const { return work_; }

private:
    struct Cohort;
    // As in Kafka, static members come first, by instance id.  The others follow by member id.
    using RangeKey = std::pair<bool, std::string>;
    using Load = std::pair<std::size_t, std::uint64_t>;  // Number of targets, and order of joining.
    struct Slot {
        Consumer* member = nullptr;
        Cohort* cohort = nullptr;
        RangeKey range_key = {};
        Load load = {};
    };
    // The members with one subscription.
    struct Cohort {
        std::map<RangeKey, Slot*> by_id = {};
        std::map<Load, Slot*> by_load = {};
    };
    struct Topic {
        TopicUuid id = {};
        std::string name = {};
        std::vector<Slot*> owners = {};  // By partition.  Null if the partition is unassigned.
        std::vector<Cohort*> cohorts = {};
    };
    struct ByContent {
        bool operator()(const SharedSubscription& left, const SharedSubscription& right) const;
    };
    enum class Pass : std::uint8_t {
        kRange,
        kFill,   // Assigns the partitions that have no owner.
        kShed,   // Takes partitions from members above the average, which keeps the moves few.
        kLevel,  // Moves partitions until no move improves the balance.
    };

    // Takes the member out of its cohort's orders.
    static void unlink(Slot& slot);
    // Deletes the cohort if it has no members, together with the topics that only it subscribed to.
    void drop_if_empty(const SharedSubscription& subscription, const Cohort& cohort);
    // Changes the owner of a partition.  `owner` may be null.
    void set_owner(Topic& topic, std::size_t partition, Slot* owner);
    // Returns the partition's topic if the member subscribes to it.
    Topic* subscribed_topic(const Consumer& member, const PartitionId& partition);
    // These two apply the current pass to one topic, and return true if a partition has moved.
    bool balance(Topic& topic);
    bool assign_ranges(Topic& topic);

    std::unordered_map<const Consumer*, Slot> slots_;  // Never iterated.
    std::map<SharedSubscription, Cohort, ByContent> cohorts_;
    std::map<std::string, Topic> topics_;
    std::map<TopicUuid, Topic*> topics_by_id_;  // Only topics with partitions.
    TopicShapes shapes_;
    std::size_t partition_count_ = 0;
    std::uint64_t next_number_ = 1;  // Numbers both members and subscriptions.

    Pass pass_ = Pass::kFill;
    std::string last_topic_;  // The pass continues after this topic, and wraps around.
    std::size_t topics_left_ = 0;
    std::uint64_t work_ = 0;
};

}  // namespace walrus::broker
