#include "walrus/broker/partition/epoch_search.h"

namespace walrus::broker {
namespace {

// The offsets before `low` have a lower epoch, and those from `high` on have not.
void bisect_epochs(const std::shared_ptr<Partition>& partition, std::int32_t epoch, Offset low,
                   Offset high, const OffsetCallback& done) {
    if (low >= high) return done(high);
    const Offset middle = low + (high - low) / 2;
    partition->leader_epoch_at(middle, [=](std::int32_t found) {
        if (found == kNoClientEpoch)
            return done(Error{Errc::kBusy, "cannot read the leader epoch of an offset"});
        if (found < epoch) return bisect_epochs(partition, epoch, middle + 1, high, done);
        bisect_epochs(partition, epoch, low, middle, done);
    });
}

}  // namespace

void find_epoch_start(Partition& partition, std::int32_t epoch, OffsetCallback done) {
    partition.end_offset([kept = partition.shared_from_this(), epoch,
                          done = std::move(done)](const Result<Offset>& end) {
        if (!end) return done(end.error());
        bisect_epochs(kept, epoch, kept->readable_offsets().log_start, *end, done);
    });
}

}  // namespace walrus::broker
