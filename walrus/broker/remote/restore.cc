#include "walrus/broker/remote/restore.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/broker/remote/sealed_bytes.h"
#include "walrus/cluster/member/min_in_sync_restorer.h"
#include "walrus/cluster/metadata/reassignment.h"
#include "walrus/cluster/segments/retention.h"

namespace walrus::broker {
namespace {

// The old cluster may have issued further ids after the checkpoint.
constexpr std::uint64_t kRestoreSkipsPartitionIds = std::uint64_t{1} << 20;
constexpr std::uint64_t kRestoreSkipsProducerIds = std::uint64_t{1} << 32;
constexpr cluster::Index kRestoredIndex = 1;

class MetadataBuilder {
public:
    MetadataBuilder(cluster::ClusterData& data, std::uint64_t wall_ms)
        : data_(data), wall_ms_(wall_ms) {}

    void add(CheckpointNote note) {
        data_.notes[note.name] = {std::move(note.text), kRestoredIndex};
    }

    void add(CheckpointPartition partition) {
        cluster::Topic topic{.id = partition.id,
                             .name = std::move(partition.name),
                             .config = std::move(partition.config),
                             .version = kRestoredIndex,
                             .trimmed = partition.start,
                             .has_remote_history = partition.start < partition.end};
        topic.config.assigned.clear();
        cluster::set_reassignment(topic.config, {});
        if (member::lower_min_in_sync(topic.config, 1) ||
            topic.config.settings.contains(member::kOriginalMinInSyncSetting))
            add(CheckpointNote{member::kLoweredMinInSyncNote, "lowered"});
        if (topic.config.retention.max_age_ms != 0) restart_retention(topic.config);
        // The controller opens the first real segment after this empty one.
        topic.segments.emplace(
            1, cluster::Segment{.number = 1,
                                .epoch = cluster::Epoch{kRestoredIndex},
                                .state = cluster::SegmentState::kSealed,
                                .durability = topic.config.durability,
                                .base = partition.end,
                                .opened_ms = wall_ms_,
                                .sealed_ms = wall_ms_,
                                .version = kRestoredIndex,
                                .leader_epoch = partition.leader_epoch + kRestoreSkipsEpochs});
        for (auto& [group, cursor] : partition.cursors) {
            if (cursor.names_record()) cursor.offset = std::min(cursor.offset, partition.end);
            cursor.generation = kRestoredIndex;
            cursor.owner = {};
            // Every group is empty now, and its offsets must not expire before its members return.
            cursor.note.commit_time_ms = wall_ms_;
            topic.cursors.emplace(group, std::move(cursor));
        }
        if (topic.has_remote_history) add_remote_log(partition);
        data_.topic_ids.emplace(topic.name, topic.id);
        data_.topics.emplace(partition.id, std::move(topic));
    }

private:
    void restart_retention(cluster::TopicConfig& config) const {
        config.settings[cluster::kRetentionStartConfig] = std::to_string(wall_ms_);
        if (cluster::fault_of(config) == nullptr) return;
        // Only these lists can fill the settings, and the restore has ended their reassignments.
        std::erase_if(config.settings, [](const auto& setting) {
            return setting.first.ends_with(".throttled.replicas");
        });
        if (cluster::fault_of(config) != nullptr)
            config.settings.erase(cluster::kRetentionStartConfig);
    }

    void add_remote_log(CheckpointPartition& partition) {
        cluster::RemoteLog& log = data_.remote_logs[partition.id];
        log.compacted_end = partition.compacted_end;
        log.aborted = std::move(partition.aborted);
        for (auto& [extent, object_bytes] : partition.extents) {
            extent.end = std::min(extent.end, partition.end);
            extent.is_stable = true;
            cluster::StoredObject& object = data_.objects[extent.object];
            object.size_bytes = object_bytes;
            object.live_bytes += static_cast<std::uint32_t>(extent.size_bytes());
            log.extents.emplace(extent.base.value, extent);
        }
    }

