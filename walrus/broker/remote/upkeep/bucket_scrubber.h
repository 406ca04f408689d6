// BucketScrubber: downloads and verifies every extent at a limited rate, and checks the extents
// that are listed as damaged again.  The position of a scan survives a change of the controller.
#pragma once

#include <memory>
#include <optional>

#include "walrus/broker/cancel_scope.h"
#include "walrus/broker/remote/bucket.h"
#include "walrus/broker/remote/extent_damage.h"

namespace walrus::broker {

// This metadata entry has the time at which the last scan ended, and the next partition id and
// offset.
inline constexpr const char* kBucketScrubNote = "cluster/object-store/scrub";

// Used on the controller's main loop, for one term.  It stops silently when it is destroyed.
class BucketScrubber : public std::enable_shared_from_this<BucketScrubber> {
public:
    BucketScrubber(Core& core, member::Jobs& jobs, const BucketClaim& claim);

    // Verifies the next extent, if one is due and the rate allows it.
    void tick();

private:
    std::optional<PartitionExtent> next_listed();
    std::optional<PartitionExtent> next_in_scan();
    void store_position();
    // `store` is the result of a check of the bucket after a failed `read`.
    void conclude(const PartitionExtent& checked, const Status& read, const Status& store);

    Core& core_;
    RemoteContext& remote_;
    member::Jobs& jobs_;
    const BucketClaim claim_;
    std::uint64_t ended_ms_ = 0;
    cluster::TopicId partition_ = 0;  // It is 0 between two scans.
    std::uint64_t offset_ = 0;
    std::uint64_t stored_at_ms_ = 0;
    std::vector<PartitionExtent> listed_;  // The current round has yet to check these.
    std::uint64_t next_round_ms_ = 0;
    bool prefers_listed_ = false;             // The list and the scan take turns.
    std::optional<PartitionExtent> current_;  // It is repeated after an error of the store.
    std::uint32_t failed_reads_ = 0;
    std::uint64_t next_read_ms_ = 0;
    CancelScope scope_{*this};
};

}  // namespace walrus::broker
