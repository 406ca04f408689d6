// OutageAges: tells a failover from a lasting outage.
//
// A Metadata response waits for a new leader during a failover.  That also delays the client's
// later requests, so the response must not wait for a partition that stays offline.
#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace walrus::node::kafka {

// Used on the main loop.
class OutageAges {
public:
    static constexpr std::uint64_t kFailoverMs = 500;

    // Returns true for kFailoverMs after the first call with this subject and state.  `state` must
    // differ between the subject's outages, unless end() is called between them.
    bool is_recent(const std::string& subject, std::uint64_t state, std::uint64_t now_ms) {
        // Nobody reports the end for a deleted topic.  Forgetting an outage costs one more wait.
        constexpr std::size_t kRememberedOutages = 200'000;
        if (outages_.size() > kRememberedOutages) outages_.clear();
        Outage& outage = outages_.try_emplace(subject, Outage{state, now_ms}).first->second;
        if (outage.state != state) outage = {state, now_ms};
        return now_ms - outage.since_ms < kFailoverMs;
    }
    void end(const std::string& subject) { outages_.erase(subject); }

private:
    struct Outage {
        std::uint64_t state;
        std::uint64_t since_ms;
    };

    std::map<std::string, Outage> outages_;
};

}  // namespace walrus::node::kafka
