#include "walrus/cluster/store/store_wals.h"

#include <algorithm>
#include <utility>

#include "walrus/cluster/store/reserve_shares.h"
#include "walrus/wal/many_topics.h"

namespace walrus::replica_store {
namespace {

using cluster::Durability;

wal::DurabilityClass class_of(Durability durability) {
    switch (durability) {
        case Durability::kProcess: return wal::DurabilityClass::kProcess;
        case Durability::kOsInterval: return wal::DurabilityClass::kOsInterval;
        case Durability::kDisk: break;
    }
    return wal::DurabilityClass::kDisk;
}

bool has_no_wal_file(env::Env& env, const std::string& directory) {
    const auto names = env.list(env::join_path(directory, "shard-000"));
    if (!names) return names.error().code == Errc::kNotFound;
    return std::ranges::none_of(*names,
                                [](const std::string& name) { return name.ends_with(".log"); });
}

}  // namespace

std::string StoreWals::directory_of(Durability durability) const {
    if (durability == Durability::kDisk) return of_disk_.data_dir;
    return env::join_path(store_, std::string(wal::durability_class_name(class_of(durability))));
}

Status StoreWals::add(Durability durability) {
    wal::Options options = of_disk_;
    options.durability = class_of(durability);
    options.data_dir = directory_of(durability);
    options.space_pressure = &budget_.pressure();
    auto wal = wal::Wal::open(options);
    if (!wal) return std::move(wal).error();
    wals_.push_back(*std::move(wal));
    published_.at(static_cast<std::size_t>(durability))
        .store(wals_.back().get(), std::memory_order_release);
    return {};
}

Status StoreWals::open() {
    WALRUS_RETURN_IF_ERROR(add(Durability::kDisk));
    Result<RunNote> note = read_run_note(*of_disk_.env, store_);
    if (!note) return std::move(note).error();
    note_ = *std::move(note);
    const std::string now = of_disk_.env->machine_run();
    went_down_ = !note_.run.empty() && (now.empty() || now != note_.run);
    lost_power_ = went_down_;
    for (const Durability each : {Durability::kProcess, Durability::kOsInterval}) {
        const auto names = of_disk_.env->list(directory_of(each));
        if (!names && names.error().code == Errc::kNotFound) continue;
        if (!names) return names.error();
        Status added = add(each);
        if (added) continue;
        // The disk was already too full for the first file of this WAL, so it has no replicas.
        if (added.error().code != Errc::kNoSpace ||
            !has_no_wal_file(*of_disk_.env, directory_of(each)))
            return added;
    }
    return {};
}

bool StoreWals::may_lack_end(const CopyLog& log, const StreamName& stream) const {
    return !log.is_disk() && (went_down_ || std::ranges::binary_search(note_.lacking, stream));
}

Status StoreWals::begin(std::vector<StreamName> lacking) {
    std::ranges::sort(lacking);
    note_.lacking = std::move(lacking);
    return wals_.size() > 1 ? note_run() : Status();
}

Status StoreWals::record_vanished(const std::vector<StreamName>& streams, std::uint32_t parts) {
    const std::lock_guard lock(mutex_);
    vanished_.insert(vanished_.end(), streams.begin(), streams.end());
    if (++recorded_parts_ < parts) return {};
    note_.lacking.insert(note_.lacking.end(), vanished_.begin(), vanished_.end());
    std::ranges::sort(note_.lacking);
    vanished_ = {};
    lost_power_ = false;
    if (wals_.size() > 1) return note_run();
    return went_down_ ? write_run_note(*of_disk_.env, store_, {}) : Status();
}

Result<CopyLog*> StoreWals::add_writer(Durability durability, std::function<void()> on_progress) {
    const std::lock_guard lock(mutex_);
    if (find(durability) == nullptr) {
        WALRUS_RETURN_IF_ERROR(note_run());
        WALRUS_RETURN_IF_ERROR(add(durability));
    }
    writers_.push_back(
        std::make_unique<CopyLog>(*find(durability), durability, std::move(on_progress)));
    return writers_.back().get();
}

std::vector<std::pair<std::string, wal::Stats>> StoreWals::stats() const {
    std::vector<std::pair<std::string, wal::Stats>> all;
    for (const Durability each : kDurabilityClasses)
        if (const wal::Wal* const found = find(each))
            all.emplace_back(wal::durability_class_name(class_of(each)), found->stats());
    return all;
}

void StoreWals::request_catalogs() const {
    for (const Durability each : kDurabilityClasses)
        if (wal::Wal* const found = find(each)) wal::request_topic_catalog(*found);
}

wal::SpaceUsage StoreWals::space_usage() const {
    wal::SpaceUsage sum;
    for (const Durability each : kDurabilityClasses) {
        const wal::Wal* const found = find(each);
        if (found == nullptr) continue;
        const wal::SpaceUsage usage = wal::space_usage(*found);
        sum.last_file_lsn += usage.last_file_lsn;
        sum.live_bytes += usage.live_bytes;
        sum.changes_started += usage.changes_started;
        sum.changes_finished += usage.changes_finished;
    }
    return sum;
}

wal::WritePosition StoreWals::position() const {
    wal::WritePosition sum;
    for (const Durability each : kDurabilityClasses) {
        const wal::Wal* const found = find(each);
        if (found == nullptr) continue;
        const wal::WritePosition at = wal::write_position(*found);
        sum.end_lsn += at.end_lsn;
        sum.file_lsn += at.file_lsn;
    }
    return sum;
}

bool StoreWals::measure(const std::function<env::DiskSpace()>& disk_space, bool is_forced) {
    const std::uint64_t finished_before = space_usage().changes_finished;
    const DiskMeasurement measurement{disk_space(), space_usage(), position()};
    if (measurement.usage.changes_started != finished_before && !is_forced) return false;
    budget_.update(measurement);
    if (!budget_.is_full()) lasting_bytes_ = 0;
    return true;
}

DiskBalance StoreWals::balance() const {
    DiskBalance balance = budget_.balance();
    const std::uint64_t available = balance.available_bytes;
    const std::uint64_t file_bytes = of_disk_.file_size;
    if (available < reserve_floor_bytes(file_bytes)) return balance;
    const std::uint64_t lasting = lasting_bytes_;
    if (lasting < failover_share_bytes(available, file_bytes))
        balance.accepts_failover_copies = true;
    if (lasting < compaction_share_bytes(available, file_bytes)) balance.accepts_compaction = true;
    return balance;
}

bool StoreWals::accepts_coordinator_batches(bool is_failover_copy) {
    if (!budget_.is_full()) return true;
    // Padding moves a WAL on much faster than the small batches suggest.
    budget_.advance(position());
    if (budget_.balance().available_bytes >= coordinator_floor_bytes(of_disk_.file_size))
        return true;
    // The end of the file is kept for fences, removals and transaction markers.
    const wal::WritePosition at = wal::write_position(*find(Durability::kDisk));
    return at.end_lsn < at.file_lsn + of_disk_.file_size / 8 * (is_failover_copy ? 7 : 6);
}

Status StoreWals::note_run() {
    const std::string now = of_disk_.env->machine_run();
    note_.run = now.empty() || lost_power_ ? "unknown" : now;
    return write_run_note(*of_disk_.env, store_, note_);
}

Status StoreWals::close() {
    const std::lock_guard lock(mutex_);
    Status status;
    for (const auto& each : wals_) {
        const Status closed = each->close();
        if (status) status = closed;
    }
    if (!status || wals_.size() == 1 || lost_power_) return status;
    note_.run = {};
    return write_run_note(*of_disk_.env, store_, note_);
}

}  // namespace walrus::replica_store
