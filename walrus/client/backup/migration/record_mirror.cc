#include "walrus/client/backup/migration/record_mirror.h"

#include <utility>

namespace walrus::client::backup {

Result<bool> RecordMirror::copy_some(const BatchFetcher::OnCompacted& on_compacted) {
    const auto on_batch = [&](const Place& place, const records::RecordBatchView& batch) {
        sender_.send(place, batch, std::exchange(positions_.at(place), batch.last_offset() + 1));
        return Status();
    };
    const auto round = source_.fetch(Offsets(positions_), on_batch, on_compacted);
    for (const auto& [place, start] : round ? round->starts : Offsets())
        sender_.send_gap(place, std::exchange(positions_.at(place), start), start);
    sender_.finish();
    Status status = round ? Status() : round.error();
    for (const auto& [place, error] : sender_.take_failed()) {
        positions_.erase(place);
        if (status || error.code == Errc::kFenced) status = error;
    }
    if (!status) return status.error();
    return !round->is_idle;
}

}  // namespace walrus::client::backup
