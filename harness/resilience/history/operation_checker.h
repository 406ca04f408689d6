// Compares a topic with the requests that an operator sent for it.  This code is pure.
//
// An accepted request takes effect between its start and its response.  A rejected request has no
// effect.  A request with an unknown outcome may take effect at any time after its start, or never.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "harness/resilience/history/history_checker.h"

namespace walrus::harness {

// No record of a run expires with a retention of at least this many milliseconds (20 years).
inline constexpr std::int64_t kLongRetentionMs = 630'000'000'000;

// Each element is one sentence.
struct TopicFindings {
    std::vector<std::string> lost = {};        // Records whose deletion nothing allowed.
    std::vector<std::string> wrong = {};       // State that the requests cannot have produced.
    std::vector<std::string> unfinished = {};  // Reassignments and moves that are still running.

    bool is_safe() const { return lost.empty() && wrong.empty(); }
};

// Returns true if the fault with this name can take a log directory offline.
bool causes_disk_errors(std::string_view fault);

// Checks a topic that was inspected after the last of `operations` had returned.  Only the
// placement is checked for a topic that no operation tried to create.  A broker moves partitions
// away from a failed disk, so the log directories are not compared if `has_disk_errors` is set.
TopicFindings check_topic(std::span<const Operation> operations, const InspectedTopic& topic,
                          bool has_disk_errors = false);

// Returns why the operations are too few to prove anything, or "" if they are enough.
std::string lack_of_operations(std::span<const Operation> operations);

// Adds the anomalies of all inspected topics to the verdict.
void check_operations(const History& history, HistoryVerdict& verdict);

// Returns the report's line about the operator, or "" if the run had no operator.
std::string operations_text(const History& history);

}  // namespace walrus::harness
