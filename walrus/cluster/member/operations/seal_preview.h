// SealPreview: the records that an unclean seal would discard, and those that it would leave alone.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/cluster/metadata/types.h"

namespace walrus::member {

enum class RangeOutcome : std::uint8_t {
    kLost,
    kLostIfWritten,  // The segment was open, so the offsets may never have been assigned.
    kInObjectStore,  // The replicas are discarded, and the records stay readable.
    kUntouched,      // The records stay unavailable until a broker that was not named returns.
};
constexpr RangeOutcome last_of(RangeOutcome) {
    return RangeOutcome::kUntouched;
}

// Adjacent offsets of a partition that have the same outcome, and that only `brokers` can have.
struct PreviewRange {
    cluster::SegmentNumber first_segment = 0;
    cluster::SegmentNumber last_segment = 0;
    bool is_compacted = false;  // The segments belong to the partition's compaction output.
    Offset first = {};
    Offset end = {};
    std::vector<cluster::NodeId> brokers = {};
    RangeOutcome outcome = RangeOutcome::kLost;
};

struct SealPreview {
    static constexpr std::size_t kMaxRanges = 1'000;

    std::vector<cluster::NodeId> brokers = {};  // The brokers whose replicas would be given up.
    std::vector<PreviewRange> ranges = {};      // Ascending.
    std::uint64_t omitted_ranges = 0;           // They follow the first kMaxRanges.

    // Appends a range, or merges it into the previous one.  It ignores an empty range.
    void add(PreviewRange range);
};

std::string encode(const SealPreview& preview);
// kCorruption, kUnsupported.
Result<SealPreview> decode_seal_preview(std::string_view bytes);

// Returns the command line that gives up the partition's replicas on these brokers.
std::string unclean_seal_command(const std::string& partition,
                                 const std::vector<cluster::NodeId>& brokers);

}  // namespace walrus::member
