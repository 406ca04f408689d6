#include "walrus/simulator/broker/checkers/bucket_checker.h"

#include <algorithm>
#include <utility>

#include "walrus/broker/remote/remote_context.h"
#include "walrus/broker/remote/restore.h"
#include "walrus/cluster/metadata/group_logs.h"
#include "walrus/simulator/broker/operator/admin_client.h"

namespace walrus::broker_sim {

BucketChecker::BucketChecker(SimContext& context) : context_(context) {
    faulty_.fault_of = [this](const std::string&) { return draw_fault(); };
    faulty_.on_late = [this](std::function<void()> effect) {
        context_.after_ms(context_.between(1, 4'000), std::move(effect));
    };
    faulty_.on_change = [this](const std::string& key) { on_change(key); };
}

testing::MemoryObjectStore::Fault BucketChecker::draw_fault() {
    using Fault = testing::MemoryObjectStore::Fault;
    if (!has_faults_) return Fault::kNone;
    if (context_.one_in(150)) outage_until_ms_ = context_.now_ms() + context_.between(100, 3'000);
    if (context_.now_ms() < outage_until_ms_) return Fault::kRejected;
    if (!context_.one_in(15)) return Fault::kNone;
    context_.count("object store faults");
    return static_cast<Fault>(context_.between(1, 3));
}

void BucketChecker::configure(BrokerSettings& settings) {
    node::Config& config = settings.config;
    settings.machine.object_store = &faulty_;
    config.object_store_checkpoint_interval_ms = context_.between(300, 2'000);
    config.object_store_checkpoints_kept = static_cast<std::uint32_t>(context_.between(1, 3));
    settings.machine.tuning.remote =
        [this, seed = context_.random().next()](broker::RemoteOptions& remote) {
            SeededRandom random(seed);  // Every broker draws the same values.
            remote.object_bytes = random.chance(1, 2) ? 2'048 : 65'536;
            remote.check_interval_ms = 300;
            remote.cleanup_interval_ms = 400;
            remote.reservation_timeout_ms = random.chance(1, 4) ? 400 : 4'000;
            remote.stall_timeout_ms = random.chance(1, 3) ? 1'500 : 30'000;
            remote.offline_timeout_ms = random.chance(1, 2) ? 300 : 3'000;
            remote.hourly_checkpoints_kept = random.chance(1, 3) ? 1 : 0;
            remote.daily_checkpoints_kept = random.chance(1, 8) ? 1 : 0;
            remote.hour_ms = remote.daily_checkpoints_kept > 0 ? 100 : 2'000;
            if (erases_soon_) remote.erasure_deadline_ms = 1'000 + random.below(2'000);
            if (offloads_quiet_) remote.min_quiet_ms = 400 + random.below(1'500);
            if (random.chance(1, 2)) remote.scrub_interval_ms = 2'000;
            if (random.chance(1, 4)) remote.scrub_bytes_per_second = 20'000;
            if (random.chance(1, 4)) remote.return_bytes_per_second = 20'000;
        };
    config.topic_defaults.push_back({"remote.storage.enable", "true"});
    config.topic_defaults.push_back({"local.retention.ms", context_.one_in(2) ? "0" : "1000"});
}

void BucketChecker::on_change(const std::string& key) {
    context_.trace("bucket: {} is {}", key, objects_.contains(key) ? "written" : "deleted");
    if (!objects_.contains(key)) {
        needed_.erase(key);
        for (const auto& [manifest, keys] : needed_)
            if (keys.contains(key))
                context_.fail("checkpoint-broken", "{} was deleted, but {} needs it", key,
                              manifest);
        return;
    }
    if (!key.ends_with(".manifest")) return;
    restore(broker::parse_remote_name(key.substr(key.find('/') + 1))->id);
}

void BucketChecker::restore(broker::CheckpointId id) {
    std::set<std::string> keys;
    testing::MemoryObjectStore reader(objects_);
    reader.fault_of = [&keys](const std::string& key) {
        keys.insert(key);
        return testing::MemoryObjectStore::Fault::kNone;
    };
    Result<CheckpointImage> image = load_image(
        reader, id, context_.now_ms(), std::bind_front(&CheckpointChecker::is_watched, &checker_));
    // A manifest that arrives after a newer one may lose its objects (spec/object_storage.md).
    const bool is_late = broker::list_checkpoints(sound_)->back() != id;
    if (!image && is_late) {
        testing::MemoryObjectStore::Objects copy = objects_;
        testing::MemoryObjectStore store(copy);
        if (!broker::restore_cluster(store, {.checkpoint = id, .owner = 1}))
            return context_.count("late manifests that a restore rejects");
    }
    if (!image)
        return context_.fail("checkpoint-broken", "{}: {}", broker::manifest_key(id),
                             image.error().message);
    if (!is_late) needed_[broker::manifest_key(id)] = std::move(keys);
    for (const auto& [name, topic] : image->topics)
        for (const auto& [index, partition] : topic.partitions)
            context_.trace("checkpoint: {}-{} has {} records in the offsets {} to {} {}", name,
                           index, partition.range.records.size(), partition.range.from,
                           partition.range.end, partition.defect.value_or(""));
    images_.push_back(*std::move(image));
}

std::vector<const CheckpointImage*> BucketChecker::kept() const {
    std::vector<const CheckpointImage*> found;
    for (const CheckpointImage& image : images_)
        if (objects_.contains(broker::manifest_key(image.id))) found.push_back(&image);
    return found;
}

std::string BucketChecker::check_placement(BrokerCluster& cluster) const {
    const auto& partitions = cluster.first_member().member().state().data().topics;
    // Many partitions roll over too slowly.
    const bool offloads_all = offloads_quiet_ && partitions.size() < 30;
    for (const auto& [id, partition] : partitions) {
        if (partition.is_companion()) continue;
        const bool is_tiered =
            cluster::has_remote_storage(partition.config) && !is_compacted(partition.config);
        const Offset start = partition.log_start_offset();
        if (!is_tiered && partition.is_remote(std::max(start, partition.compacted.end)))
            return fmt::format("the records of {} have not returned to the disks", partition.name);
        const bool has_local = start < partition.compacted.end ||
                               std::max(start, partition.first().base) < partition.last().base;
        if (is_tiered && offloads_all && has_local)
            return fmt::format("the quiet partition {} is not offloaded", partition.name);
    }
    return "";
}

bool BucketChecker::check_new_images() {
    const bool has_new = checked_images_ < images_.size();
    while (checked_images_ < images_.size()) checker_.check(images_[checked_images_++]);
    return has_new;
}

std::string BucketChecker::check_erasure() {
    for (const auto& [key, bytes] : objects_) {
        if (!key.starts_with(broker::kObjectsFolder)) continue;
        const Result<std::string> record = find_deleted_record(
            bytes, images_.back(), std::bind_front(&CheckpointChecker::is_watched, &checker_));
        if (!record) return fmt::format("{} cannot be read: {}", key, record.error().message);
        if (!record->empty()) return fmt::format("{} still has the deleted {}", key, *record);
    }
    context_.count("buckets found free of deleted records");
    return "";
}

std::string BucketChecker::check_checkpoints(BrokerCluster& cluster) {
    at_rest_ms_ = std::min(at_rest_ms_, context_.now_ms());
    if (!check_new_images() || images_.back().began_ms < at_rest_ms_ || !images_.back().is_complete)
        return awaited_;
    awaited_ = erases_soon_ ? check_erasure() : "";
    if (!awaited_.empty()) return awaited_;
    for (const auto& [id, topic] : cluster.first_member().member().state().data().topics)
        if (topic.has_remote_history) context_.count("partitions with remote history");
    return "";
}

std::string BucketChecker::check_refills(BrokerCluster& cluster) {
    const auto& notes = cluster.first_member().member().state().data().notes;
    if (const auto lost = notes.lower_bound(cluster::kLostOffsetsNotes);
        lost != notes.end() && lost->first.starts_with(cluster::kLostOffsetsNotes))
        refilling_ms_ = context_.now_ms();
    if (refilling_ms_ != 0 && images_.back().began_ms <= refilling_ms_)
        return "no checkpoint follows the refill of the lost coordinator logs";
    check_new_images();
    return "";
}

std::string BucketChecker::finish(BrokerCluster& cluster) {
    checker_.expect_deletions();
    check_new_images();
    BrokerHost& host = cluster.first_member();
    const std::vector<std::string> topics = host.broker().topic_names();
    if (context_.now_ms() >= next_deletion_ms_) {
        next_deletion_ms_ = context_.now_ms() + 1'000;
        for (const std::string& topic : topics)
            host.broker().delete_topic(topic, [](const Status&) {});
        call_admin(context_, host, "object-store-release-earlier");
    }
    if (!topics.empty()) return "a topic is not deleted";
    if (!host.member().state().data().objects.empty()) return "an object is not deleted";
    return sound_.list(broker::kObjectsFolder, "")->names.empty() ? "" : "an orphan is not deleted";
}

}  // namespace walrus::broker_sim
