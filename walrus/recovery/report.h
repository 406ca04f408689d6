// What a recovery keeps and what it gives up.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace walrus::recovery {

// The offsets [begin, end) of a partition, which consumers will skip.
struct LostRange {
    std::string topic = {};
    std::int32_t partition = 0;
    std::uint64_t begin = 0;
    std::uint64_t end = 0;
    // False: the range follows a survivor's replica of an open segment, which may be complete.
    bool is_certain = false;

    bool operator==(const LostRange&) const = default;
};

struct Report {
    std::vector<std::uint64_t> survivors = {};
    std::vector<std::uint64_t> lost_brokers = {};
    std::uint64_t partitions = 0;
    std::uint64_t kept_bytes = 0;
    std::vector<LostRange> losses = {};
    std::vector<LostRange> in_object_store = {};  // No survivor has these, but they stay readable.
    std::uint64_t lowered_min_in_sync = 0;        // These two count partitions.
    std::uint64_t cleared_assignments = 0;
    std::uint64_t aborted_transactions = 0;
    // Some lost records were uploaded after an open transaction, so only a restore can read them.
    bool has_losses_in_checkpoints = false;
};

}  // namespace walrus::recovery
