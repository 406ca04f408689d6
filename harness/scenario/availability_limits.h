// The table [availability] of a fault injection scenario (harness/docs/availability.md).
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string_view>

namespace walrus::harness {

enum class AvailabilityMeasure {
    kWriteGap,
    kReadGap,
    kCommitGap,
    kWait,
    kLateShare,
    kCatchUp,
    kLeaderChanges,
    kElections,
    kNewSegments,
    kReplicationBytes,
    kReplicationShare,
    kLinkUse,
};

enum class LimitUnit { kNanoseconds, kPercent, kCount, kBytes };

struct AvailabilityKey {
    AvailabilityMeasure measure;
    std::string_view key;  // The key that limits the measure.  It starts with "max_" or "min_".
    LimitUnit unit;
    std::string_view title;

    bool is_minimum() const { return key.starts_with("min_"); }
};

inline constexpr auto kAvailabilityKeys = [] {
    using enum AvailabilityMeasure;
    using enum LimitUnit;
    return std::to_array<AvailabilityKey>({
        {kWriteGap, "max_write_gap", kNanoseconds, "longest write gap"},
        {kReadGap, "max_read_gap", kNanoseconds, "longest read gap"},
        {kCommitGap, "max_commit_gap", kNanoseconds, "longest offset commit gap"},
        {kWait, "max_wait", kNanoseconds, "longest wait of a record"},
        {kLateShare, "max_late_percent", kPercent, "late records"},
        {kCatchUp, "max_catch_up", kNanoseconds, "catch-up time after a burst"},
        {kLeaderChanges, "max_leader_changes", kCount, "most leader changes of a partition"},
        {kElections, "max_elections", kCount, "controller elections"},
        {kNewSegments, "max_new_segments", kCount, "most new segments of a partition"},
        {kReplicationBytes, "max_replication_bytes", kBytes, "bytes sent between nodes"},
        {kReplicationShare, "max_replication_percent", kPercent,
         "replication traffic relative to the minimum"},
        {kLinkUse, "min_link_use_percent", kPercent, "link capacity used for new records"},
    });
}();

struct AvailabilityLimits {
    // Each limit is in the unit of its key.  Times include the timeout multiplier.
    std::map<AvailabilityMeasure, std::uint64_t> limits = {};
    std::uint64_t late_after_ns = 1'000'000'000;
    // Leaves out the partitions whose leader was the target of a fault.
    bool only_healthy_leaders = false;

    // These fields follow from the load and the faults.
    std::uint64_t record_bytes = 0;      // 0 if records vary in size or can be compressed.
    std::uint64_t link_bytes_per_s = 0;  // 0 unless exactly one [[fault]] caps links.
    std::uint64_t offered_per_s = 0;     // Records per second, during the first burst if any.
};

}  // namespace walrus::harness
