#include "walrus/cluster/member/disks/replica_placement.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/cluster/store/store.h"

namespace walrus::member {

using cluster::TopicId;

ReplicaPlacement::ReplicaPlacement(const MemberOptions& options, const MemberFile& file,
                                   const OpenedStores& stores)
    : self_(options.id),
      has_several_stores_(stores.places.size() > 1),
      directories_(static_cast<std::uint32_t>(options.extra_directories.size() + 1)),
      stores_(stores.places),
      levels_(stores.places.size()),
      spread_(options.id, directories_) {
    if (!has_several_stores_) return;
    for (StoredPlacement each : file.placement.value_or(std::vector<StoredPlacement>())) {
        std::erase_if(each.former, [&](const auto& old) { return old.first >= stores_.size(); });
        if (each.store < stores_.size()) entries_[each.partition].stored = std::move(each);
    }
    for (std::uint32_t number = 0; number < stores_.size(); ++number) {
        if (!stores_[number].is_online()) continue;
        const std::set<TopicId> found = stores.parts[number]->partitions();
        for (auto& [id, entry] : entries_)
            if (!found.contains(id)) entry.stored.former.erase(number);
        for (const TopicId id : found) add_found(id, number);
    }
    is_recording_ = file.placement.has_value();
}

void ReplicaPlacement::add_found(TopicId id, std::uint32_t store) {
    StoredPlacement& stored = entries_.try_emplace(id, Entry{{id, store}}).first->second.stored;
    if (stored.store == store) return;
    stored.former.try_emplace(store, std::numeric_limits<cluster::SegmentNumber>::max());
    moving_.try_emplace(id);
}

// --- choosing ---

std::optional<std::uint32_t> ReplicaPlacement::store_in(std::uint32_t directory) const {
    for (std::uint32_t number = 0; number < stores_.size(); ++number)
        if (stores_[number].is_online() && stores_[number].directory == directory) return number;
    return std::nullopt;
}

// Such a partition has no leader anyway, and would leave the disk just when that returns.
bool ReplicaPlacement::waits_for_its_disk(const cluster::Topic& partition,
                                          const StoredPlacement& stored) const {
    const cluster::Segment& last = partition.last();
    return stores_[stored.store].state == StorePlace::State::kOffline &&
           partition.config.replication_factor == 1 && last.has_replica(self_) &&
           last.state != cluster::SegmentState::kSealed &&
           std::ranges::none_of(
               stored.former, [this](const auto& each) { return stores_[each.first].is_online(); });
}

// With old metadata, a change of the home would record a last segment that is too low.
std::uint32_t ReplicaPlacement::choose_home(const cluster::ClusterState& state,
                                            const cluster::Topic& partition,
                                            const StoredPlacement* current) {
    if (current != nullptr &&
        (!left_failures_ || !is_recording_ || waits_for_its_disk(partition, *current)))
        return current->store;
    if (partition.is_companion()) {
        const cluster::Topic* const source = cluster::compacted_partition(state, partition);
        const auto found = source == nullptr ? entries_.end() : entries_.find(source->id);
        if (found != entries_.end() && stores_[found->second.stored.store].is_online())
            return found->second.stored.store;
    }
    if (current != nullptr && stores_[current->store].is_online()) return current->store;
    const PartitionSpread::Role role = spread_.role_in(partition);
    replica_store::DiskLevel lowest = levels_.front();
    for (std::uint32_t number = 1; number < stores_.size(); ++number)
        if (stores_[number].is_online()) lowest = std::min(lowest, levels_[number]);
    const auto is_usable = [&](std::uint32_t each) {
        const std::optional<std::uint32_t> store = store_in(each);
        return store && levels_[*store] == lowest;
    };
    return store_in(spread_.least_used(role, role, is_usable)).value_or(0);
}

void ReplicaPlacement::set_home(Entry& entry, const cluster::Topic& partition, std::uint32_t home) {
    StoredPlacement& stored = entry.stored;
    if (stored.store == home) return;
    stored.former[std::exchange(stored.store, home)] = partition.last().number;
    stored.former.erase(home);
    entry.version = ++version_;
    entry.finished_version = 0;
    moving_[partition.id].reset();
}

void ReplicaPlacement::update(const cluster::ClusterState& state, const cluster::Topic& partition) {
    const auto [at, is_new] = entries_.try_emplace(partition.id);
    Entry& entry = at->second;
    if (is_new) {
        entry.stored = {partition.id, choose_home(state, partition, nullptr)};
        if (is_recording_ && entry.stored.store > 0) entry.version = ++version_;
    } else {
        set_home(entry, partition, choose_home(state, partition, &entry.stored));
    }
    const StorePlace& home = stores_[entry.stored.store];
    std::optional<PartitionSpread::Counted> counted;
    if (home.is_online() && !partition.is_companion())
        counted = {home.directory, spread_.role_in(partition)};
    spread_.recount(entry.counted, counted);
}

void ReplicaPlacement::remove(TopicId id) {
    if (auto removed = entries_.extract(id)) spread_.recount(removed.mapped().counted, {});
    moving_.erase(id);
}

void ReplicaPlacement::metadata_changed(const cluster::ClusterState& state,
                                        const cluster::CommandBody& command,
                                        const cluster::CommandResult& result) {
    if (!has_several_stores_) return;
    for (const cluster::PartitionUpdate& each : changed_partitions(state, command, result)) {
        const std::scoped_lock lock(mutex_);
        if (const cluster::Topic* const partition = state.topic(each.id)) update(state, *partition);
        if (state.was_deleted(each.id)) remove(each.id);
    }
}

void ReplicaPlacement::metadata_replaced(const cluster::ClusterState& state) {
    if (!has_several_stores_) return;
    const std::scoped_lock lock(mutex_);
    for (auto at = entries_.begin(); at != entries_.end();) {
        const TopicId id = (at++)->first;
        if (state.was_deleted(id)) remove(id);
    }
    for (const auto& [id, partition] : state.data().topics) update(state, partition);
}

void ReplicaPlacement::leave_offline_stores(const cluster::ClusterState& state) {
    const std::uint32_t failures = failure_count_;
    if (std::exchange(left_failures_, failures) != failures) metadata_replaced(state);
}

Status ReplicaPlacement::move(const cluster::ClusterState& state, const cluster::Topic& partition,
                              std::uint32_t directory) {
    if (!has_several_stores_) return {};
    const std::scoped_lock lock(mutex_);
    Entry& entry = entries_.at(partition.id);
    const StorePlace& current = stores_[entry.stored.store];
    const std::optional<std::uint32_t> target = store_in(directory);
    if (!target || !current.is_online())
        return Error{Errc::kIo,
                     fmt::format("cannot move partition {}: its {} data directory is offline",
                                 partition.name, target ? "current" : "new")};
    if (current.directory == directory) {
        // A new partition in the first store is not recorded yet.  If it has no replica, the next
        // start would choose its home again.
        if (is_recording_ && entry.stored.store == 0) ++version_;
        return {};
    }
    if (!is_recording_)
        return Error{
            Errc::kUnsupported,
            fmt::format("cannot move partition {}: the broker is still starting", partition.name)};
    if (!left_failures_)
        return Error{Errc::kBusy, fmt::format("cannot move partition {}: this broker is starting",
                                              partition.name)};
    set_home(entry, partition, *target);
    update(state, partition);
    if (const cluster::Topic* const output = state.topic(partition.compacted.companion))
        update(state, *output);
    log(LogLevel::kInfo,
        fmt::format("moving partition {} to {}", partition.name, stores_[*target].path));
    return {};
}

// --- reporting ---

ReplicaLocation ReplicaPlacement::locate(TopicId id) const {
    const std::scoped_lock lock(mutex_);
    const auto found = entries_.find(id);
    if (found == entries_.end()) return {};
    const StoredPlacement& stored = found->second.stored;
    const StorePlace& home = stores_[stored.store];
    if (!home.is_online()) return {.directory = std::nullopt};
    const auto moving = moving_.find(id);
    for (const auto& [number, last] : stored.former) {
        const StorePlace& former = stores_[number];
        if (moving != moving_.end() && former.is_online() && former.directory != home.directory)
            return {former.directory, home.directory, moving->second};
    }
    return {home.directory};
}

DirectoryStatus ReplicaPlacement::status() const {
    const std::scoped_lock lock(mutex_);
    DirectoryStatus status{.moving_partitions = moving_.size()};
    for (std::uint32_t directory = 0; directory < directories_; ++directory)
        if (!store_in(directory)) status.offline.push_back(directory);
    return status;
}

void ReplicaPlacement::set_disk_level(std::uint32_t store, replica_store::DiskLevel level) {
    const std::scoped_lock lock(mutex_);
    levels_[store] = level;
}

std::vector<TopicId> ReplicaPlacement::partitions_on_full_disks() const {
    const std::scoped_lock lock(mutex_);
    std::vector<TopicId> found;
    for (const auto& [id, entry] : entries_) {
        const bool is_elsewhere = entry.counted && entry.counted->role != self_ &&
                                  entry.counted->role != PartitionSpread::kFollower;
        if (!is_elsewhere && levels_[entry.stored.store] == replica_store::DiskLevel::kFull)
            found.push_back(id);
    }
    return found;
}

// --- recording ---

void ReplicaPlacement::start_recording() {
    if (has_several_stores_ && !is_recording_ && !is_recording_.exchange(true)) ++version_;
}

std::optional<std::vector<StoredPlacement>> ReplicaPlacement::to_record() const {
    const std::scoped_lock lock(mutex_);
    if (!is_recording_) return std::nullopt;
    std::vector<StoredPlacement> all;
    for (const auto& [id, entry] : entries_) {
        all.push_back(entry.stored);
        if (entry.finished_version != 0) drop_online_stores(all.back());
    }
    return all;
}

// --- for the shards ---

std::optional<std::uint32_t> ReplicaPlacement::store_for_new_replica(TopicId id) const {
    const std::scoped_lock lock(mutex_);
    const auto found = entries_.find(id);
    if (found == entries_.end()) return 0;  // The partition has been deleted.
    const Entry& entry = found->second;
    const std::uint32_t home = entry.stored.store;
    if (!stores_[home].is_online() || (home > 0 && entry.version > recorded_version_))
        return std::nullopt;
    return home;
}

bool ReplicaPlacement::may_have(std::uint32_t store, const cluster::SegmentKey& key) const {
    const std::scoped_lock lock(mutex_);
    const auto found = entries_.find(key.topic);
    if (found == entries_.end()) return false;
    const StoredPlacement& stored = found->second.stored;
    const auto former = stored.former.find(store);
    return stored.store == store ||
           (former != stored.former.end() && key.segment <= former->second);
}

bool ReplicaPlacement::fail(std::uint32_t store, const Error& error) {
    const std::scoped_lock lock(mutex_);
    const StorePlace& place = stores_[store];
    if (place.directory == 0 || !is_recording_) return false;
    if (!place.is_online()) return true;
    // Earlier releases created several stores in one directory.
    for (StorePlace& each : stores_)
        if (each.is_online() && each.directory == place.directory)
            each.state = StorePlace::State::kOffline;
    ++failure_count_;
    log(LogLevel::kError,
        fmt::format(
            "{} is offline, and the broker continues without its replicas: {}; repair or "
            "replace the disk, and restart the broker",
            place.path,
            error.code == Errc::kPoisoned ? "a write to its WAL has failed" : error.message));
    return true;
}

bool ReplicaPlacement::is_online(std::uint32_t store) const {
    const std::scoped_lock lock(mutex_);
    return stores_[store].is_online();
}

TopicId ReplicaPlacement::next_moving(TopicId after) const {
    const std::scoped_lock lock(mutex_);
    const auto next = moving_.upper_bound(after);
    return next == moving_.end() ? 0 : next->first;
}

void ReplicaPlacement::report_backlog(TopicId id, std::uint32_t home, MoveBacklog backlog) {
    const std::scoped_lock lock(mutex_);
    const auto found = moving_.find(id);
    if (found != moving_.end() && entries_.at(id).stored.store == home) found->second = backlog;
}

void ReplicaPlacement::drop_online_stores(StoredPlacement& stored) const {
    std::erase_if(stored.former,
                  [this](const auto& former) { return stores_[former.first].is_online(); });
}

// An operator may remove the former disk as soon as the move has ended.  If the member file still
// named that disk, an open segment without records would count as lost.
void ReplicaPlacement::finish_move(TopicId id, std::uint32_t home) {
    const std::scoped_lock lock(mutex_);
    const auto found = entries_.find(id);
    if (found == entries_.end() || found->second.stored.store != home) return;
    Entry& entry = found->second;
    if (entry.finished_version == 0) entry.finished_version = ++version_;
    if (entry.finished_version > recorded_version_) return;
    entry.finished_version = 0;
    drop_online_stores(entry.stored);
    moving_.erase(id);
}

}  // namespace walrus::member
