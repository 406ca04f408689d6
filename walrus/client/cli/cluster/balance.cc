#include "walrus/client/cli/cluster/balance.h"

#include <algorithm>
#include <map>

namespace walrus::client {

std::vector<LeaderMove> plan_balance(std::vector<LedTopic> topics) {
    std::map<std::uint64_t, std::uint64_t> led;
    for (const LedTopic& topic : topics) ++led[topic.leader];
    std::vector<LeaderMove> moves;
    // Each move brings two shares closer to each other, so this ends.
    for (bool has_moved = true; has_moved;) {
        has_moved = false;
        for (LedTopic& topic : topics) {
            const auto least = std::ranges::min_element(
                topic.candidates, {}, [&](std::uint64_t node) { return led[node]; });
            if (least == topic.candidates.end() || led[*least] + 1 >= led[topic.leader]) continue;
            --led[topic.leader];
            ++led[*least];
            const auto known = std::ranges::find(moves, topic.name, &LeaderMove::topic);
            if (known != moves.end())
                known->to = *least;
            else
                moves.push_back({topic.name, topic.leader, *least});
            topic.leader = *least;
            has_moved = true;
        }
    }
    std::erase_if(moves, [](const LeaderMove& move) { return move.from == move.to; });
    return moves;
}

}  // namespace walrus::client
