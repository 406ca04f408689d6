// Which topics are to be led by which nodes, so that all have the same share.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace walrus::client {

// A partition as the cluster names it, with the nodes that have copies and take new ones.
struct LedTopic {
    std::string name;
    std::uint64_t leader = 0;
    std::vector<std::uint64_t> candidates = {};
};

struct LeaderMove {
    std::string topic;
    std::uint64_t from = 0;
    std::uint64_t to = 0;

    friend bool operator==(const LeaderMove&, const LeaderMove&) = default;
};

// In order, as few as that takes; nothing when no single move makes the shares more equal.
std::vector<LeaderMove> plan_balance(std::vector<LedTopic> topics);

}  // namespace walrus::client
