#include "walrus/client/backup/migration/record_mirror.h"

#include <algorithm>
#include <utility>

#include "walrus/records/batch_copy.h"
#include "walrus/records/sparse_writer.h"

namespace walrus::client::backup {

using namespace protocol::kafka;

// Brokers count producer ids up from 1, so they never give out this one.
RecordMirror::RecordMirror(KafkaNodes& source, KafkaNodes& target, std::uint32_t mark)
    : target_(target), fetcher_(source), sender_(target, std::int64_t{1} << 61 | mark) {}

Status RecordMirror::resume(const std::vector<Place>& places) {
    Result<Offsets> ends = offsets_at(target_, places, Edge::kEnd);
    if (!ends) return ends.error();
    if (ends->size() < places.size())
        return Error{Errc::kNotLeader, "Walrus does not list all new partitions yet"};
    positions_ = std::move(*ends);
    acknowledged_.clear();
    return {};
}

bool RecordMirror::send(const Place& place, std::int64_t end, std::string batch) {
    if (!sent_.insert(place).second && !acknowledged_.contains(place)) return false;
    return sender_.send(place, std::exchange(positions_.at(place), end), std::move(batch));
}

Result<bool> RecordMirror::copy_some() {
    const auto on_batch = [&](const Place& place, const records::RecordBatchView& batch) -> Status {
        auto copy = records::with_own_times(batch);
        if (!copy) return copy.error();
        send(place, batch.last_offset() + 1, std::move(*copy));
        return {};
    };
    const Result<Offsets> starts = fetcher_.fetch(Offsets(positions_), on_batch);
    for (const auto& [place, start] : starts ? *starts : Offsets()) {
        for (const std::int64_t& next = positions_.at(place); next < start;) {
            const std::int64_t count = std::min(start - next, records::SparseWriter::kMostOffsets);
            if (!send(place, next + count,
                      records::gap_batch(next, static_cast<std::int32_t>(count))))
                break;
        }
    }
    sender_.finish();
    acknowledged_ = std::exchange(sent_, {});
    Status status = starts ? Status() : starts.error();
    for (const auto& [place, error] : sender_.take_failed())
        if (status || error.code == Errc::kFenced) status = error;
    if (!status) return status.error();
    return !acknowledged_.empty();
}

}  // namespace walrus::client::backup
