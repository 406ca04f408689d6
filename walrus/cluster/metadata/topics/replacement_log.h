// The remote log that is uploaded after a compaction, from cluster version 8 on.
//
// The outdated log stays in force until its replacement has caught up, so that the bucket remains a
// replica during the upload.  Nothing reads the records of a replacement.
#pragma once

#include "walrus/cluster/metadata/cluster_state.h"

namespace walrus::cluster {

// ClusterData::remote_logs has the replacements under keys that follow all partition ids.
inline constexpr TopicId kFirstReplacementKey = TopicId{1} << 63;

constexpr TopicId replacement_key(TopicId partition) {
    return kFirstReplacementKey | partition;
}
constexpr bool is_replacement_key(TopicId key) {
    return key >= kFirstReplacementKey;
}
constexpr TopicId partition_of_log(TopicId key) {
    return key & ~kFirstReplacementKey;
}

// Returns true if the remote log has records that a compaction has removed since.  Later tombstones
// may be gone as well, so the log cannot be continued.
inline bool is_outdated_by_compaction(const Topic& partition, const RemoteLog* log) {
    return log != nullptr && partition.compacted.companion != 0 &&
           log->compaction_output != partition.compacted.companion && !partition.has_remote_history;
}

}  // namespace walrus::cluster
