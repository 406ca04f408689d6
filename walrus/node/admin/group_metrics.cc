#include "walrus/node/admin/group_metrics.h"

#include <string>

namespace walrus::node {

void add_group_coordinator(const broker::GroupStats& stats, Exposition& out) {
    out.one("walrus_active_groups", kGauge,
            "Number of consumer groups with members. Brokers other than the controller report 0.",
            stats.active_groups);
    out.one("walrus_active_groups_limit", kGauge,
            "Maximum number of consumer groups with members (max_active_groups).",
            stats.max_active_groups);
    out.one("walrus_committed_offsets", kGauge,
            "Number of committed offsets in the cluster, over all consumer groups and partitions.",
            stats.offsets);
    out.one("walrus_offsets_retention_seconds", kGauge,
            "Time after which unused committed offsets expire, in seconds. 0 if they never expire.",
            stats.offsets_retention_ms.value_or(0) / 1000);
    out.one("walrus_offset_expirations_total", kCounter,
            "Number of committed offsets that this broker deleted because they had expired.",
            stats.expired_offsets);
    out.one("walrus_group_expirations_total", kCounter,
            "Number of consumer groups that this broker deleted because they had neither members "
            "nor committed offsets.",
            stats.expired_groups);
    out.family("walrus_group_rejections_total", kCounter,
               "Number of requests of consumer groups that exceeded a limit, by the name of the "
               "limit.");
    for (std::size_t i = 0; i < stats.rejections.size(); ++i) {
        const std::string limit(broker::group_limit_name(static_cast<broker::GroupLimit>(i)));
        out.sample({{"limit", limit}}, stats.rejections[i]);
    }
}

}  // namespace walrus::node
