// ProduceWindow: limits the Produce requests that one connection has in progress.
//
// A request that waits in the broker beyond its timeout is still stored, and the client sends it
// again.  Under overload, all capacity would go to such requests.  So a connection may have only
// about two seconds of work in progress, and the rest of its backlog stays with the client.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "walrus/base/ring_queue.h"

namespace walrus::node::kafka {

class ProduceWindow {
public:
    // Returns true if another request may start.  `unanswered` of the added ones are in progress.
    // After false, the caller must ask again whenever one of them completes.
    bool is_open(std::size_t unanswered, std::uint64_t now_ms) {
        for (; requests_.size() > unanswered; requests_.pop_front()) {
            bytes_ -= requests_.front().size_bytes;
            if (was_full_)
                window_bytes_ = std::min(window_bytes_ + requests_.front().size_bytes,
                                         sustainable_bytes(now_ms));
        }
        if (!requests_.empty() && now_ms - requests_.front().began_ms > kWorkMs)
            window_bytes_ = std::min(window_bytes_, sustainable_bytes(now_ms));
        was_full_ = bytes_ >= window_bytes_;
        return !was_full_;
    }

    void add(std::uint64_t size_bytes, std::uint64_t now_ms) {
        bytes_ += size_bytes;
        requests_.push_back({size_bytes, now_ms, bytes_});
    }

private:
    static constexpr std::uint64_t kWorkMs = 2'000;
    static constexpr std::uint64_t kSmallestWindowBytes = 4 << 20;

    struct Request {
        std::uint64_t size_bytes = 0;
        std::uint64_t began_ms = 0;
        std::uint64_t backlog_bytes = 0;  // This request and those in progress when it began.
    };

    // Returns what completes in kWorkMs at the rate that the oldest request has seen.
    std::uint64_t sustainable_bytes(std::uint64_t now_ms) const {
        const Request& oldest = requests_.front();
        return std::max(kSmallestWindowBytes,
                        oldest.backlog_bytes * kWorkMs / (now_ms - oldest.began_ms + 1));
    }

    RingQueue<Request> requests_;
    std::uint64_t bytes_ = 0;
    std::uint64_t window_bytes_ = kSmallestWindowBytes;
    bool was_full_ = false;
};

}  // namespace walrus::node::kafka
