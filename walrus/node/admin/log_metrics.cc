#include "walrus/node/admin/log_metrics.h"

#include <string_view>

#include "walrus/node/admin/exposition.h"

namespace walrus::node {

void add_logs(const std::vector<broker::LogStats>& logs, Exposition& out) {
    const auto each = [&](std::string_view name, std::string_view type, std::string_view help,
                          auto member) {
        out.family(name, type, help);
        for (const broker::LogStats& log : logs) out.sample({{"log", log.name}}, log.stats.*member);
    };
    using S = wal::Stats;
    each("walrus_log_written_bytes_total", kCounter,
         "Bytes written to write-ahead log (WAL) files.", &S::written_bytes);
    each("walrus_log_writes_total", kCounter, "Number of write operations on WAL files.",
         &S::writes);
    each("walrus_fsyncs_total", kCounter, "Number of durable writes and fsync calls on WAL files.",
         &S::syncs);
    each("walrus_ring_waits_total", kCounter,
         "Number of appends that waited for space in the WAL write buffer (ring_size_bytes).",
         &S::ring_waits);
    each("walrus_wal_rewrite_written_bytes_total", kCounter,
         "Bytes of live records that were rewritten from old WAL files.", &S::sorted_bytes);
    out.alias("walrus_sorted_bytes_total");
    each("walrus_wal_rewrite_pending_bytes", kGauge,
         "Live bytes in old WAL files that are waiting to be rewritten.", &S::sort_waiting_bytes);
    out.alias("walrus_sort_waiting_bytes");
    each("walrus_wal_rewrite_freed_bytes_total", kCounter,
         "Bytes of disk space reclaimed by rewriting old WAL files.", &S::sort_freed_bytes);
    out.alias("walrus_sort_freed_bytes_total");
    out.family("walrus_wal_rewrite_delay_seconds_total", kCounter,
               "Time for which appends waited because the WAL rewrite had fallen behind.");
    for (const broker::LogStats& log : logs)
        out.sample({{"log", log.name}}, static_cast<double>(log.stats.rewrite_delay_us) / 1e6);
    out.family("walrus_group_commit_batch_records", "summary",
               "Number of WAL records that one group commit writes together. Unrelated to consumer "
               "groups.");
    for (const broker::LogStats& log : logs) {
        out.sample({{"log", log.name}}, log.stats.records, "_sum");
        out.sample({{"log", log.name}}, log.stats.groups, "_count");
    }
}

}  // namespace walrus::node
