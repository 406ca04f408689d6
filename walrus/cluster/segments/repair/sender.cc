#include "walrus/cluster/segments/repair/sender.h"

#include <algorithm>

#include "walrus/cluster/segments/sealing/tail_copier.h"

namespace walrus::cluster {
namespace {

// Small segments are read together, up to this number and the size of one piece.
constexpr std::uint64_t kMaxConcurrentReads = 8;
// A receiver has several pieces in flight for each piece that a sender reads at a time.
constexpr std::uint32_t kPiecesPerRead = 4;

}  // namespace

RepairSender::RepairSender(const RepairOptions& options, const ClusterState& state, NodeId self)
    : options_(options), state_(state), throttle_(options, state, self, ThrottleSide::kLeader) {}

void RepairSender::enqueue(const DiskRead& read) {
    const Id id{read.key, read.for_node, read.epoch, read.first};
    if (const auto found = pieces_.find(id); found != pieces_.end()) {
        found->second.requested_tick = ticks_;
        return;
    }
    const bool is_listed = throttle_.is_listed(read.key.topic);
    std::deque<Id>& queue = queues_[is_listed ? 1 : 0];
    if (queue.size() >= options_.max_queued_segments) return;
    pieces_.emplace(id, Piece{read.max_bytes, ticks_, is_listed});
    queue.push_back(id);
}

std::optional<DiskRead> RepairSender::next() {
    if (reading_ >= kMaxConcurrentReads) return {};
    for (const bool is_listed : {prefers_listed_, !prefers_listed_}) {
        if (queues_[is_listed ? 1 : 0].empty() || !throttle_.budget(is_listed).is_available())
            continue;
        return start_first(is_listed);
    }
    return {};
}

std::optional<DiskRead> RepairSender::start_first(bool is_listed) {
    std::deque<Id>& queue = queues_[is_listed ? 1 : 0];
    const Id id = queue.front();
    Piece& piece = pieces_.at(id);
    ByteBudget& budget = throttle_.budget(is_listed);
    const std::uint64_t max_bytes =
        budget.piece_bytes(std::min(piece.max_bytes, options_.piece_bytes));
    const Segment* segment = state_.segment(id.key);
    const std::uint64_t expected = segment == nullptr ? 0 : std::min(max_bytes, segment->bytes);
    const std::uint64_t limit =
        options_.piece_bytes * std::max(1U, options_.concurrency / kPiecesPerRead);
    if (reading_ > 0 && reading_bytes_ + expected > limit) return {};
    queue.pop_front();
    prefers_listed_ = !is_listed;
    piece.expected_bytes = expected;
    budget.spend(static_cast<std::int64_t>(expected));
    ++reading_;
    reading_bytes_ += expected;
    return DiskRead{id.key, id.requester, id.epoch, id.first, max_bytes};
}

void RepairSender::finished(const DiskRead& read, std::uint64_t size_bytes) {
    const auto found = pieces_.find({read.key, read.for_node, read.epoch, read.first});
    if (found == pieces_.end()) return;
    const Piece piece = found->second;
    if (!piece.expected_bytes) return;
    pieces_.erase(found);
    throttle_.budget(piece.is_listed)
        .spend(static_cast<std::int64_t>(size_bytes) -
               static_cast<std::int64_t>(*piece.expected_bytes));
    --reading_;
    reading_bytes_ -= *piece.expected_bytes;
    sent_bytes_ += size_bytes;
}

void RepairSender::tick(std::uint32_t shards) {
    ++ticks_;
    throttle_.tick(shards);
    // A requester that still wants its piece has asked again within its longest timeout.
    const std::uint64_t expiry_ticks =
        std::uint64_t{2} * options_.timeout_ticks * TailCopier::kMaxBackoff;
    for (std::deque<Id>& queue : queues_) {
        while (!queue.empty() && ticks_ - pieces_.at(queue.front()).requested_tick > expiry_ticks) {
            pieces_.erase(queue.front());
            queue.pop_front();
        }
    }
}

RepairTraffic RepairSender::traffic() const {
    return {.bytes = sent_bytes_, .running = reading_, .queued = pieces_.size() - reading_};
}

}  // namespace walrus::cluster
