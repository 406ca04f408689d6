// LocalReads: how many reads of this node's copies clients have under way.
//
// All reads of a node wait in one queue for its workers, those of other nodes too.  So clients'
// reads beyond a few wait here, where one whose reader is gone is left out.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <utility>

namespace walrus::broker {

// On the loop.
class LocalReads {
public:
    // True: begin now, and leave() when the read is answered.  False: wait().
    bool enter() {
        if (running_ >= kAtOnce || !waiting_.empty()) return false;
        ++running_;
        return true;
    }
    // Calls `begin`, as after enter(), when it is its turn; never, if `reader` is gone by then.
    void wait(std::weak_ptr<const void> reader, std::function<void()> begin) {
        waiting_.push_back({std::move(reader), std::move(begin)});
    }
    void leave() {
        --running_;
        while (running_ < kAtOnce && !waiting_.empty()) {
            const Waiting next = std::move(waiting_.front());
            waiting_.pop_front();
            if (next.reader.expired()) continue;
            ++running_;
            next.begin();
        }
    }
    // Everybody begins, to find that there is nothing to read from any more.
    void close() {
        for (const Waiting& each : std::exchange(waiting_, {})) {
            ++running_;
            each.begin();
        }
    }

private:
    static constexpr std::size_t kAtOnce = 8;

    struct Waiting {
        std::weak_ptr<const void> reader;
        std::function<void()> begin;
    };

    std::size_t running_ = 0;
    std::deque<Waiting> waiting_;
};

}  // namespace walrus::broker
