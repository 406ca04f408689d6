#include "walrus/node/config/object_store_settings.h"

#include "walrus/broker/remote/bucket.h"
#include "walrus/node/config/setting_kinds.h"

namespace walrus::node {
namespace {

using objectstore::Addressing;

std::string_view addressing_name(Addressing addressing) {
    if (addressing == Addressing::kAuto) return "auto";
    return addressing == Addressing::kPath ? "path" : "virtual";
}

Result<Addressing> parse_addressing(std::string_view word) {
    for (const Addressing each : {Addressing::kAuto, Addressing::kPath, Addressing::kVirtual})
        if (word == addressing_name(each)) return each;
    return setting_kinds::expected("auto, path or virtual", word);
}

std::vector<Setting> bucket_settings() {
    using setting_kinds::text;
    return {
        text<&Config::object_store>(
            "object_store", "URL",
            "Where the cluster stores its history and its checkpoints: s3://BUCKET/PREFIX, or "
            "file:///DIRECTORY on a file system that all brokers share. All brokers need the same "
            "value, and no other cluster may use it. Credentials come from the usual AWS sources."),
        text<&Config::object_store_endpoint>(
            "object_store_endpoint", "URL",
            "Address of an S3-compatible server, such as https://minio.example:9000. Without it, "
            "AWS_ENDPOINT_URL, the AWS profile's endpoint_url or else Amazon S3 is used."),
        text<&Config::object_store_region>(
            "object_store_region", "REGION",
            "Region for which requests are signed. Without it, AWS_REGION, the AWS profile or the "
            "server's response decides."),
        setting_kinds::choice<&Config::object_store_addressing, parse_addressing, addressing_name>(
            "object_store_addressing", "auto|path|virtual",
            "Whether the bucket's name is a part of the path or of the host name. auto uses the "
            "host name only for Amazon S3."),
        text<&Config::object_store_ca>(
            "object_store_ca", "FILE",
            "PEM file with the certificate authorities of the object store's server. Without it, "
            "AWS_CA_BUNDLE or else the system's authorities are used."),
        text<&Config::object_store_kms_key_id>(
            "object_store_kms_key_id", "KEY",
            "KMS key with which the server encrypts new objects (SSE-KMS). Without it, the "
            "bucket's default encryption applies.")};
}

}  // namespace

std::vector<Setting> object_store_settings() {
    using setting_kinds::number;
    using setting_kinds::on_off;
    constexpr std::uint64_t kYearMs = 31'536'000'000;
    std::vector<Setting> all = bucket_settings();
    all.insert(
        all.end(),
        {number<&Config::object_store_checkpoint_interval_ms, 0, 7 * 86'400'000>(
             "object_store_checkpoint_interval_ms",
             "Time between two checkpoints, in milliseconds. A checkpoint uploads the new records "
             "of all topics, and a restore returns to one. 0 turns checkpoints off, and deletes "
             "the existing ones. The controller's value applies."),
         number<&Config::object_store_checkpoints_kept, 1, 10'000>(
             "object_store_checkpoints_kept",
             "Number of checkpoints that are kept, together with their records. The controller's "
             "value applies."),
         number<&Config::object_store_hourly_checkpoints_kept, 0, 1'000>(
             "object_store_hourly_checkpoints_kept",
             "Also keep the first checkpoint of the current hour and of this many earlier hours. 0 "
             "keeps none. The controller's value applies."),
         number<&Config::object_store_daily_checkpoints_kept, 0, 4'000>(
             "object_store_daily_checkpoints_kept",
             "Also keep the first checkpoint of the current day (UTC) and of this many earlier "
             "days. 0 keeps none. The controller's value applies."),
         number<&Config::object_store_erasure_deadline_ms, 0, kYearMs>(
             "object_store_erasure_deadline_ms",
             "Time within which objects are rewritten without their deleted, expired and compacted "
             "records, in milliseconds. The records leave the bucket with the last checkpoint from "
             "before the rewrite. 0 means no deadline. The controller's value applies."),
         number<&Config::object_store_scrub_bytes_per_second, 0, std::uint64_t{1} << 40>(
             "object_store_scrub_bytes_per_second",
             "Rate at which the controller downloads and verifies the records in the object store, "
             "in bytes per second. 0 turns these scans off."),
         number<&Config::object_store_scrub_interval_ms, 1'000, kYearMs>(
             "object_store_scrub_interval_ms",
             "Pause between two scans of the records in the object store, in milliseconds. The "
             "controller's value applies."),
         on_off<&Config::object_store_read_only>(
             "object_store_read_only",
             "Never write to the object store. With restore_from_object_store, this is a drill "
             "that leaves the original cluster undisturbed, and the new cluster stays read-only."),
         on_off<&Config::restore_from_object_store>(
             "restore_from_object_store",
             "With an empty data directory, create the cluster from a checkpoint in the object "
             "store, and stop the original cluster from changing the bucket. Pass it to one "
             "broker, and let the others join."),
         on_off<&Config::restore_over_running_cluster>(
             "restore_over_running_cluster",
             "Let restore_from_object_store take the bucket from a running cluster. Without it, a "
             "restore waits 5 s for that cluster, and fails if it responds."),
         on_off<&Config::restore_with_missing_objects>(
             "restore_with_missing_objects",
             "Let restore_checkpoint name an older checkpoint even if some of its objects are "
             "missing. Consumers get an error for the records of those objects."),
         setting_kinds::text<&Config::restore_checkpoint>(
             "restore_checkpoint", "NAME",
             "Checkpoint that restore_from_object_store uses, such as 00001-000000000004711. "
             "Without it, the newest one is used.")});
    return all;
}

void check_object_store_settings(const Config& config, std::vector<std::string>& problems) {
    const auto enables_tiering = [](const broker::ConfigEntry& entry) {
        return entry.name == cluster::kRemoteStorageConfig &&
               setting_kinds::lower_case(entry.value) == "true";
    };
    if (config.object_store.empty()) {
        if (!config.object_store_endpoint.empty() || config.restore_from_object_store ||
            std::ranges::any_of(config.topic_defaults, enables_tiering))
            problems.emplace_back(
                "object_store: must be set for object_store_endpoint, restore_from_object_store, "
                "and remote.storage.enable in topic_defaults");
    } else if (const auto location = objectstore::parse_location(config.object_store); !location) {
        problems.push_back("object_store: " + location.error().message);
    } else if (location->bucket.empty() && !config.object_store_endpoint.empty()) {
        problems.emplace_back("object_store_endpoint: requires an object_store with s3://");
    }
    if (config.restore_from_object_store && (!config.join.empty() || config.hold_cluster_version))
        problems.emplace_back(
            "restore_from_object_store: cannot be combined with join or hold_cluster_version; "
            "restore on one broker, and let the others join it");
    if (!config.restore_checkpoint.empty() &&
        (!config.restore_from_object_store ||
         !broker::parse_remote_name(config.restore_checkpoint)))
        problems.emplace_back(
            "restore_checkpoint: requires restore_from_object_store, and a name such as "
            "00001-000000000004711");
}

objectstore::Environment aws_environment(std::span<const std::string> variables) {
    objectstore::Environment found;
    for (const std::string& line : variables)
        if (line.starts_with("AWS_") || line.starts_with("HOME=") ||
            line.starts_with("SSL_CERT_FILE="))
            found[line.substr(0, line.find('='))] = line.substr(line.find('=') + 1);
    return found;
}

}  // namespace walrus::node
