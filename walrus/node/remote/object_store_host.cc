#include "walrus/node/remote/object_store_host.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/broker/remote/restore.h"
#include "walrus/cluster/member/joining/first_member.h"
#include "walrus/cluster/member/member_file.h"
#include "walrus/node/storage.h"

namespace walrus::node {
namespace {

constexpr std::uint32_t kDownloadThreads = 16;
// A checkpoint, the cleanup and a rewrite can run beside the uploads.
constexpr std::uint32_t kFurtherUploadThreads = 3;

// Returns a function that delays the start by a number of milliseconds.
std::function<void(std::uint64_t)> pause_start(Platform& platform) {
    return [&platform](std::uint64_t duration_ms) {
        const std::unique_ptr<StartupLoop> startup = platform.make_startup_loop();
        startup->loop().after_ms(duration_ms, [&] { startup->stop(); });
        startup->run();
    };
}

std::string endpoint_suffix(const Config& config) {
    std::string endpoint = config.object_store_endpoint;
    for (const char* const name : {"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"})
        if (endpoint.empty() && config.aws_environment.contains(name))
            endpoint = config.aws_environment.at(name);
    return endpoint.empty() || config.object_store.starts_with("file:") ? "" : " at " + endpoint;
}

broker::RestoreRequest restore_request(const Config& config, Platform& platform,
                                       std::uint64_t owner) {
    broker::RestoreRequest request{.owner = owner, .wall_ms = platform.clock().wall_ms()};
    if (const auto name = broker::parse_remote_name(config.restore_checkpoint))
        request.checkpoint = name->id;
    if (!config.restore_over_running_cluster) request.pause = pause_start(platform);
    request.accepts_missing_objects = config.restore_with_missing_objects;
    return request;
}

std::string partial_warning(const broker::RestoredCluster& restored) {
    return fmt::format(
        "checkpoint {} is partial: {}; --restore-checkpoint selects an earlier one, and "
        "`walrus-cli checkpoints list` on the restored cluster shows which are complete",
        broker::remote_name(restored.checkpoint),
        broker::describe_incomplete(restored.incomplete_count, restored.incomplete));
}

}  // namespace

Result<std::unique_ptr<ObjectStoreHost>> ObjectStoreHost::open(const Config& config,
                                                               Platform& platform,
                                                               const ObjectStoreMemory& memory) {
    auto store = platform.open_object_store(config);
    if (!store) return store.error();
    return std::make_unique<ObjectStoreHost>(config, platform, memory, *std::move(store));
}

ObjectStoreHost::ObjectStoreHost(const Config& config, Platform& platform,
                                 const ObjectStoreMemory& memory,
                                 std::shared_ptr<objectstore::ObjectStore> store)
    : platform_(platform),
      store_(std::move(store)),
      downloads_(platform.start_workers(WorkerKind::kDownload, kDownloadThreads)),
      uploads_(platform.start_workers(WorkerKind::kUpload,
                                      memory.parallel_uploads + kFurtherUploadThreads)) {
    broker::RemoteOptions options;
    options.run_download = [this](std::function<void()> job) { downloads_->run(std::move(job)); };
    options.run_upload = [this](std::function<void()> job) { uploads_->run(std::move(job)); };
    options.object_bytes = memory.object_bytes;
    options.parallel_uploads = memory.parallel_uploads;
    options.check_interval_ms =
        std::min(options.check_interval_ms, config.retention_check_interval_ms);
    options.checkpoint_interval_ms = config.object_store_checkpoint_interval_ms;
    options.checkpoints_kept = config.object_store_checkpoints_kept;
    options.cleanup_interval_ms =
        std::min(config.retention_check_interval_ms,
                 options.checkpoint_interval_ms == 0 ? UINT64_MAX : options.checkpoint_interval_ms);
    options.hourly_checkpoints_kept = config.object_store_hourly_checkpoints_kept;
    options.daily_checkpoints_kept = config.object_store_daily_checkpoints_kept;
    options.erasure_deadline_ms = config.object_store_erasure_deadline_ms;
    options.scrub_bytes_per_second = config.object_store_scrub_bytes_per_second;
    options.scrub_interval_ms = config.object_store_scrub_interval_ms;
    options.return_bytes_per_second = config.repair_rate_bytes;
    options.is_read_only = config.object_store_read_only;
    options.location_suffix = endpoint_suffix(config);
    options.directory_birth_ns = [&platform, path = config.data_dir] {
        return platform.birth_time_ns(path);
    };
    platform.tuning().remote(options);
    context_ = std::make_shared<broker::RemoteContext>(*store_, std::move(options));
}

Status ObjectStoreHost::restore(const Config& config, const member::MemberOptions& options) {
    log(LogLevel::kInfo, fmt::format("restoring the cluster from {}", store_->url()));
    const auto make = [&](cluster::ReplicaId) -> Result<member::FirstContent> {
        const auto file = member::read_member_file(*options.env, options.directory);
        if (!file) return file.error();
        const std::uint64_t owner = config.object_store_read_only ? 0 : (*file)->cluster;
        auto restored = broker::restore_cluster(*store_, restore_request(config, platform_, owner));
        if (!restored)
            // The advice for corruption is about WALs, whereas the remedy here is a setting.
            return Error{restored.error().code == Errc::kCorruption ? Errc::kInvalidArgument
                                                                    : restored.error().code,
                         "cannot restore the cluster: " + restored.error().message};
        const std::uint64_t now_ms = std::max(platform_.clock().wall_ms(), restored->checkpoint_ms);
        log(LogLevel::kInfo,
            fmt::format("restored {} partitions from checkpoint {}, which is {} s old; {}",
                        restored->metadata.topics.size(), broker::remote_name(restored->checkpoint),
                        (now_ms - restored->checkpoint_ms) / 1000,
                        owner == 0 ? "this cluster never writes to the object store"
                                   : "the original cluster can no longer change the object store"));
        if (restored->incomplete_count > 0) log(LogLevel::kWarn, partial_warning(*restored));
        return member::FirstContent{.metadata = std::move(restored->metadata)};
    };
    return member::make_first_member(options, make);
}

Result<std::string> check_object_store(const Config& config, Platform& platform) {
    if (config.object_store.empty()) return std::string();
    const auto opened = platform.open_object_store(config);
    if (!opened) return opened.error();
    objectstore::ObjectStore& store = **opened;
    const Result<std::uint32_t> generation = broker::last_generation(store);
    if (!generation) return generation.error();
    const bool may_join =
        !config.join.empty() || (!config.seeds.empty() && !config.restore_from_object_store);
    const bool is_new = !may_join && is_unused(config, platform.disk());
    std::string remark;
    if (is_new && config.restore_from_object_store) {
        const auto drill = broker::restore_cluster(store, restore_request(config, platform, 0));
        if (!drill) return drill.error();
        const auto missing = broker::missing_objects(store, drill->metadata);
        if (!missing) return missing.error();
        if (!missing->empty() && !config.restore_with_missing_objects)
            return Error{
                Errc::kCorruption,
                fmt::format("checkpoint {} needs {} objects that are missing from {}, such "
                            "as {}; a restore could not read their records, so put them "
                            "back, or try another checkpoint with --restore-checkpoint",
                            broker::remote_name(drill->checkpoint), missing->size(), store.url(),
                            missing->front())};
        if (drill->incomplete_count > 0) remark = partial_warning(*drill);
    } else if (config.restore_from_object_store) {
        remark =
            "the checkpoint was not checked, because only a broker with an empty data_dir and "
            "without join restores a cluster";
    }
    if (config.object_store_read_only) return remark;
    Result<std::string> warning =
        objectstore::probe(store, fmt::format("{:016x}", platform.random().next()));
    if (warning && is_new && config.restore_from_object_store &&
        !config.restore_over_running_cluster) {
        const Result<bool> is_running = broker::is_owner_running(store, pause_start(platform));
        if (!is_running) return is_running.error();
        if (*is_running)
            return fmt::format(
                "a running cluster owns {}, so the restore would be rejected; to read the "
                "checkpoint beside that cluster, add --object-store-read-only",
                store.url());
    }
    if (warning && is_new && *generation != 0 && !config.restore_from_object_store)
        return fmt::format(
            "{} belongs to an existing cluster, so a new cluster cannot use it; choose another "
            "prefix, join that cluster, or pass --restore-from-object-store",
            store.url());
    return warning && !remark.empty() ? remark : warning;
}

}  // namespace walrus::node
