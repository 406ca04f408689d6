// Compares the records of two clusters, offset by offset.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "walrus/client/backup/migration/batch_fetcher.h"

namespace walrus::client::backup {

struct ComparedRange {
    std::int64_t begin = 0;
    std::int64_t end = 0;
    bool is_target_compacted = false;  // The target may have removed records since the cut-over.
};

struct RecordDifference {
    Place place = {};
    std::int64_t offset = 0;
    // Only the target has the record, and no later record in the source has its key.
    bool is_deleted_key = false;
    // Only the source has the record, and no later record in the compacted target has its key.
    bool is_missing_key = false;
};

struct TopicComparison {
    std::uint64_t equal_records = 0;
    std::optional<RecordDifference> difference = {};
    // If the last batches of a partition or of the topic arrived at intervals of up to ten seconds,
    // this is the wall-clock time by which their producer would have written again.
    std::int64_t next_record_due_ms = 0;
};
using TopicComparisons = std::map<std::string, TopicComparison>;

// Receives the number of equal records so far.  Its error ends the comparison.
using ComparisonProgress = std::function<Status(std::uint64_t)>;

// Checks that both clusters have the same committed records in these ranges, with the same offset,
// timestamp, key, value and headers.  The target may also have records that compaction has removed
// from the source, and a compacted target may lack records, if a later record replaces them.
Result<TopicComparisons> compare_records(BatchFetcher& source, BatchFetcher& target,
                                         const std::map<Place, ComparedRange>& ranges,
                                         const ComparisonProgress& on_progress);

}  // namespace walrus::client::backup
