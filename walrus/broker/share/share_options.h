// The broker's settings for share groups.
#pragma once

#include <cstdint>
#include <string>

namespace walrus::broker {

// The default of a group config, and the range within which a group may set it.
struct BoundedDefault {
    std::uint32_t standard = 0;
    std::uint32_t min = 0;
    std::uint32_t max = 0;
};

struct ShareOptions {
    BoundedDefault lock_ms = {30'000, 15'000, 60'000};
    BoundedDefault delivery_limit = {5, 2, 10};
    BoundedDefault max_locks = {2'000, 100, 4'000};
    BoundedDefault heartbeat_ms = {5'000, 5'000, 15'000};
    BoundedDefault session_ms = {45'000, 45'000, 60'000};
    std::uint32_t max_members = 200;
    std::uint32_t max_sessions = 2'000;
    std::string dead_letter_prefix = "dlq.";
    bool creates_dead_letter_topics = false;
};

}  // namespace walrus::broker
