// GroupOperations: runs the changes to a consumer group or share group that need several commands.
//
// One command decides such an operation by storing it in the metadata.  The coordinator then runs
// its steps, and a new coordinator runs them again.  Meanwhile the group's offsets can be neither
// read nor changed, and no member can join.  See walrus/spec/consumer_groups.md.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/broker/groups/kept_groups.h"

namespace walrus::broker {

struct GroupOperation {
    // The values are stored.
    enum class Kind : std::uint8_t {
        kDeleteGroup,
        kDeleteOffsets,
        kDeleteShareGroup,
        kResetShareOffsets,  // It also creates the group.
    };
    static constexpr std::uint64_t kDeleted = UINT64_MAX;

    Kind kind = Kind::kDeleteOffsets;
    std::map<cluster::TopicId, std::uint64_t> offsets = {};  // The new offsets, or kDeleted.
};

std::string encode_group_operation(const GroupOperation& operation);

// Each step can be repeated, and so can the whole sequence.
using GroupSteps = std::deque<std::function<void(StatusCallback)>>;

// Used on the main loop of the coordinator.  `core` must outlive it.
class GroupOperations {
public:
    using Planner = std::function<GroupSteps(const std::string& group, const GroupOperation&)>;

    GroupOperations(MainCore& core, Planner planner);

    // Runs an operation.  `is_atomic` says that its steps change the metadata with at most one
    // command, so it need not be stored.  The operation takes effect completely or not at all.
    // kBusy: the group has another operation.
    void run(const std::string& group, const GroupOperation& operation, bool is_atomic,
             StatusCallback done);
    bool is_running(std::string_view group) const { return running_.contains(group); }
    bool is_deleting_consumer_group(std::string_view group) const;
    // Calls `done` when the group's operation, which must be running, ends or a step of it fails.
    void wait(const std::string& group, StatusCallback done);

    // These two concern the groups of one coordinator log, or of kAllLogs.
    // Continues the stored operations.  The new coordinator must have applied all earlier commands.
    void resume(std::uint32_t log);
    // Fails the running operations, because this broker's time as the coordinator has ended.
    void stop(std::uint32_t log, const Error& error);

private:
    struct Running {
        std::string group = {};
        GroupOperation::Kind kind = GroupOperation::Kind::kDeleteOffsets;
        GroupSteps steps = {};
        bool is_stored = false;  // The last step deletes the stored operation.
        bool is_decided = false;
        std::vector<StatusCallback> waiting = {};
    };

    // Registers the operation, and runs its first step.
    void start(Running operation);
    // Runs the next step, unless the operation was stopped.
    void run_step(const std::weak_ptr<Running>& weak);
    // Continues, repeats or ends the operation after a step.
    void on_step(const std::shared_ptr<Running>& operation, const Status& status);

    MainCore& core_;
    const Planner planner_;
    KeptGroups stored_;
    std::map<std::string, std::shared_ptr<Running>, std::less<>> running_;
};

}  // namespace walrus::broker
