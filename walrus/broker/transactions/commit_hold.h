// CommitHold: the time until which a coordinator delays commits for a backup or a cut.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>

namespace walrus::broker {

// The brief holds of a standby's frequent cuts are kept apart, so that they never end the hold of a
// backup.  Used by one thread at a time.
class CommitHold {
public:
    bool is_on(std::uint64_t now_ms) const { return now_ms < std::max(until_ms_, brief_until_ms_); }

    // Begins a hold of `hold_ms`, or ends it if that is 0.  A brief hold replaces the previous one,
    // and another hold is never extended.  `release` runs between two holds, so that a commit that
    // waited for one does not wait for the next.
    void change(bool is_brief, std::uint64_t hold_ms, std::uint64_t now_ms,
                const std::function<void()>& release) {
        std::uint64_t& until_ms = is_brief ? brief_until_ms_ : until_ms_;
        if (is_brief || hold_ms == 0) until_ms = 0;
        release();
        if (until_ms <= now_ms) until_ms = now_ms + hold_ms;
    }

private:
    std::uint64_t until_ms_ = 0;
    std::uint64_t brief_until_ms_ = 0;
};

}  // namespace walrus::broker
