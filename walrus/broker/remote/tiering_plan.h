// What a partition's leader uploads, offloads and expires next.  Pure.
#pragma once

#include <cstdint>
#include <optional>

#include "walrus/broker/types.h"
#include "walrus/cluster/metadata/remote_log.h"

namespace walrus::broker {

class ClusterConfigs;

// The topic configs of tiered storage.  An empty limit does not apply.
struct TieringRules {
    // Sealed segments are uploaded, and then deleted locally.  A compacted topic is not tiered,
    // because each compaction would download it again.
    bool is_tiered = false;
    std::optional<std::uint64_t> local_ms = {};
    std::optional<std::uint64_t> local_bytes = {};
    std::optional<std::uint64_t> copy_lag_ms = 0;
    std::optional<std::uint64_t> copy_lag_bytes = {};
};
TieringRules tiering_rules(const ClusterConfigs& configs, const cluster::TopicConfig& config);
// Returns false for a topic with remote.log.copy.disable.
bool allows_uploads(const ClusterConfigs& configs, const cluster::TopicConfig& config);
// Partitions share objects only within one class, so that the records of an object expire at
// about the same time.  Compacted partitions have class 0, and shorter retentions have lower
// classes.
std::uint32_t retention_class(const ClusterConfigs& configs, const cluster::TopicConfig& config);
// Returns true if the configs want all records on the brokers.
bool belongs_on_disks(const ClusterConfigs& configs, const cluster::TopicConfig& config);

// A partition as its leader sees it.
struct LedPartition {
    const cluster::Topic& topic;
    const cluster::RemoteLog* log = nullptr;
    Offset high_watermark = {};
    Offset last_stable = {};
    std::uint64_t open_bytes = 0;

    // These two are at least Topic::retained_start().
    Offset uploaded_end() const;
    Offset stable_uploaded_end() const;
};

// The remote log must reach `end`, and its stable extents must reach `stable`.
struct UploadGoal {
    Offset stable = {};
    Offset end = {};

    bool is_reached(const LedPartition& partition) const {
        return partition.stable_uploaded_end() >= stable && partition.uploaded_end() >= end;
    }
    bool operator==(const UploadGoal&) const = default;
};

// Returns the end of the sealed segments that are due for their upload, or 0.
Offset tiering_goal(const LedPartition& partition, const TieringRules& rules,
                    std::uint64_t wall_ms);
// Returns the size of the sealed segments that stable extents do not cover yet.
std::uint64_t upload_lag_bytes(const LedPartition& partition);

struct UploadRange {
    Offset from = {};
    Offset end = {};
    bool starts_stable = true;    // The records below the last stable offset form a stable extent.
    bool takes_unstable = false;  // The remaining records form an unstable extent.

    bool operator==(const UploadRange&) const = default;
};
// Returns what to read for the next object, or nothing if no upload is needed or possible.  The
// range may begin with small extents that are uploaded again as one, so that their number stays
// low.  `tiered_end` is from tiering_goal().
std::optional<UploadRange> plan_upload(const LedPartition& partition, Offset tiered_end,
                                       std::optional<UploadGoal> checkpoint,
                                       std::uint64_t object_bytes);

// Like plan_upload(), for a partition whose log a compaction has outdated.  It continues
// `replacement`, which may be null, until that can take the log's place.
std::optional<UploadRange> plan_replacement(LedPartition partition,
                                            const cluster::RemoteLog* replacement,
                                            Offset tiered_end, std::optional<UploadGoal> checkpoint,
                                            std::uint64_t object_bytes);

// Returns the first segment to keep, if earlier ones are uploaded and past their local retention.
// With `may_take_last`, the caller stores the producer state, so no sealed segment has to stay.
std::optional<cluster::SegmentNumber> plan_offload(const LedPartition& partition,
                                                   const TieringRules& rules, std::uint64_t wall_ms,
                                                   bool may_take_last = false);
// Returns the log start offset that retention.bytes and walrus.retention.records require of the
// remote history.
Offset size_retention_start(const LedPartition& partition);
// Returns the end of the remote history that retention.ms has expired.  It needs no download.
Offset remote_expired_end(const cluster::Topic& topic, const cluster::RemoteLog& log,
                          ExpiryTimes times);

}  // namespace walrus::broker
