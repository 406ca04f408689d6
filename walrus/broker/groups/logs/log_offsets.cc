#include "walrus/broker/groups/logs/log_offsets.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <numeric>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/broker/coordinator/coordinator_runtime.h"
#include "walrus/broker/groups/group_types.h"
#include "walrus/broker/groups/logs/group_mover.h"
#include "walrus/broker/groups/logs/read_floors.h"
#include "walrus/cluster/metadata/group_logs.h"
#include "walrus/cluster/metadata/metadata_size.h"

namespace walrus::broker {
namespace {

Error group_log_is_loading() {
    return {Errc::kBusy, "the group coordinator is loading the committed offsets"};
}

}  // namespace

// --- coordinating ---

bool LogOffsets::has_imported(std::uint32_t log) const {
    return core_.coordinators->state(log) != nullptr && has_imported_.at(log);
}

// Without an object store nothing can be refilled.  That is the way out if the bucket is lost too.
bool LogOffsets::awaits_refill(std::uint32_t log) const {
    if (core_.options.remote == nullptr) return false;
    const cluster::ClusterData& data = core_.state().data();
    if (std::exchange(lost_index_, data.applied_index) != data.applied_index) {
        const auto first = data.notes.lower_bound(cluster::kLostOffsetsNotes);
        has_lost_logs_ =
            first != data.notes.end() && first->first.starts_with(cluster::kLostOffsetsNotes);
    }
    return has_lost_logs_ && data.notes.contains(cluster::lost_offsets_note(log));
}

Status LogOffsets::coordinates(std::string_view group) const {
    if (core_.is_closed) return broker_closed();
    const std::uint32_t log = cluster::coordinator_log_number(group);
    if (!core_.coordinators->leads(log))
        return Error{Errc::kNotLeader, "this broker is not the group's coordinator"};
    if (!is_ready(log) || core_.group_mover->is_waiting(group)) return group_log_is_loading();
    return {};
}

Status LogOffsets::has_loaded_all() const {
    if (core_.is_closed) return broker_closed();
    for (std::uint32_t log = 1; log <= cluster::kCoordinatorLogs; ++log)
        if (core_.coordinators->leads(log) && !is_ready(log)) return group_log_is_loading();
    return {};
}

const CoordinatorState* LogOffsets::state_of(std::string_view group) const {
    return core_.coordinators->state(cluster::coordinator_log_number(group));
}

void LogOffsets::submit(std::string_view group, std::function<void(CoordinatorState&)> operation,
                        StatusCallback done) {
    if (const Status status = coordinates(group); !status) return done(status);
    core_.coordinators->submit(cluster::coordinator_log_number(group), std::move(operation),
                               std::move(done));
}

// --- the memory limit ---

Status LogOffsets::check_growth(std::string_view group,
                                const std::function<std::uint64_t()>& growth_bytes) {
    if (core_.is_closed) return broker_closed();
    const cluster::ClusterData& data = core_.state().data();
    if (std::exchange(limit_index_, data.applied_index) != data.applied_index)
        limit_bytes_ = cluster::metadata_limit_bytes(data);
    const std::uint64_t log_bytes = core_.coordinators->state_bytes();
    const std::uint64_t used_bytes = cluster::metadata_bytes(data) + log_bytes;
    if (used_bytes < limit_bytes_ / 2) return {};
    const std::uint64_t added_bytes = growth_bytes();
    if (added_bytes == 0 ||
        cluster::check_growth_fits(data, {log_bytes + added_bytes, groups_.contains(group)}))
        return {};
    std::string message = fmt::format(
        "cannot store consumer group '{:.200}': the metadata and the groups of this broker take {} "
        "bytes of memory, the change needs {} more, and the limit is {}; delete consumer groups or "
        "topics, add brokers, or give the brokers more memory (max_metadata_bytes)",
        group, used_bytes, added_bytes, limit_bytes_);
    if (log_limiter_.is_due("memory limit", core_.loop.now_ms())) log(LogLevel::kWarn, message);
    return Error{Errc::kResourceExhausted, std::move(message)};
}

Status LogOffsets::check_memory(std::string_view group,
                                const std::vector<PartitionOffset>& offsets) {
    return check_growth(group, [&] {
        std::uint64_t added = 0;
        std::uint64_t freed = 0;
        for (const auto& [partition, offset] : offsets) {
            const std::optional<CommittedOffset> stored = committed(group, partition);
            added += offset.metadata.size();
            if (stored) freed += stored->metadata.size();
            if (!stored) added += cluster::kEntryOverheadBytes + group.size();
        }
        return added - std::min(added, freed);
    });
}

// --- changing ---

void LogOffsets::commit(std::string_view group, std::vector<PartitionOffset> offsets,
                        StatusCallback done) {
    if (const Status fits = check_memory(group, offsets); !fits) return done(fits);
    done = core_.read_floors->protect_before(offsets, std::move(done));
    submit(
        group,
        [group = std::string(group), offsets = std::move(offsets)](CoordinatorState& log) {
            commit_offsets(log, group, offsets);
        },
        std::move(done));
}

void LogOffsets::forget_group(std::string_view group, StatusCallback done) {
    submit(
        group, [group = std::string(group)](CoordinatorState& log) { delete_group(log, group); },
        [this, entry = deleting_.emplace(group), done = std::move(done)](const Status& status) {
            deleting_.erase(entry);
            done(status);
        });
}

void LogOffsets::forget_offsets(std::string_view group, std::vector<cluster::TopicId> partitions,
                                StatusCallback done) {
    submit(
        group,
        [group = std::string(group), partitions = std::move(partitions)](CoordinatorState& log) {
            delete_offsets(log, group, partitions);
        },
        std::move(done));
}

void LogOffsets::expire_offsets(std::string_view group,
                                const std::vector<cluster::TopicId>& partitions,
                                std::function<void(const Result<std::size_t>&)> done) {
    std::vector<PartitionOffset> expired;
    for (const cluster::TopicId partition : partitions)
        if (auto offset = committed(group, partition))
            expired.push_back({partition, *std::move(offset)});
    const auto count = std::make_shared<std::size_t>();
    submit(
        group,
        [group = std::string(group), expired = std::move(expired), count](CoordinatorState& log) {
            *count = delete_expired_offsets(log, group, expired);
        },
        [count, done = std::move(done)](const Status& status) {
            status ? done(*count) : done(status.error());
        });
}

void LogOffsets::keep_group(std::string_view group, std::string image, StatusCallback done) {
    if (const Status fits = check_image_size(group, image); !fits) return done(fits);
    const Status fits = check_growth(
        group, [&] { return image.size() - std::min(image.size(), kept_group(group).size()); });
    if (!fits) return done(fits);
    if (image.empty())
        done = [this, entry = losing_image_.emplace(group),
                done = std::move(done)](const Status& status) {
            losing_image_.erase(entry);
            done(status);
        };
    submit(
        group,
        [group = std::string(group), image = std::move(image)](CoordinatorState& log) mutable {
            replace_image(log, group, std::move(image));
        },
        std::move(done));
}

// The caller replaces the image when the appended bytes exceed it, and that checks the memory.
void LogOffsets::append_group(std::string_view group, std::string bytes, StatusCallback done) {
    submit(
        group,
        [group = std::string(group), bytes = std::move(bytes)](CoordinatorState& log) mutable {
            append_to_image(log, group, std::move(bytes));
        },
        std::move(done));
}

std::function<bool()> LogOffsets::begin_join(const std::string& group,
                                             cluster::ProducerId producer) {
    const std::pair key(group, producer);
    return [this, key, number = joins_[key] = ++join_count_] {
        const auto join = joins_.find(key);
        if (join == joins_.end() || join->second != number) return false;
        joins_.erase(join);
        return true;
    };
}

void LogOffsets::add_pending(std::string_view group, const TransactionSerial& transaction,
                             std::vector<PartitionOffset> offsets, StatusCallback done) {
    std::vector<cluster::TopicId> partitions;
    std::uint64_t size_bytes = 0;
    for (const auto& [partition, offset] : offsets) {
        partitions.push_back(partition);
        size_bytes += cluster::kEntryOverheadBytes + group.size() + offset.metadata.size();
    }
    if (const Status fits = check_growth(group, [&] { return size_bytes; }); !fits)
        return done(fits);
    done = [this, entry = adding_.emplace(group, std::move(partitions)),
            done =
                core_.read_floors->protect_before(offsets, std::move(done))](const Status& status) {
        adding_.erase(entry);
        done(status);
    };
    submit(
        group,
        [group = std::string(group), transaction, offsets = std::move(offsets)](
            CoordinatorState& log) { add_pending_offsets(log, group, transaction, offsets); },
        std::move(done));
}

// The floors are lowered again for the sake of the offsets that came from the metadata.
void LogOffsets::end_pending(std::string_view group, const TransactionSerial& transaction,
                             bool commits, StatusCallback done) {
    joins_.erase({std::string(group), transaction.producer});
    core_.group_mover->prefer(group);
    const auto stored = std::make_shared<std::vector<PartitionOffset>>();
    submit(
        group,
        [group = std::string(group), transaction, commits, stored](CoordinatorState& log) {
            *stored = end_pending_offsets(log, group, transaction, commits);
        },
        [this, stored, done = std::move(done)](const Status& status) {
            core_.read_floors->protect_before(*stored, done)(status);
        });
}

// --- reading ---

std::optional<CommittedOffset> LogOffsets::committed(std::string_view group,
                                                     cluster::TopicId partition) const {
    const CoordinatorState* const log = state_of(group);
    if (log == nullptr) return std::nullopt;
    const auto found =
        log->entries().find(partition_key(group_prefix(GroupEntryKind::kOffset, group), partition));
    if (found == log->entries().end()) return std::nullopt;
    return decode_offset(found->second);
}

void LogOffsets::visit_offsets(
    std::string_view group, cluster::TopicId first,
    const std::function<bool(const cluster::Topic&, CommittedOffset)>& visit) const {
    const CoordinatorState* const log = state_of(group);
    if (log == nullptr) return;
    const std::string prefix = group_prefix(GroupEntryKind::kOffset, group);
    for (const auto& [key, value] : log->committed(prefix, partition_key(prefix, first))) {
        const cluster::Topic* const partition = core_.topic(partition_of(key));
        if (partition != nullptr && !visit(*partition, decode_offset(value))) return;
    }
}

std::vector<cluster::TopicId> LogOffsets::pending_partitions(std::string_view group) const {
    std::vector<cluster::TopicId> partitions;
    const CoordinatorState* const log = state_of(group);
    if (log == nullptr) return partitions;
    for (const auto& [key, value] : log->committed(group_prefix(GroupEntryKind::kPending, group)))
        if (!is_obsolete(key)) partitions.push_back(partition_of(key));
    for (const auto& [key, value] :
         log->committed(group_prefix(GroupEntryKind::kTransaction, group)))
        audit_.notice(std::string(group), transaction_of_key(key));
    // The member has passed the group's check, and may have been replaced since.
    const auto [first, end] = adding_.equal_range(group);
    for (auto at = first; at != end; ++at) partitions.append_range(at->second);
    return partitions;
}

// A group that was loaded during its deletion would stay in memory afterwards.
std::string LogOffsets::kept_group(std::string_view group) const {
    if (!coordinates(group) || is_deleting(group) || losing_image_.contains(group)) return {};
    return read_image(*state_of(group), group);
}

std::uint64_t LogOffsets::offset_count() const {
    return std::reduce(offset_counts_.begin(), offset_counts_.end());
}

// --- hooks ---

bool LogOffsets::is_obsolete(std::string_view key) const {
    const auto kind = static_cast<GroupEntryKind>(key.front());
    if (kind == GroupEntryKind::kTransaction)
        audit_.notice(group_of(group_prefix_of(key)), transaction_of_key(key));
    if (kind != GroupEntryKind::kOffset && kind != GroupEntryKind::kPending) return false;
    const cluster::TopicId partition = partition_of(key);
    return partition < core_.state().data().next_topic && core_.state().topic(partition) == nullptr;
}

void LogOffsets::entry_changed(std::uint32_t log, std::string_view key, int growth) {
    if (key == kPendingImportedKey) has_imported_.at(log) = growth >= 0;
    const std::string_view prefix = group_prefix_of(key);
    if (prefix.empty()) return;
    const auto kind = static_cast<GroupEntryKind>(prefix.front());
    if (kind != GroupEntryKind::kOffset && kind != GroupEntryKind::kImage) return;
    const auto change = static_cast<std::uint64_t>(std::int64_t{growth});
    if (kind == GroupEntryKind::kOffset) offset_counts_.at(log) += change;
    if (prefix != last_prefix_) {
        last_prefix_ = prefix;
        last_group_ = groups_.try_emplace(group_of(prefix), KnownGroup{log}).first;
    }
    last_group_->second.changed = ++changes_;
    last_group_->second.entries += change;
    if (last_group_->second.entries > 0) return;
    groups_.erase(last_group_);
    last_prefix_.clear();
}

void LogOffsets::unloaded(std::uint32_t log) {
    std::erase_if(groups_, [log](const auto& each) { return each.second.log == log; });
    last_prefix_.clear();
    std::erase_if(joins_, [log](const auto& each) { return is_in_log(each.first.first, log); });
    offset_counts_.at(log) = 0;
    has_imported_.at(log) = false;
}

}  // namespace walrus::broker
