// ShareCoordinator: the members of share groups, and the administration of their stored states.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "walrus/broker/share/share_group.h"
#include "walrus/cluster/metadata/command.h"
#include "walrus/cluster/metadata/coordinator_logs.h"

namespace walrus::broker {

struct GroupOperation;
struct ShareContext;

// The progress of a share group in one partition.
struct ShareOffset {
    TopicPartition place = {};
    std::int64_t start = -1;
    std::int64_t lag = -1;  // It is -1 if the partition's leader has not responded.
    std::int32_t leader_epoch = 0;
};

// Used on the main loop.  The caller must have checked with GroupCoordinator::ownership() that
// this broker coordinates the group.  `context` must outlive it.
class ShareCoordinator {
public:
    using Done = std::function<void(ErrorCode)>;
    using Offsets = std::function<void(const Result<std::vector<ShareOffset>>&)>;

    explicit ShareCoordinator(ShareContext& context) : context_(context) {}

    // These two work on any broker.
    bool exists(std::string_view group) const;
    std::optional<std::string> group_after(std::string_view after) const;
    // Returns null if there is no such group.  The result is valid until the next call.
    const ShareGroup* find(const std::string& group);

    // A member that joins creates the group, which is durable before `done` is called.
    void heartbeat(const ShareHeartbeat& beat, const ShareGroup::FindTopic& find_topic,
                   std::function<void(const ShareHeartbeatResult&)> done);

    // Reports the partitions in which the group has a state, in the order of topics and indexes.
    // Fails if the group's coordinator log is unavailable.
    void describe_offsets(const std::string& group, Offsets done);
    // These three fail with kNonEmptyGroup if the group has members.  They fail with
    // kCoordinatorLoadInProgress during another of them (groups/group_operations.h).
    // A reset creates the group if necessary, and forgets all deliveries in those partitions.
    void reset_offsets(const std::string& group, const std::vector<ShareOffset>& offsets,
                       Done done);
    // Returns the topics in which the group has a state.
    std::vector<std::string> topics_of(const std::string& group) const;
    void delete_offsets(const std::string& group, const std::vector<std::string>& topics,
                        Done done);
    void remove(const std::string& group, Done done);

    // Removes the members whose sessions have expired, and unloads the groups without members.
    void expire_members();
    // Unloads the groups of a coordinator log, or of kAllLogs, whose coordinator has changed.
    void forget_members(std::uint32_t log);

private:
    struct Loaded {
        ShareGroup group;
        std::int32_t stored_epoch = 0;
        bool is_storing = false;
    };

    // Returns null if there is no such group.
    std::shared_ptr<Loaded> load(const std::string& group);
    // Stores changed members in the background.  A member that is missing after a failover rejoins.
    void store_members(const std::string& group, const std::shared_ptr<Loaded>& loaded);
    // Asks the leaders for the ends of the partitions, and reports the lags of these states.
    void describe_states(const std::vector<cluster::TopicId>& partitions,
                         const std::vector<std::string>& states, Offsets done);
    ErrorCode check_empty(const std::string& group);
    // Runs an operation that changes the states of `partitions` partitions.
    void run(const std::string& group, const GroupOperation& operation, std::size_t partitions,
             Done done);

    ShareContext& context_;
    std::map<std::string, std::shared_ptr<Loaded>> groups_;
    // By coordinator log.  The sessions of the stored members begin then.
    std::array<std::uint64_t, cluster::kCoordinatorLogs + 1> coordinator_since_ms_ = {};
};

}  // namespace walrus::broker
