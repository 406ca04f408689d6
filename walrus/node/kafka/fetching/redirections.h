// Redirections: where a leader has recently sent the consumer of one connection (KIP-392).
//
// A consumer comes back without progress if it cannot reach the preferred replica, does not accept
// it, or is sent back by it.  The leader then serves the partition itself for a while.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

namespace walrus::node::kafka {

class Redirections {
public:
    // Returns true if the consumer should be redirected now, and remembers that.
    bool admit(const std::string& topic, std::int32_t partition, std::int64_t offset,
               std::uint64_t now_ms) {
        if (now_ms >= next_cleanup_ms_) {
            next_cleanup_ms_ = now_ms + kRememberMs;
            std::erase_if(sent_,
                          [&](const auto& entry) { return now_ms >= entry.second.until_ms; });
        }
        Sent& sent = sent_[{partition, topic}];
        if (now_ms >= sent.until_ms || (!sent.has_failed && offset != sent.offset)) {
            sent = {offset, now_ms + kRememberMs};
            return true;
        }
        // A consumer that took long to come back has run into a timeout, and would do so again.
        const std::uint64_t away_ms = now_ms + kRememberMs - sent.until_ms;
        if (!std::exchange(sent.has_failed, true)) sent.until_ms = now_ms + kRetryMs + 4 * away_ms;
        return false;
    }

private:
    // Longer than a client's request timeout, and shorter than its lease of a preferred replica.
    static constexpr std::uint64_t kRememberMs = 70'000;
    static constexpr std::uint64_t kRetryMs = 5'000;

    struct Sent {
        std::int64_t offset = 0;
        std::uint64_t until_ms = 0;
        bool has_failed = false;
    };

    std::map<std::pair<std::int32_t, std::string>, Sent> sent_;
    std::uint64_t next_cleanup_ms_ = 0;
};

}  // namespace walrus::node::kafka
