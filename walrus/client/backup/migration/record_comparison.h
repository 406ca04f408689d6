// Compares the records of two clusters, offset by offset.
#pragma once

#include <functional>
#include <map>

#include "walrus/client/backup/migration/batch_fetcher.h"

namespace walrus::client::backup {

struct ComparedRange {
    std::int64_t begin = 0;
    std::int64_t end = 0;
    bool is_compacted = false;  // The source may have removed records since they were copied.
};

// Checks that both clusters have the same committed records in these ranges, with the same offset,
// timestamp, key, value and headers.  `on_progress` receives the number of equal records so far,
// and its error ends the comparison.  kCorruption: the message names the first difference.
Result<std::uint64_t> compare_records(KafkaNodes& source, KafkaNodes& target,
                                      const std::map<Place, ComparedRange>& ranges,
                                      const std::function<Status(std::uint64_t)>& on_progress);

}  // namespace walrus::client::backup
