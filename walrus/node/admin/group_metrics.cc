#include "walrus/node/admin/group_metrics.h"

#include <string>

namespace walrus::node {

void add_group_coordinator(const broker::GroupStats& stats, Exposition& out) {
    out.one("walrus_active_groups", kGauge,
            "Number of consumer groups with members that this broker coordinates.",
            stats.active_groups);
    out.one("walrus_active_groups_limit", kGauge,
            "Maximum number of consumer groups with members on one broker (max_active_groups).",
            stats.max_active_groups);
    out.one("walrus_committed_offsets", kGauge,
            "Number of committed offsets of the consumer groups that this broker coordinates.",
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

void add_share_groups(const broker::ShareGroups& groups, Exposition& out) {
    const broker::ShareCounters& counters = groups.counters();
    out.one("walrus_share_deliveries_total", kCounter,
            "Number of records that members of share groups have acquired from this broker.",
            counters.deliveries);
    out.one("walrus_share_redeliveries_total", kCounter,
            "Number of records that members of share groups have acquired with a delivery count "
            "above 1.",
            counters.redeliveries);
    out.one("walrus_share_expired_locks_total", kCounter,
            "Number of records that a member of a share group did not acknowledge in time.",
            counters.expired_locks);
    out.one("walrus_share_dead_letters_total", kCounter,
            "Number of records that this broker has written to dead-letter queues.",
            counters.dead_letters);
    out.one("walrus_share_dead_letter_failures_total", kCounter,
            "Number of failed attempts to write to a dead-letter queue.",
            counters.dead_letter_failures);
    out.family("walrus_share_state_writes_total", kCounter,
               "Number of times that this broker has stored the state of a share group in a "
               "partition, by the log that received it.");
    out.sample({{"log", "coordinator"}}, counters.log_writes);
    out.sample({{"log", "metadata"}}, counters.metadata_writes);
    out.one("walrus_coordinator_logs_led", kGauge,
            "Number of coordinator logs that this broker leads.", groups.led_coordinator_logs());
    out.one("walrus_coordinator_operations_total", kCounter,
            "Number of operations on groups, transactions and share state that this broker has "
            "run as the leader of coordinator logs.",
            groups.coordinator_operations());
    out.one("walrus_coordinator_state_bytes", kGauge,
            "Estimated memory of the state of the coordinator logs that this broker leads.",
            groups.coordinator_state_bytes());
    const auto by_topic = [&](std::string_view name, std::uint64_t broker::ShareProgress::*value,
                              std::string_view help) {
        out.family(name, kGauge, help);
        for (const auto& [key, progress] : groups.progress())
            out.sample({{"group", key.first}, {"topic", key.second}}, progress.*value);
    };
    by_topic("walrus_share_group_lag", &broker::ShareProgress::lag,
             "Number of records that a share group has not finished, in the topic's partitions "
             "that this broker leads.");
    by_topic("walrus_share_group_locked_records", &broker::ShareProgress::locked_records,
             "Number of records that members of a share group are working on, in the topic's "
             "partitions that this broker leads.");
    by_topic("walrus_share_group_pending_dead_letters",
             &broker::ShareProgress::pending_dead_letters,
             "Number of records that wait for a share group's dead-letter queue, in the topic's "
             "partitions that this broker leads.");
}

}  // namespace walrus::node
