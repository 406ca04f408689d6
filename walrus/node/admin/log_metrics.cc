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
    each("walrus_log_written_bytes_total", kCounter, "Bytes handed to log files.",
         &S::written_bytes);
    each("walrus_log_writes_total", kCounter, "Transfers to log files.", &S::writes);
    each("walrus_fsyncs_total", kCounter, "Durable transfers and syncs of log files.", &S::syncs);
    each("walrus_ring_waits_total", kCounter, "Appends that waited for ring space.",
         &S::ring_waits);
    each("walrus_sorted_bytes_total", kCounter, "Of old log files, written once more by topic.",
         &S::sorted_bytes);
    each("walrus_sort_waiting_bytes", kGauge, "Of old log files, what is still to be sorted.",
         &S::sort_waiting_bytes);
    each("walrus_sort_freed_bytes_total", kCounter, "Given back to the disk by sorting.",
         &S::sort_freed_bytes);
    out.family("walrus_group_commit_batch_records", "summary", "Records of one commit group.");
    for (const broker::LogStats& log : logs) {
        out.sample({{"log", log.name}}, log.stats.records, "_sum");
        out.sample({{"log", log.name}}, log.stats.groups, "_count");
    }
}

}  // namespace walrus::node
