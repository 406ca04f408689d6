// CheckpointImage: what the clients of a cluster would find if it were restored from a checkpoint.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "walrus/broker/remote/bucket.h"
#include "walrus/simulator/broker/partition_reader.h"

namespace walrus::broker_sim {

struct PartitionImage {
    cluster::TopicConfig config = {};
    FetchedRange range = {};                            // It begins at the log start offset.
    std::map<std::string, std::uint64_t> offsets = {};  // By consumer group.
    std::optional<std::string> defect = {};  // The reason, if the checkpoint calls it incomplete.
};

struct TopicImage {
    broker::TopicUuid id = {};
    std::map<std::int32_t, PartitionImage> partitions = {};
    bool is_decoded = false;  // Otherwise, the ranges list no records.
    bool is_complete = true;
};

struct CheckpointImage {
    broker::CheckpointId id = 0;
    cluster::ClusterVersion version = 0;  // A restored cluster starts at this version.
    // The cut was taken between these two virtual times.
    std::uint64_t began_ms = 0;
    std::uint64_t written_ms = 0;
    bool is_complete = true;
    std::map<std::string, TopicImage> topics = {};

    // These return null if the checkpoint lacks the topic or the partition.
    const TopicImage* find(const std::string& topic) const;
    const PartitionImage* find(const std::string& topic, std::int32_t index) const;
};

// Returns true for the topics whose records are SimRecords.
using TopicFilter = std::function<bool(const std::string& topic)>;

// Restores a checkpoint, verifies all of its extents, and decodes the records of some topics.
Result<CheckpointImage> load_image(objectstore::ObjectStore& store, broker::CheckpointId id,
                                   std::uint64_t now_ms, const TopicFilter& decodes);

// Returns how a partition of a restored topic differs from its origin, or "".  It may have further
// records at its end, and may have been compacted further.
std::string compare_with_origin(const FetchedRange& restored, const PartitionImage& origin);

// Returns the description of a record that an object has and the checkpoint lacks, or "".
// Transactional records are ignored, because aborted ones stay in their partition.
Result<std::string> find_deleted_record(std::string_view object, const CheckpointImage& checkpoint,
                                        const TopicFilter& decodes);

bool is_compacted(const cluster::TopicConfig& config);

}  // namespace walrus::broker_sim
