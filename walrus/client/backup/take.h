// Takes a backup of a running cluster: what is new since the last one in its directory.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "walrus/base/clock.h"
#include "walrus/base/result.h"
#include "walrus/client/backup/copy_records.h"
#include "walrus/client/backup/manifest.h"
#include "walrus/client/backup/observer.h"
#include "walrus/client/backup/store.h"
#include "walrus/client/kafka_nodes.h"

namespace walrus::client::backup {

struct TakeOptions {
    Clock& clock;
    // Where the text protocol's readers are; an error: nobody tells.
    std::function<Result<std::vector<SharedCursor>>()> cursors;
    std::function<Result<std::string>()> access;  // The same of users, rules and limits.
    std::uint64_t bytes_per_s = 0;                // 0 means no limit.
    bool without_cursors = false;
    bool without_users = false;
    Observer observer = {};
};

struct Taken {
    Manifest manifest;
    Copied copied;  // By this backup, without what earlier ones had.
};

// Clients go on meanwhile.  First the groups' offsets are read, then the ends of all partitions,
// then the records up to them: so no group is ahead of its records.  When it fails or is killed,
// the backups that are there stay as they are.  `store` was opened to add one.
Result<Taken> take(KafkaNodes& nodes, Store& store, const TakeOptions& options);

}  // namespace walrus::client::backup
