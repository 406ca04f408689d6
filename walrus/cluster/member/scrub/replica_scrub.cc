// How a shard verifies one piece of a replica for the scrubber.
#include <algorithm>
#include <utility>

#include "walrus/cluster/member/segment_host.h"

namespace walrus::member {
namespace {

// A read can fail because its file is being rewritten, so only a repeated error counts.
Result<wal::Scrubbed> scrub_range(const replica_store::StoredRange& range,
                                  std::uint64_t max_bytes) {
    constexpr int kAttempts = 3;
    for (int attempt = 1;; ++attempt) {
        auto result = wal::scrub(*range.log, range.topic, range.begin, range.end, max_bytes);
        if (result || attempt == kAttempts) return result;
    }
}

}  // namespace

void SegmentHost::scrub(const ScrubRequest& request, ScrubCallback done) {
    const cluster::SegmentKey key = request.key;
    if (request.max_bytes == 0) return done({.needs_repair = !node_->holds_complete(key)});
    std::optional<replica_store::StoredRange> range = store_->stored_range(key);
    if (!range || range->begin >= range->end) return done({});
    range->begin = std::max(range->begin, request.from);
    if (request.end != Offset{}) range->end = std::min(range->end, request.end);

    auto on_read = [this, key, piece = *range,
                    done = std::move(done)](const Result<wal::Scrubbed>& result) {
        const auto current = store_->stored_range(key);
        if (!current || current->topic != piece.topic) return done({});  // It was removed.
        if (!result) {
            Error error = result.error();
            if (error.code == Errc::kNotFound) error.code = Errc::kCorruption;  // A missing file.
            // Other errors, such as a lack of file descriptors, pass.  The piece is tried again.
            if (!replica_store::is_damage(error))
                return done({.next = piece.begin, .end = piece.end});
            note_damage(key, error);
            return done({.needs_repair = true});
        }
        const cluster::Replica* replica = node_->replica(key);
        done({result->next, piece.end, result->reads, replica != nullptr && replica->damaged()});
    };
    jobs_.run(
        [piece = *range, max_bytes = request.max_bytes] { return scrub_range(piece, max_bytes); },
        std::move(on_read));
}

}  // namespace walrus::member
