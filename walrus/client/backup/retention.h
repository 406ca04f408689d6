// Finds the records that Walrus would delete sooner than their source.
//
// Kafka deletes only whole segments, so it keeps a record until the newest record of its segment
// expires.  With the same configs, Walrus deletes each record as soon as it has expired.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "walrus/client/backup/observer.h"
#include "walrus/client/backup/survey.h"

namespace walrus::client::backup {

enum class RetentionMode : std::uint8_t {
    kExtend,   // Raise the limit of an affected topic, so that Walrus keeps the records as long.
    kRestart,  // Keep retention.ms, and let it count from now for a topic with expired records.
    kExact,    // Keep the source's limit, and report the loss.
};

// The topic config with which kRestart delays the expiry.
inline constexpr const char* kRetentionStartConfig = "walrus.retention.start.ms";

struct RetentionReview {
    RetentionMode mode = RetentionMode::kExtend;
    std::int64_t served_ms = 0;  // When the source was seen to serve the records.
    std::int64_t now_ms = 0;
    Configs defaults = {};  // The target's, for a backup that has no inherited configs.
    // The complete copy, if the review inspects the source.  A partition of the source can begin
    // with a transaction marker or an aborted record, whose timestamp the copy does not have.
    KafkaNodes* copy = nullptr;
};

using ConfigsByTopic = std::map<std::string, Configs>;

// Inspects the records of `topics` in `nodes`, which may be either cluster.  Warns about each
// affected topic and its groups, and returns the configs to use instead of the source's.
Result<ConfigsByTopic> review_retention(KafkaNodes& nodes, const std::vector<Topic>& topics,
                                        const std::vector<Group>& groups,
                                        const RetentionReview& review, const Observer& observer);

// Returns the broker config offsets.retention.minutes, or 0 if the principal cannot read it.
Result<std::int64_t> offsets_retention_minutes(KafkaNodes& nodes);

// Reports an omission (permissions.h) if `target` keeps committed offsets for a shorter time.
Status check_offsets_retention(KafkaNodes& target, std::int64_t source_minutes,
                               const Observer& observer);

}  // namespace walrus::client::backup
