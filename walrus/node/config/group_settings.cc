#include "walrus/node/config/group_settings.h"

#include "walrus/node/config/setting_kinds.h"

namespace walrus::node {

std::vector<Setting> group_settings() {
    using setting_kinds::number;
    constexpr std::uint64_t kOneDayMs = 86'400'000;
    return {
        number<&Config::group_min_session_timeout_ms, 1, kOneDayMs>(
            "group_min_session_timeout_ms",
            "Minimum session.timeout.ms that a consumer may request, in milliseconds (Kafka: "
            "group.min.session.timeout.ms)."),
        number<&Config::group_max_session_timeout_ms, 1, kOneDayMs>(
            "group_max_session_timeout_ms",
            "Maximum session.timeout.ms that a consumer may request, in milliseconds (Kafka: "
            "group.max.session.timeout.ms)."),
        number<&Config::group_initial_rebalance_delay_ms, 0, kOneDayMs>(
            "group_initial_rebalance_delay_ms",
            "Time that an empty classic consumer group waits for more members before its first "
            "rebalance, in milliseconds (Kafka: group.initial.rebalance.delay.ms)."),
        number<&Config::group_max_size, 1, INT32_MAX>(
            "group_max_size",
            "Maximum number of members of a classic consumer group (Kafka: group.max.size)."),
        number<&Config::group_consumer_max_size, 1, INT32_MAX>(
            "group_consumer_max_size",
            "Maximum number of members of a group with group.protocol=consumer (Kafka: "
            "group.consumer.max.size)."),
        number<&Config::group_max_member_bytes, 1'024, (16 << 20)>(
            "group_max_member_bytes",
            "Maximum size of the subscription or the assignment of one member of a consumer group, "
            "in bytes."),
        number<&Config::max_active_groups, 1, INT32_MAX>(
            "max_active_groups",
            "Maximum number of consumer groups with members that one broker coordinates. Groups "
            "that only have committed offsets do not count."),
        number<&Config::offset_metadata_max_bytes, 0, INT16_MAX>(
            "offset_metadata_max_bytes",
            "Maximum size of the metadata of one committed offset, in bytes (Kafka: "
            "offset.metadata.max.bytes)."),
        number<&Config::offsets_retention_minutes, 0, INT32_MAX>(
            "offsets_retention_minutes",
            "Delete a consumer group's committed offsets when they have been unused for this many "
            "minutes (Kafka: offsets.retention.minutes). 0 means 10080 minutes (7 days), except "
            "that offsets never expire in a cluster that was created by a release without this "
            "setting."),
        number<&Config::offsets_retention_check_interval_ms, 0, INT32_MAX>(
            "offsets_retention_check_interval_ms",
            "Interval between checks for expired committed offsets, in milliseconds (Kafka: "
            "offsets.retention.check.interval.ms). 0 means retention_check_interval_ms if that "
            "differs from its default, and otherwise 600000."),
    };
}

std::uint64_t offsets_check_interval_ms(const Config& config) {
    constexpr std::uint64_t kKafkaDefaultMs = 600'000;
    if (config.offsets_retention_check_interval_ms != 0)
        return config.offsets_retention_check_interval_ms;
    const bool is_default =
        config.retention_check_interval_ms == Config().retention_check_interval_ms;
    return is_default ? kKafkaDefaultMs : config.retention_check_interval_ms;
}

}  // namespace walrus::node