    cluster::ClusterData& data_;
    const std::uint64_t wall_ms_;
};

Result<RestoredCluster> load_checkpoint(objectstore::ObjectStore& store, CheckpointId id,
                                        std::uint64_t wall_ms) {
    const Result<Manifest> manifest = read_manifest(store, id);
    if (!manifest) return manifest.error();
    RestoredCluster restored{.checkpoint = id,
                             .checkpoint_ms = manifest->wall_ms,
                             .incomplete_count = manifest->incomplete_count,
                             .incomplete = manifest->incomplete};
    cluster::ClusterData& data = restored.metadata;
    data.applied_index = kRestoredIndex;
    data.next_topic = manifest->next_topic + kRestoreSkipsPartitionIds;
    data.next_producer = manifest->next_producer + kRestoreSkipsProducerIds;
    MetadataBuilder builder(data, wall_ms);
    WALRUS_RETURN_IF_ERROR(for_each_entry(store, *manifest, [&](CheckpointEntry entry) {
        std::visit([&](auto& each) { builder.add(std::move(each)); }, entry);
    }));
    // Each format needs the cluster version whose encoding it embeds.
    const cluster::ClusterVersion lowest = embedded_version(manifest->version);
    const cluster::SetNotes version =
        cluster::set_version_state({.current = lowest, .target = lowest});
    builder.add(CheckpointNote{version.notes.front().name, version.notes.front().text});
    if (const auto fault = cluster::fault_of(data)) return Error{Errc::kCorruption, *fault};
    return restored;
}

// Only the newest manifest is certain to have arrived while the cleanup kept its objects.
Status check_older_checkpoint(objectstore::ObjectStore& store, const RestoredCluster& restored) {
    const auto missing = missing_objects(store, restored.metadata);
    if (!missing) return missing.error();
    if (missing->empty()) return {};
    return Error{
        Errc::kInvalidArgument,
        fmt::format("checkpoint {} needs {} objects that are missing from {}, such as {}; put them "
                    "back, choose another checkpoint with --restore-checkpoint, or add "
                    "--restore-with-missing-objects to restore the remaining records",
                    remote_name(restored.checkpoint), missing->size(), store.url(),
                    missing->front())};
}

Result<RestoredCluster> load_requested(objectstore::ObjectStore& store,
                                       const RestoreRequest& request) {
    const auto ids = list_checkpoints(store);
    if (!ids) return ids.error();
    if (ids->empty())
        return Error{Errc::kInvalidArgument,
                     fmt::format("{} has no checkpoint; check that object_store names the bucket "
                                 "and the prefix of the old cluster",
                                 store.url())};
    const CheckpointId id = request.checkpoint.value_or(ids->back());
    std::string others;
    for (const CheckpointId each : *ids)
        if (each != id) others += (others.empty() ? "" : ", ") + remote_name(each);
    if (others.empty()) others = "none";
    if (!std::ranges::binary_search(*ids, id))
        return Error{Errc::kInvalidArgument,
                     fmt::format("{} has no checkpoint {}; it has these: {}", store.url(),
                                 remote_name(id), others)};
    Result<RestoredCluster> restored = load_checkpoint(store, id, request.wall_ms);
    if (restored && id != ids->back() && request.owner != 0 && !request.accepts_missing_objects)
        WALRUS_RETURN_IF_ERROR(check_older_checkpoint(store, *restored));
    if (restored || !is_unusable(restored.error())) return restored;
    const Errc code = restored.error().code;
    return Error{code == Errc::kNotFound ? Errc::kCorruption : code,
                 fmt::format("checkpoint {} of {} cannot be used: {}; choose another one with "
                             "--restore-checkpoint (others: {})",
                             remote_name(id), store.url(), restored.error().message, others)};
}

}  // namespace

Result<RestoredCluster> restore_cluster(objectstore::ObjectStore& store,
                                        const RestoreRequest& request) {
    Result<RestoredCluster> restored = load_requested(store, request);
    if (!restored) return restored;
    BucketClaim claim{cluster::generation_of(restored->checkpoint), 0};
    if (request.owner != 0) {
        const Result<bool> is_running =
            request.pause ? is_owner_running(store, request.pause) : false;
        if (!is_running) return is_running.error();
        if (*is_running)
            return Error{
                Errc::kInvalidArgument,
                fmt::format("a running cluster owns {}; add --object-store-read-only to read the "
                            "checkpoint beside that cluster, or stop the cluster, or add "
                            "--restore-over-running-cluster to take the bucket from it",
                            store.url())};
        const Result<BucketClaim> claimed =
            claim_next_generation(store, {claim.generation, request.owner});
        if (!claimed) return claimed.error();
        claim = *claimed;
        // Only a checkpoint that still exists after the claim is safe from the old cluster.
        const auto ids = list_checkpoints(store);
        if (!ids) return ids.error();
        if (!std::ranges::binary_search(*ids, restored->checkpoint) ||
            (!request.checkpoint && ids->back() != restored->checkpoint))
            restored = load_requested(store, request);
        if (!restored) return restored;
    }
    restored->metadata.notes[kBucketClaimNote] = {encode(claim), kRestoredIndex};
    return restored;
}

Result<std::vector<std::string>> missing_objects(objectstore::ObjectStore& store,
                                                 const cluster::ClusterData& metadata) {
    const auto names = objectstore::list_all(store, kObjectsFolder);
    if (!names) return names.error();
    std::vector<std::string> keys;
    for (const auto& [id, object] : metadata.objects)
        if (!std::ranges::binary_search(*names, remote_name(id))) keys.push_back(object_key(id));
    return keys;
}

}  // namespace walrus::broker
