#include "walrus/simulator/broker/checkers/checkpoint_image.h"

#include <algorithm>
#include <utility>

#include "walrus/broker/notes.h"
#include "walrus/broker/remote/object_format.h"
#include "walrus/broker/remote/restore.h"
#include "walrus/broker/topics/topic_names.h"
#include "walrus/broker/topics/topic_uuids.h"

namespace walrus::broker_sim {
namespace {

broker::TopicPartition split_partition_name(const std::string& name) {
    const auto parsed = broker::parse_cluster_topic(name).value_or(broker::PartitionName{name});
    return {std::string(parsed.topic), parsed.partition};
}

// Verifies one extent.  If `decodes` is true, it adds the committed records to `range`.
Status read_extent(objectstore::ObjectStore& store, cluster::TopicId topic,
                   const cluster::RemoteLog& log, const cluster::Extent& extent, bool decodes,
                   FetchedRange& range) {
    const auto bytes = store.get(broker::object_key(extent.object),
                                 objectstore::ByteRange{extent.position, extent.size_bytes()});
    if (!bytes) return bytes.error();
    WALRUS_RETURN_IF_ERROR(broker::verify_extent(*bytes, topic, extent));
    std::uint64_t from = std::exchange(range.end, extent.end.value);
    if (!decodes) return {};
    const std::string_view all = *bytes;
    broker::FetchedBatches fetched;
    fetched.aborted =
        broker::decode_extent_index(all.substr(extent.batch_bytes), topic, extent)->aborted;
    fetched.aborted.insert(fetched.aborted.end(), log.aborted.begin(), log.aborted.end());
    for (Bytes rest = as_bytes(all.substr(0, extent.batch_bytes)); !rest.empty();) {
        const auto batch = records::RecordBatchView::parse(rest);
        if (!batch) return batch.error();
        rest = rest.subspan(batch->size_bytes());
        // A recovery skips the unused offsets of lost segments.  The model notices a missing
        // record.
        if (cluster::generation_of(extent.object) > 1)
            from = std::max(from, static_cast<std::uint64_t>(batch->base_offset()));
        fetched.pieces = {batch->bytes()};
        const Result<FetchedRange> read = committed_records(fetched, from);
        if (!read) return read.error();
        from = std::max(from, read->end);
        for (const FetchedRecord& record : read->records)
            if (record.offset < extent.end.value) range.records.push_back(record);
    }
    return {};
}

Result<PartitionImage> load_partition(objectstore::ObjectStore& store,
                                      const cluster::ClusterData& data,
                                      const cluster::Topic& partition, bool decodes) {
    const std::uint64_t start = partition.log_start_offset().value;
    PartitionImage image{partition.config, {start, start}};
    for (const auto& [group, cursor] : partition.cursors)
        image.offsets[group] = cursor.offset.value;
    if (const cluster::RemoteLog* const log = data.remote_log(partition.id))
        for (const auto& [base, extent] : log->extents)
            WALRUS_RETURN_IF_ERROR(
                read_extent(store, partition.id, *log, extent, decodes, image.range));
    return image;
}

// Returns the reason of each incomplete partition.  The manifest itself lists only the first few.
Result<std::map<cluster::TopicId, std::string>> read_defects(objectstore::ObjectStore& store,
                                                             broker::CheckpointId id) {
    const Result<broker::Manifest> manifest = broker::read_manifest(store, id);
    if (!manifest) return manifest.error();
    std::map<cluster::TopicId, std::string> reasons;
    const auto collect = [&](const broker::CheckpointEntry& entry) {
        const auto* const partition = std::get_if<broker::CheckpointPartition>(&entry);
        if (partition != nullptr && !partition->incomplete_reason.empty())
            reasons[partition->id] = partition->incomplete_reason;
    };
    WALRUS_RETURN_IF_ERROR(broker::for_each_entry(store, *manifest, collect));
    if (reasons.size() != manifest->incomplete_count)
        return Error{Errc::kCorruption, "the manifest miscounts its incomplete partitions"};
    return reasons;
}

bool has_record(const FetchedRange& range, const FetchedRecord& wanted) {
    const FetchedRecord* const found = range.find(wanted.offset);
    return found != nullptr && found->record == wanted.record;
}

Result<FetchedRange> records_outside_transactions(Bytes batches) {
    FetchedRange range;
    while (!batches.empty()) {
        const auto batch = records::RecordBatchView::parse(batches);
        if (!batch) return batch.error();
        batches = batches.subspan(batch->bytes().size());
        if (!batch->is_transactional() && !batch->is_control())
            WALRUS_RETURN_IF_ERROR(decode_records(*batch, range));
    }
    return range;
}

}  // namespace

const TopicImage* CheckpointImage::find(const std::string& topic) const {
    const auto found = topics.find(topic);
    return found == topics.end() ? nullptr : &found->second;
}

const PartitionImage* CheckpointImage::find(const std::string& topic, std::int32_t index) const {
    const TopicImage* const found = find(topic);
    return found != nullptr && found->partitions.contains(index) ? &found->partitions.at(index)
                                                                 : nullptr;
}

Result<CheckpointImage> load_image(objectstore::ObjectStore& store, broker::CheckpointId id,
                                   std::uint64_t now_ms, const TopicFilter& decodes) {
    const auto restored = broker::restore_cluster(store, {.checkpoint = id});
    if (!restored) return restored.error();
    const auto defects = read_defects(store, id);
    if (!defects) return defects.error();
    const cluster::ClusterData& data = restored->metadata;
    const std::uint64_t skewed_ms = restored->checkpoint_ms - testing::SimClock::kStartWallMs;
    CheckpointImage image{.id = id,
                          .version = cluster::version_state(data).current,
                          .began_ms = skewed_ms - std::min(skewed_ms, kMaxClockSkewMs),
                          .written_ms = now_ms,
                          .is_complete = restored->incomplete_count == 0};
    const broker::TopicUuids uuids(data.notes.at(broker::kClusterIdNote).text);
    for (const auto& [number, partition] : data.topics) {
        const broker::TopicPartition name = split_partition_name(partition.name);
        TopicImage& topic = image.topics[name.topic];
        topic.is_decoded = decodes(name.topic);
        if (name.partition == 0) topic.id = uuids.uuid_of(number);
        Result<PartitionImage> loaded = load_partition(store, data, partition, topic.is_decoded);
        if (!loaded) return loaded.error();
        if (defects->contains(number)) loaded->defect = defects->at(number);
        if (loaded->defect) topic.is_complete = false;
        topic.partitions[name.partition] = *std::move(loaded);
    }
    return image;
}

std::string compare_with_origin(const FetchedRange& restored, const PartitionImage& origin) {
    const FetchedRange& expected = origin.range;
    if (restored.from != expected.from || restored.end < expected.end)
        return fmt::format("has the offsets {} to {} instead of {} to {}", restored.from,
                           restored.end, expected.from, expected.end);
    for (const FetchedRecord& each : restored.records)
        if (each.offset < expected.end && !has_record(expected, each))
            return fmt::format("has a record at offset {} that its origin lacks", each.offset);
    for (const FetchedRecord& each : expected.records) {
        if (has_record(restored, each)) continue;
        const auto replaces_it = [&](const FetchedRecord& other) {
            return other.offset > each.offset && other.record.key == each.record.key;
        };
        if (!is_compacted(origin.config) ||
            (!each.record.is_tombstone && std::ranges::none_of(expected.records, replaces_it)))
            return fmt::format("lacks the record at offset {}", each.offset);
    }
    return "";
}

Result<std::string> find_deleted_record(std::string_view object, const CheckpointImage& checkpoint,
                                        const TopicFilter& decodes) {
    const auto footer = broker::decode_footer(object);
    if (!footer) return footer.error();
    for (const broker::FooterEntry& entry : *footer) {
        const broker::TopicPartition name = split_partition_name(entry.name);
        if (!decodes(name.topic)) continue;
        const Result<FetchedRange> stored = records_outside_transactions(
            as_bytes(object.substr(entry.extent.position, entry.extent.batch_bytes)));
        if (!stored) return stored.error();
        for (const FetchedRecord& record : stored->records) {
            // A restored topic can keep the record under another name.
            const auto keeps_it = [&](const auto& topic) {
                const PartitionImage* const partition =
                    checkpoint.find(topic.first, name.partition);
                return partition != nullptr && has_record(partition->range, record);
            };
            if (std::ranges::none_of(checkpoint.topics, keeps_it))
                return fmt::format("offset {} of {}", record.offset, entry.name);
        }
    }
    return std::string();
}

bool is_compacted(const cluster::TopicConfig& config) {
    const auto policy = config.settings.find("cleanup.policy");
    return policy != config.settings.end() && policy->second.find("compact") != std::string::npos;
}

}  // namespace walrus::broker_sim
