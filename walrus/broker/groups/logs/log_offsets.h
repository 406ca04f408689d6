// LogOffsets: the offsets and the metadata of the consumer groups whose coordinator logs this
// broker leads.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/broker/core.h"
#include "walrus/broker/groups/logs/group_entries.h"
#include "walrus/broker/groups/logs/pending_audit.h"
#include "walrus/net/seldom.h"

namespace walrus::broker {

// Used on the main loop.  `core` must outlive it.
//
// The methods with the names of OffsetStore's implement those.  The changes of one group take
// effect in the order of the calls, and each is atomic.  They fail as coordinates() does, or with
// kTimeout if the outcome is unknown, or with kResourceExhausted at the memory limit.
class LogOffsets {
public:
    // A group that has offsets or metadata in a log that this broker leads.
    struct KnownGroup {
        std::uint32_t log = 0;
        std::uint64_t entries = 0;
        std::uint64_t changed = 0;  // It grows with each change of the group.
    };
    using KnownGroups = std::map<std::string, KnownGroup, std::less<>>;

    explicit LogOffsets(MainCore& core) : core_(core) {}

    // kNotLeader: this broker does not lead the group's log.  kBusy: the log is being loaded, or
    // the group is being moved into it.
    Status coordinates(std::string_view group) const;
    // Fails with kBusy if that is the case for any log that this broker leads.
    Status has_loaded_all() const;
    // Returns true if this broker has loaded the log, and the log has the older pending offsets.
    bool has_imported(std::uint32_t log) const;
    // Returns true while the log waits for the offsets of a checkpoint, after a loss.
    bool awaits_refill(std::uint32_t log) const;
    bool is_ready(std::uint32_t log) const { return has_imported(log) && !awaits_refill(log); }

    void commit(std::string_view group, std::vector<PartitionOffset> offsets, StatusCallback done);
    void forget_group(std::string_view group, StatusCallback done);
    void forget_offsets(std::string_view group, std::vector<cluster::TopicId> partitions,
                        StatusCallback done);
    void expire_offsets(std::string_view group, const std::vector<cluster::TopicId>& partitions,
                        std::function<void(const Result<std::size_t>&)> done);
    void keep_group(std::string_view group, std::string image, StatusCallback done);
    void append_group(std::string_view group, std::string bytes, StatusCallback done);
    // Returns a function that the caller must call once, after it has asked the transaction
    // coordinator.  That function returns false if the response may be outdated, because a marker
    // or a later request of the producer has arrived, or the log was unloaded.
    std::function<bool()> begin_join(const std::string& group, cluster::ProducerId producer);
    // Stores offsets that take effect when the transaction commits.
    void add_pending(std::string_view group, const TransactionSerial& transaction,
                     std::vector<PartitionOffset> offsets, StatusCallback done);
    void end_pending(std::string_view group, const TransactionSerial& transaction, bool commits,
                     StatusCallback done);

    // These find nothing unless this broker has loaded the group's log.
    std::optional<CommittedOffset> committed(std::string_view group,
                                             cluster::TopicId partition) const;
    // Calls `visit` for the group's offsets from partition `first` on, until it returns false.
    // Deleted partitions are skipped.
    void visit_offsets(
        std::string_view group, cluster::TopicId first,
        const std::function<bool(const cluster::Topic&, CommittedOffset)>& visit) const;
    // Returns the partitions in which an unfinished transaction holds an offset of the group.
    std::vector<cluster::TopicId> pending_partitions(std::string_view group) const;
    std::string kept_group(std::string_view group) const;
    bool is_deleting(std::string_view group) const { return deleting_.contains(group); }

    const KnownGroups& groups() const { return groups_; }
    // The offsets of a deleted partition count until they are found, a moment later.
    std::uint64_t offset_count() const;

    // --- CoordinatorHooks ---
    bool is_obsolete(std::string_view key) const;
    void entry_changed(std::uint32_t log, std::string_view key, int growth);
    void unloaded(std::uint32_t log);

private:
    // Returns null unless this broker has loaded the group's log.
    const CoordinatorState* state_of(std::string_view group) const;
    // Runs the operation on the group's log, if this broker coordinates the group.
    void submit(std::string_view group, std::function<void(CoordinatorState&)> operation,
                StatusCallback done);
    // Fails with kResourceExhausted if the offsets would exceed the memory limit.
    Status check_memory(std::string_view group, const std::vector<PartitionOffset>& offsets);
    // Does the same for a change that adds `growth_bytes()`, which is called only near the limit.
    Status check_growth(std::string_view group, const std::function<std::uint64_t()>& growth_bytes);

    MainCore& core_;
    KnownGroups groups_;
    std::array<std::uint64_t, cluster::kCoordinatorLogs + 1> offset_counts_ = {};  // By log.
    std::array<bool, cluster::kCoordinatorLogs + 1> has_imported_ = {};            // By log.
    std::uint64_t changes_ = 0;
    // The group of the latest entry_changed(), unless `last_prefix_` is empty.
    std::string last_prefix_;
    KnownGroups::iterator last_group_;
    // The groups with a deletion in flight, and those whose metadata has one.
    std::multiset<std::string, std::less<>> deleting_;
    std::multiset<std::string, std::less<>> losing_image_;
    // The number of the latest begin_join() that is still valid, by group and producer.
    std::map<std::pair<std::string, cluster::ProducerId>, std::uint64_t> joins_;
    std::uint64_t join_count_ = 0;
    // The partitions of the pending offsets that are being stored, by group.
    std::multimap<std::string, std::vector<cluster::TopicId>, std::less<>> adding_;
    cluster::Index limit_index_ = 0;  // The applied index at which `limit_bytes_` was read.
    std::uint64_t limit_bytes_ = 0;
    // The applied index at which `has_lost_logs_` was read.
    mutable cluster::Index lost_index_ = 0;
    mutable bool has_lost_logs_ = false;
    mutable PendingAudit audit_{core_};  // Reading pending offsets starts their audit.
    net::Seldom log_limiter_;
};

}  // namespace walrus::broker
