#include "walrus/node/config/maintenance_settings.h"

#include "walrus/node/config/setting_kinds.h"

namespace walrus::node {

std::vector<Setting> maintenance_settings() {
    using setting_kinds::number;
    using setting_kinds::on_off;
    constexpr std::uint64_t kOneDayMs = 86'400'000;
    constexpr std::uint64_t kOneTebibyte = std::uint64_t{1} << 40;
    return {
        number<&Config::monitor_check_ms, 10, kOneDayMs>(
            "monitor_check_ms",
            "Interval at which the cluster checks for segments to roll, replicas to repair and "
            "segments past their retention, in milliseconds."),
        number<&Config::repair_rate_bytes, 0, kOneTebibyte>(
            "repair_rate_bytes",
            "Maximum bytes per second that this broker sends, and that it receives, to recreate or "
            "move replicas of sealed segments. 0 means no limit. Kafka's replication throttles "
            "replace this rate for the replicas that they name."),
        number<&Config::repair_concurrency, 1, 256>(
            "repair_concurrency",
            "Number of segments that each shard copies from other brokers at a time. Segments "
            "smaller than 256 KiB count in proportion to their size."),
        number<&Config::scrub_interval_ms, 0, 365 * kOneDayMs>(
            "scrub_interval_ms",
            "Time between the starts of two scrub passes, in milliseconds. A pass reads all of "
            "this broker's replicas from the disk and repairs corrupt ones. 0 disables background "
            "passes."),
        number<&Config::scrub_rate_bytes, 0, kOneTebibyte>(
            "scrub_rate_bytes",
            "Maximum bytes per second that the scrubber reads from all of this broker's disks. A "
            "read counts as at least 32 KiB. 0 means no limit."),
        number<&Config::disk_reserve_bytes, 0, kOneTebibyte>(
            "disk_reserve_bytes",
            "Reject producers when less than this many bytes are available on a disk. The reserve "
            "keeps deletions, failovers, offset commits and restarts working. 0 means two WAL "
            "files, one file of the metadata log, and 1% of the space that the broker can use. "
            "That last part is at least two WAL files and at most 16 GiB."),
        on_off<&Config::balance_replicas>(
            "balance_replicas",
            "Move replicas in the background, so that they are spread "
            "over the racks and all brokers store about the same amount. "
            "The controller's value applies. Turn it off on all brokers "
            "if their disks differ much in size."),
        on_off<&Config::balance_load>(
            "balance_load",
            "Move the leaders and followers of busy and large partitions, so that all brokers "
            "receive, send and store about the same number of bytes. The controller's value "
            "applies. If it is off, `walrus-cli cluster balance --plan` still shows the load."),
        on_off<&Config::hold_cluster_version>(
            "hold_cluster_version",
            "Keep the cluster at its current cluster version while this broker runs, so that "
            "brokers can be rolled back to the previous release. A new cluster still starts at the "
            "newest version."),
    };
}

}  // namespace walrus::node
