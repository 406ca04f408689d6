// LoopAnswer: passes the event loop's response to the admin thread that waits for it.
#pragma once

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <utility>

#include "walrus/node/admin/admin_page.h"

namespace walrus::node {

// The response may arrive after the admin thread has stopped waiting.  Thread-safe.
class LoopAnswer {
public:
    // Stores the response, unless there already is one.
    void set(Writing writing) {
        const std::scoped_lock lock(mutex_);
        if (!writing_) writing_ = std::move(writing);
        answered_.notify_all();
    }
    // Returns true if the response is there, or if the admin thread no longer waits for it.
    bool is_over() {
        const std::scoped_lock lock(mutex_);
        return has_left_ || writing_.has_value();
    }
    // Returns the response, or nothing if the event loop is busy for too long.
    std::optional<Writing> wait() {
        constexpr std::chrono::seconds kWaitTimeout{5};
        std::unique_lock lock(mutex_);
        answered_.wait_for(lock, kWaitTimeout, [this] { return writing_.has_value(); });
        has_left_ = true;
        return std::exchange(writing_, std::nullopt);
    }

private:
    std::mutex mutex_;
    std::condition_variable answered_;
    std::optional<Writing> writing_;
    bool has_left_ = false;  // wait() has returned.
};

}  // namespace walrus::node
