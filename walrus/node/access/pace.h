// Pace: holds a connection to the limits of its user, which all his connections to this node share.
//
// Who is too fast is read more slowly, never refused: a request is served, and the next of its kind
// waits until that one is paid for.  A second's worth may be saved up.
#pragma once

#include <functional>

#include "walrus/node/access/caller.h"

namespace walrus::node {

// On the loop.  `guard` outlives it.
class Pace {
public:
    enum class Kind : std::uint8_t { kWrites, kReads, kOther };

    // `ask_again` is called when a request that had to wait may be taken.
    Pace(Guard& guard, std::function<void()> ask_again)
        : guard_(guard), ask_again_(std::move(ask_again)) {}
    ~Pace();
    Pace(const Pace&) = delete;
    Pace& operator=(const Pace&) = delete;

    // Also none while the guard does not know yet who may do what.
    bool may_take(Kind kind);
    // A request of `user` is served.  False: he has too many connections, and this one has to end.
    bool take(const std::string& user, Kind kind, std::uint64_t bytes);
    void replied(std::uint64_t bytes) {
        if (reads_) charge(Limit::kConsumed, bytes);
    }

private:
    void charge(Limit which, std::uint64_t amount);
    std::uint64_t wait_ms(Limit which) const;
    void leave();

    Guard& guard_;
    const std::function<void()> ask_again_;
    std::string user_;
    Guard::Usage* usage_ = nullptr;  // Null: before his first request.
    bool reads_ = false;             // The last one does.
    net::TimerId timer_ = 0;
};

}  // namespace walrus::node
