// What the user asks of a migration.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "walrus/client/backup/retention.h"

namespace walrus::client::backup {

enum class MigrationStep : std::uint8_t { kCopy, kVerify, kCutOver };

struct MigrationOptions {
    MigrationStep step = MigrationStep::kCopy;
    std::set<std::string> topics = {};  // An empty set selects all topics, and the ACLs too.
    std::set<std::string> recopied_topics = {};  // Unfinished copies to start again.
    std::set<std::string> ignored_groups = {};   // Their members do not delay the cut-over.
    RetentionMode retention = RetentionMode::kExtend;
    std::uint64_t bytes_per_s = 0;  // Limits the reads from the source.  0 means no limit.
    std::int32_t max_replication_factor = INT16_MAX;
    bool without_acls = false;
    bool without_users = false;  // The target may lack the source's SCRAM users and quotas.
};

}  // namespace walrus::client::backup
