// Retention: which sealed segments of a topic may go.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "walrus/cluster/metadata/metadata.h"

namespace walrus::cluster {

// The topic config with the time from which retention.ms counts at the earliest.  Restores set it.
inline constexpr const char* kRetentionStartConfig = "walrus.retention.start.ms";

// Returns the time of the seal.  Earlier releases recorded none for a seal that directly followed a
// start.  The result is then the next recorded time, or UINT64_MAX.
std::uint64_t sealed_no_later_than_ms(const Topic& topic, const Segment& segment);

// The first segment to keep: everything below exceeds a limit of the topic's retention.  Unsealed
// segments and the last one always stay.  `now_ms` is the wall clock.
SegmentNumber first_kept_segment(const Topic& topic, std::uint64_t now_ms);

// Computes first_kept_segment() in slices, because one partition can have very many segments.
class RetentionScan {
public:
    // Continues the computation, and subtracts the segments that it examines from `budget`.
    // Returns nothing if the budget runs out.  Starts over for another partition or configuration.
    // `share_start` is the lowest start offset of the partition's share groups.
    std::optional<SegmentNumber> advance(const Topic& topic, std::uint64_t now_ms,
                                         std::size_t& budget,
                                         std::optional<Offset> share_start = {});
    // Returns the end of the last segment that the finished computation gives up only because every
    // group has read it, or 0.
    Offset read_end() const { return read_end_; }

private:
    // Adds up the segments from the newest to the oldest, until they fill a size limit.  Segments
    // that are added meanwhile are left out, which errs on the side of keeping data.
    bool measure(const Topic& topic, std::size_t& budget);

    TopicId topic_ = 0;
    Index config_version_ = 0;
    bool is_measured_ = false;
    SegmentNumber measured_from_ = 0;  // The sums cover this segment and the newer ones.
    std::uint64_t bytes_ = 0;
    std::uint64_t records_ = 0;
    SegmentNumber last_with_records_ = 0;
    SegmentNumber first_kept_ = 0;  // All older segments are known to be past their retention.
    Offset read_end_;
};

}  // namespace walrus::cluster
