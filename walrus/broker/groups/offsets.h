// ClusterOffsets: the committed offsets of consumer groups, and the text protocol's shared cursor.
//
// From cluster::kGroupLogsNote on, LogOffsets has the groups.  Until then, which includes a cluster
// of the previous release, their offsets are cursors of the metadata that the OffsetWriter changes.
//
// The shared cursor (group "") is always in the metadata.  It belongs to one run of one broker,
// which takes it with acquire().  A commit of another broker fails, so that a record is never
// delivered twice.  Commits that arrive while one is in flight share the next command.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "walrus/broker/broker.h"
#include "walrus/broker/core.h"
#include "walrus/broker/groups/group_operations.h"
#include "walrus/broker/groups/kept_groups.h"
#include "walrus/broker/groups/offset_writer.h"

namespace walrus::broker {

// On the loop.  `core` and `transactions` outlive it.
//
// Offsets of one commit() are agreed on together but stand alone: an error says that at least one
// of them was not moved.
// kFenced: another node has the cursor; nothing was moved.  kTimeout: unknown.  kNotFound,
// kOutOfRange, kInvalidArgument, kResourceExhausted.
class ClusterOffsets final : public OffsetStore {
public:
    ClusterOffsets(MainCore& core, TransactionCoordinator& transactions);
    ~ClusterOffsets() override;

    void commit(std::string_view group, std::vector<OffsetCommit> offsets,
                StatusCallback done) override;
    std::optional<CommittedOffset> committed(std::string_view group, std::string_view topic,
                                             std::int32_t partition) const override;
    std::vector<OffsetCommit> of_group(std::string_view group) const override;
    std::optional<std::uint64_t> read_page(std::string_view group, std::uint64_t position,
                                           std::vector<OffsetCommit>& page) const override;
    bool has_offsets(std::string_view group) const override;
    std::uint64_t offset_count() const override;
    std::vector<std::string> groups() const override;
    std::optional<std::string> group_after(std::string_view after) const override;
    std::optional<std::set<std::pair<std::string, std::int32_t>>> unstable(
        std::string_view group) const override;
    bool has_pending_offsets(std::string_view group) const override;
    void commit_in_transaction(TransactionalCommit commit) override;
    void forget_group(std::string_view group, StatusCallback done) override;
    void forget_offsets(std::string_view group, std::vector<TopicPartition> places,
                        StatusCallback done) override;
    void expire_offsets(std::string_view group, const std::vector<TopicPartition>& places,
                        std::function<void(const Result<std::size_t>&)> done) override;
    bool expires_by_default() const override;
    void acquire(std::string_view group, std::string_view topic, std::int32_t partition,
                 StatusCallback done) override;
    void keep_group(std::string_view group, std::string image, StatusCallback done) override;
    std::string kept_group(std::string_view group) const override;
    void append_group(std::string_view group, std::string_view bytes, StatusCallback done) override;
    Status controls() const override;
    Status coordinates(std::string_view group) const override;
    Status lists_groups() const override;
    bool has_running_operation(std::string_view group) const override;

    // This broker has become the controller, or has ceased to be it.
    void controller_changed();
    // MainCore::has_group_logs has become true.
    void groups_moved();
    // This broker has begun or ceased to lead the coordinator log.
    void leadership_changed(std::uint32_t log);
    void close();

private:
    // A commit() whose parts are under way; the last one answers it.
    struct Job;
    struct Part {
        std::shared_ptr<Job> job;
        cluster::TopicId topic = 0;
        CommittedOffset committed = {};
    };

    bool is_in_a_log(std::string_view group) const {
        return core_.has_group_logs && !group.empty();
    }
    // Returns the ids of those partitions that exist.
    std::vector<cluster::TopicId> ids_of(const std::vector<TopicPartition>& places) const;
    // Fails what this broker has begun for groups as the controller.
    void stop_coordinating();
    // Returns the partitions that the index lists for the group.  Some may have been deleted.
    const std::vector<cluster::TopicId>& partitions_of(std::string_view group) const;
    void flush();
    void on_flushed(std::vector<Part> parts, const Result<cluster::CommandResult>& result);
    void load();
    // Returns true if one command is enough to delete `count` offsets of the group.
    bool deletes_atomically(std::string_view group, std::size_t count) const;
    // Returns the steps of an operation on a group of any type.
    GroupSteps plan(const std::string& group, const GroupOperation& operation);
    // Removes the group's pending offsets from their transactions, in all partitions or in these.
    void discard_pending(const std::string& group,
                         const std::optional<std::vector<cluster::TopicId>>& partitions,
                         const StatusCallback& done);
    void delete_cursors(const std::string& group, const std::vector<cluster::TopicId>& topics,
                        StatusCallback done);

    MainCore& core_;
    TransactionCoordinator& transactions_;
    KeptGroups kept_;
    OffsetWriter writer_;
    GroupOperations operations_;
    std::deque<Part> waiting_;  // Commits of the shared cursor.
    bool flushing_ = false;
    std::uint64_t reign_ = 0;  // Counts changes of the controller.
    bool loaded_ = false;      // Everything that was committed before this reign is known.
    net::TimerId retry_ = 0;
};

}  // namespace walrus::broker
