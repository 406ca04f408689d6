#include "walrus/broker/remote/topic_restorer.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "walrus/broker/remote/extent_damage.h"
#include "walrus/broker/remote/restore.h"
#include "walrus/broker/remote/topics/stored_topic.h"
#include "walrus/broker/remote/upkeep/suspect_objects.h"
#include "walrus/broker/topics/topic_admin.h"
#include "walrus/broker/topics/topic_config_table.h"
#include "walrus/cluster/metadata/leader_rotation.h"
#include "walrus/cluster/metadata/share_state.h"
#include "walrus/cluster/metadata/topics/partition_config.h"
#include "walrus/cluster/segments/retention.h"

namespace walrus::broker {
namespace {

// Returns the stored topic's own configs, and those whose default has changed since.
Result<TopicSpec> restored_spec(const Core& core, const TopicAdmin& admin,
                                const TopicRestoreRequest& request, const StoredTopic& stored) {
    // A reassignment can give the partitions different factors, and none may lose replicas.
    const cluster::TopicConfig& config =
        std::ranges::max_element(stored.partitions, {}, [](const auto& partition) {
            return partition.config.replication_factor;
        })->config;
    TopicSpec spec{.name = request.new_name,
                   .partitions = static_cast<std::uint32_t>(stored.partitions.size()),
                   .configs = request.configs};
    const auto is_replaced = [&](std::string_view name) {
        return std::ranges::count(request.configs, name, &ConfigEntry::name) > 0;
    };
    const bool keeps_replication = !is_replaced(kReplicationConfig);
    if (keeps_replication && cluster::target_factor(config) == 0)
        spec.replication_factor = config.replication_factor;
    spec.is_text_topic =
        cluster::stored_value(config, cluster::kDefaultRotationSetting).value_or("cluster") ==
        "cluster";
    const Result<TopicSpec> fresh =
        admin.resolve({spec.name, spec.partitions, spec.replication_factor});
    if (!fresh && keeps_replication && admin.resolve({spec.name, spec.partitions}))
        return Error{fresh.error().code,
                     fmt::format("{}; add brokers, or choose a lower one with `--config {}=N`",
                                 fresh.error().message, kReplicationConfig)};
    if (!fresh) return fresh.error();
    for (const ConfigEntry& entry : core.configs.describe(config)) {
        if (is_replaced(entry.name) || entry.name == cluster::kRetentionStartConfig ||
            entry.name.ends_with(".throttled.replicas"))
            continue;
        const auto now = std::ranges::find(fresh->configs, entry.name, &ConfigEntry::name);
        // A quorum that nothing has set is derived again, because a recovery may have lowered it.
        const bool is_derived =
            entry.name == cluster::kLeaderRotationConfig ||
            ((entry.name == "min.insync.replicas" || entry.name == "walrus.ack.quorum") &&
             (!keeps_replication || !cluster::stored_value(config, entry.name)));
        if (!entry.is_default ||
            (!is_derived && now != fresh->configs.end() && now->value != entry.value))
            spec.configs.push_back({entry.name, entry.value});
    }
    const auto retention = std::ranges::find(request.configs, "retention.ms", &ConfigEntry::name);
    const bool expires = retention == request.configs.end()
                             ? config.retention.max_age_ms != 0 || is_replaced(kCleanupConfig)
                             : retention->value != "-1";
    if (expires && !is_replaced(cluster::kRetentionStartConfig))
        spec.configs.push_back(
            {cluster::kRetentionStartConfig, std::to_string(core.loop.wall_ms())});
    std::string ends;
    for (const CheckpointPartition& each : stored.partitions)
        ends += fmt::format("{}{}", ends.empty() ? "" : ",", each.end.value);
    spec.configs.insert(spec.configs.begin(), {"walrus.start.offsets", std::move(ends)});
    return spec;
}

struct FoundTopic {
    StoredTopic stored;  // Its partitions have no extents and no offsets of groups.
    RestoredTopic summary;
    std::uint32_t leader_epoch = 0;
};

FoundTopic summarize_topic(StoredTopic stored, const TopicRestoreRequest& request) {
    FoundTopic found{{},
                     {request.new_name, stored.checkpoint, stored.checkpoint_ms,
                      static_cast<std::uint32_t>(stored.partitions.size())}};
    RestoredTopic& summary = found.summary;
    std::set<std::string> groups;
    std::vector<IncompletePartition> incomplete;
    for (CheckpointPartition& each : stored.partitions) {
        summary.offsets += each.end - each.start;
        found.leader_epoch = std::max(found.leader_epoch, each.leader_epoch);
        for (const auto& [extent, object_bytes] : std::exchange(each.extents, {}))
            summary.size_bytes += extent.batch_bytes;
        for (const auto& [group, cursor] : std::exchange(each.cursors, {})) groups.insert(group);
        if (!each.incomplete_reason.empty())
            incomplete.push_back({each.name, each.incomplete_reason});
    }
    for (const auto& [name, text] : std::exchange(stored.share_notes, {}))
        if (name.starts_with(cluster::kShareUseNotes))
            groups.emplace(cluster::parse_share_use_note(name).second);
    if (request.with_groups) summary.groups = groups.size();
    if (!incomplete.empty())
        summary.warnings.push_back("the checkpoint may lack records of " +
                                   describe_incomplete(incomplete.size(), incomplete));
    if (cluster::stored_value(stored.partitions.front().config, kCopyDisableConfig) == "true")
        summary.warnings.emplace_back(
            "the topic had remote.log.copy.disable, so the checkpoint has only the records that "
            "were uploaded before that was set");
    if (stored.predecessor != 0)
        summary.warnings.push_back(
            fmt::format("topic '{}' was deleted and created again before this checkpoint; the "
                        "earlier topic is in checkpoint {}",
                        request.topic, remote_name(stored.predecessor)));
    found.stored = std::move(stored);
    return found;
}

// Fails with kCorruption if one of the topic's objects is not listed, or is a suspect and still
// damaged.
Status check_topic_objects(RemoteContext& remote, const StoredTopic& stored,
                           const std::set<cluster::ObjectId>& suspects) {
    const auto damaged = [&](cluster::ObjectId id) {
        return Error{Errc::kCorruption,
                     fmt::format("{} is missing or corrupt, so some records cannot be read; "
                                 "`walrus-cli checkpoints verify {}` lists the damage",
                                 object_key(id), remote_name(stored.checkpoint))};
    };
    std::set<cluster::ObjectId> needed;
    for (const CheckpointPartition& partition : stored.partitions) {
        for (const auto& [extent, object_bytes] : partition.extents) {
            needed.insert(extent.object);
            if (!suspects.contains(extent.object)) continue;
            if (const Status read =
                    read_back(remote, partition.id, extent, extent.base, extent.end);
                !read)
                return is_damage(read.error()) ? damaged(extent.object) : read.error();
        }
    }
    while (!needed.empty()) {
        const cluster::ObjectId first = *needed.begin();
        const auto page = remote.store().list(kObjectsFolder, remote_name(first - 1));
        if (!page) return page.error();
        for (const std::string& name : page->names)
            if (const auto parsed = parse_remote_name(name); parsed && !parsed->is_unfinished)
                needed.erase(parsed->id);
        if (needed.contains(first)) return damaged(first);
    }
    return {};
}

void await_visible(Core& core, cluster::TopicId id, RestoredTopic summary,
                   RestoredTopicCallback done) {
    constexpr std::uint64_t kVisibilityPollMs = 20;
    if (core.is_closed) return done(broker_closed());
    const cluster::ClusterData& data = core.state().data();
    if (data.topic_restores.contains(id))
        return core.later([&core, id, summary = std::move(summary),
                           done = std::move(done)] { await_visible(core, id, summary, done); },
                          kVisibilityPollMs);
    const cluster::TopicRecord* const record = cluster::find_record(data, summary.name);
    if (record != nullptr && record->id == id && !record->is_deleting)
        return done(std::move(summary));
    done(Error{Errc::kNotFound,
               "the new topic or the checkpoint was deleted during the restore; see the "
               "controller's server log"});
}

void create_restored(Core& core, TopicAdmin& admin, const TopicRestoreRequest& request,
                     const FoundTopic& found, const RestoredTopicCallback& done) {
    Result<TopicSpec> spec = restored_spec(core, admin, request, found.stored);
    if (!spec) return done(spec.error());
    const cluster::TopicRestore restore{found.stored.checkpoint, request.topic, request.with_groups,
                                        found.leader_epoch + kRestoreSkipsEpochs};
    admin.restore(*std::move(spec), restore,
                  [&core, summary = found.summary, done](const Result<cluster::TopicId>& id) {
                      id ? await_visible(core, *id, summary, done) : done(id.error());
                  });
}

}  // namespace

void restore_topic(Core& core, TopicAdmin& admin, member::Jobs& jobs, const BucketClaim& claim,
                   TopicRestoreRequest request, RestoredTopicCallback done) {
    if (request.new_name.empty()) request.new_name = request.topic;
    const RestoredTopicCallback respond = [topic = request.topic,
                                           done = std::move(done)](Result<RestoredTopic> result) {
        if (result) return done(std::move(result));
        const Error& error = result.error();
        done(Error{error.code,
                   fmt::format("cannot restore topic '{}': {}{}", topic, error.message,
                               error.code == Errc::kAlreadyExists
                                   ? "; choose another name with --as, or delete that topic first"
                                   : "")});
    };
    if (core.state().data().topic_restores.size() >= cluster::kMaxTopicRestores)
        return respond(Error{Errc::kResourceExhausted,
                             fmt::format("{} restores are running, which is the limit; retry later",
                                         cluster::kMaxTopicRestores)});
    const KeptCheckpoints kept =
        parse_cleanup_text(claim.generation, core.state().note(cluster::kCleanupFenceNote).text);
    auto work = [&remote = *core.options.remote, suspects = suspect_objects(core.state()), claim,
                 kept, request]() -> Result<FoundTopic> {
        WALRUS_RETURN_IF_ERROR(check_ownership(remote.store(), claim));
        auto stored = find_stored_topic(remote.store(), request.checkpoint, claim.generation, kept,
                                        request.topic);
        if (!stored) return stored.error();
        const Status present = check_topic_objects(remote, *stored, suspects);
        if (!present && present.error().code != Errc::kCorruption) return present.error();
        // A damaged checkpoint may be all that is left, but the operator must choose it.
        if (!present && !request.checkpoint)
            return Error{Errc::kInvalidArgument,
                         present.error().message +
                             "; name a checkpoint with --checkpoint to restore it despite that"};
        FoundTopic found = summarize_topic(*std::move(stored), request);
        if (!present) found.summary.warnings.push_back(present.error().message);
        return found;
    };
    jobs.run(std::move(work), [&core, &admin, request, respond](Result<FoundTopic> found) {
        if (!found) return respond(found.error());
        // Another broker may just have deleted the topic.
        core.member->read_barrier(
            [&core, &admin, request, respond, alive = std::weak_ptr(core.alive),
             found = std::make_shared<FoundTopic>(*std::move(found))](const Status& caught_up) {
                if (alive.expired() || core.is_closed) return respond(broker_closed());
                caught_up ? create_restored(core, admin, request, *found, respond)
                          : respond(caught_up.error());
            });
    });
}

}  // namespace walrus::broker
