#include "walrus/simulator/broker/checkers/bucket_checker.h"

#include <utility>

#include "walrus/broker/remote/object_format.h"
#include "walrus/broker/remote/restore.h"
#include "walrus/broker/topics/topic_names.h"
#include "walrus/simulator/broker/operator/admin_client.h"

namespace walrus::broker_sim {
namespace {

// Verifies one extent.  If `decodes` is true, it adds the committed records to `range`.
Status read_extent(objectstore::ObjectStore& store, cluster::TopicId topic,
                   const cluster::RemoteLog& log, const cluster::Extent& extent, bool decodes,
                   FetchedRange& range) {
    const auto bytes = store.get(broker::object_key(extent.object),
                                 objectstore::ByteRange{extent.position, extent.size_bytes()});
    if (!bytes) return bytes.error();
    WALRUS_RETURN_IF_ERROR(broker::verify_extent(*bytes, topic, extent));
    if (!decodes) return {};
    const std::string_view all = *bytes;
    broker::FetchedBatches fetched;
    fetched.pieces = {as_bytes(all.substr(0, extent.batch_bytes))};
    fetched.aborted =
        broker::decode_extent_index(all.substr(extent.batch_bytes), topic, extent)->aborted;
    fetched.aborted.insert(fetched.aborted.end(), log.aborted.begin(), log.aborted.end());
    const Result<FetchedRange> read = committed_records(std::move(fetched), range.end);
    if (!read) return read.error();
    for (const FetchedRecord& record : read->records)
        if (record.offset < extent.end.value) range.records.push_back(record);
    range.end = extent.end.value;
    return {};
}

}  // namespace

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

void BucketChecker::watch(const broker::TopicPartition& partition, RecordChecker& checker) {
    partitions_[broker::cluster_topic_name(partition.topic, partition.partition)] = &checker;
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
    // A manifest that arrives after a newer one may have lost its objects, and nothing restores it.
    const broker::CheckpointId newest = broker::list_checkpoints(sound_)->back();
    if (key != broker::manifest_key(newest)) return;
    if (const Status restored = restore(newest); !restored)
        context_.fail("checkpoint-broken", "{}: {}", key, restored.error().message);
}

Status BucketChecker::restore(broker::CheckpointId id) {
    std::set<std::string>& keys = needed_[broker::manifest_key(id)];
    testing::MemoryObjectStore reader(objects_);
    reader.fault_of = [&keys](const std::string& key) {
        keys.insert(key);
        return testing::MemoryObjectStore::Fault::kNone;
    };
    const auto loaded = broker::restore_cluster(reader, {.checkpoint = id});
    if (!loaded) return loaded.error();
    const cluster::ClusterData& data = loaded->metadata;
    Restored& restored = restored_.emplace_back();
    for (const auto& [topic_id, topic] : data.topics) {
        RestoredPartition& partition = restored[topic.name];
        partition.range.from = partition.range.end = topic.log_start_offset().value;
        for (const auto& [group, cursor] : topic.cursors)
            partition.offsets[group] = cursor.offset.value;
        const cluster::RemoteLog* const log = data.remote_log(topic_id);
        if (log == nullptr) continue;
        for (const auto& [base, extent] : log->extents)
            WALRUS_RETURN_IF_ERROR(read_extent(reader, topic_id, *log, extent,
                                               partitions_.contains(topic.name), partition.range));
    }
    return {};
}

void BucketChecker::check(const Restored& restored) {
    // The checkpoint began before the topic was complete.
    for (const auto& [name, checker] : partitions_)
        if (!restored.contains(name)) return;
    context_.count("checkpoints restored");
    TransactionFates fates;
    for (const auto& [name, checker] : partitions_)
        checker->check_restored(restored.at(name).range, fates);
    for (const auto& [transaction, fate] : fates)
        if (fate.has_present && fate.has_absent)
            context_.fail("checkpoint-atomicity", "a checkpoint has a part of transaction {}",
                          transaction->number);
    for (TransactionChecker* const checker : transactions_) {
        for (const auto& [name, partition] : restored) {
            if (!name.starts_with(checker->topic())) continue;
            const auto found = partition.offsets.find(checker->transactional_id());
            const std::uint64_t offset = found == partition.offsets.end() ? 0 : found->second;
            // A restore lowers an offset that lies beyond the end of its partition.
            if (offset < partition.range.end) checker->check_restored(offset, fates);
        }
    }
}

std::string BucketChecker::check_checkpoints(BrokerCluster& cluster) {
    if (!checkpoints_before_finish_) checkpoints_before_finish_ = restored_.size();
    if (restored_.size() < *checkpoints_before_finish_ + 2) return "no checkpoint completes";
    for (const Restored& restored : restored_) check(restored);
    for (const auto& [id, topic] : cluster.first_member().member().state().data().topics)
        if (topic.has_remote_history) context_.count("partitions with remote history");
    return "";
}

std::string BucketChecker::finish(BrokerCluster& cluster) {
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
