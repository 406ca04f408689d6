#include "walrus/cluster/member/shards/storage_status.h"

#include <algorithm>

namespace walrus::member {
namespace {

void add_traffic(cluster::RepairTraffic& sum, const cluster::RepairTraffic& other) {
    sum.bytes += other.bytes;
    sum.running += other.running;
    sum.queued += other.queued;
}

void add_wal_stats(wal::Stats& sum, const wal::Stats& other) {
    using S = wal::Stats;
    for (const auto field :
         {&S::appends, &S::records, &S::payload_bytes, &S::frame_bytes, &S::written_bytes,
          &S::writes, &S::syncs, &S::groups, &S::ring_waits, &S::files_prepared, &S::files_recycled,
          &S::sorted_bytes, &S::sort_waiting_bytes, &S::sort_freed_bytes, &S::recovery_us,
          &S::recovered_bytes, &S::rewrite_delay_us})
        sum.*field += other.*field;
}

}  // namespace

void StorageStatus::add(const StorageStatus& other) {
    if (space) space = other.space;
    if (other.usage.replicas > usage.replicas) usage = other.usage;
    corrupt_replicas += other.corrupt_replicas;
    add_traffic(repair.received, other.repair.received);
    add_traffic(repair.sent, other.repair.sent);
    repair.timeouts += other.repair.timeouts;
    for (const auto& each : other.wals) {
        const auto same = std::ranges::find(wals, each.first, &decltype(wals)::value_type::first);
        if (same == wals.end())
            wals.push_back(each);
        else
            add_wal_stats(same->second, each.second);
    }
    wal_count += other.wal_count;
    cold_reads += other.cold_reads;
}

ShardHealth health_of(const SegmentHost& segments) {
    return {segments.disk_status(), segments.node().replica_rollovers(), segments.slowest_store()};
}

StorageStatus status_of(const SegmentHost& segments) {
    StorageStatus status{.usage = segments.stores().at(0).store().usage(),
                         .corrupt_replicas = segments.node().damaged_copies(),
                         .repair = segments.node().repair_stats(),
                         .cold_reads = segments.cold_reads(),
                         .health = health_of(segments)};
    for (const StoreHost* const host : segments.stores().online())
        status.add({.space = host->store().space(), .usage = host->store().usage()});
    // The counters of a failed store are still included, so that the sums never fall.
    for (const StoreHost* const host : segments.stores().opened()) {
        if (!host->store().is_first_part()) continue;
        const auto wals = host->store().log_stats();
        status.add({.wals = wals, .wal_count = wals.size()});
    }
    using enum cluster::Durability;
    for (const cluster::Durability each : {kProcess, kOsInterval, kDisk})
        status.capacity.at(static_cast<std::size_t>(each)) = segments.check_capacity(each);
    return status;
}

}  // namespace walrus::member
