#include "walrus/node/kafka/fetching/backlog_turns.h"

#include <algorithm>
#include <utility>

namespace walrus::node::kafka {

std::size_t BacklogTurns::choose(std::deque<FetchEntry*>& unread) {
    constexpr std::size_t kMinPartitions = 4;
    constexpr std::size_t kMaxPartitionsPerRound = 128;
    constexpr std::uint64_t kMinTurnBytes = 64 << 10;
    // Timestamps come from producers and can be anything.  So no partition waits more than this
    // many times as long as it would if all took turns in a circle.
    constexpr std::size_t kMaxSlowdown = 4;

    const std::size_t count = unread.size();
    turn_bytes_ = UINT64_MAX;
    if (shared_bytes_ == 0 || count <= kMinPartitions) return count;
    turn_bytes_ = std::max(kMinTurnBytes, shared_bytes_ / count);
    const auto urgency = [&](const FetchEntry* entry) {
        const bool is_overdue =
            entry->last_turn == 0 || turns_ - entry->last_turn >= kMaxSlowdown * count;
        return std::pair(is_overdue ? INT64_MIN : entry->timestamp_ms, entry->last_turn);
    };
    const std::size_t chosen =
        std::clamp(count / kMaxSlowdown, kMinPartitions, kMaxPartitionsPerRound);
    std::ranges::partial_sort(unread, unread.begin() + static_cast<std::ptrdiff_t>(chosen), {},
                              urgency);
    return chosen;
}

}  // namespace walrus::node::kafka
