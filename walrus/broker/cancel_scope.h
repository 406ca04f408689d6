// CancelScope: keeps the callbacks of a workflow from running after the workflow has ended.
#pragma once

#include <functional>
#include <memory>
#include <utility>

namespace walrus::broker {

// Used on one loop.  Destroying the scope cancels it.
class CancelScope {
public:
    CancelScope() = default;
    // A running callback keeps `owner` alive, so it may drop the last other reference.  Callbacks
    // are also skipped while `may_continue`, if there is one, returns false.
    template <class Owner>
    explicit CancelScope(std::enable_shared_from_this<Owner>& owner,
                         std::function<bool()> may_continue = {})
        : state_(std::make_shared<State>(State{[&owner] { return owner.weak_from_this().lock(); },
                                               std::move(may_continue)})) {}
    CancelScope(const CancelScope&) = delete;
    CancelScope& operator=(const CancelScope&) = delete;

    // Returns a function that calls `callback`, unless the scope has been cancelled by then.
    template <class Callback>
    auto guard(Callback callback) const {
        return [weak = std::weak_ptr(state_), callback = std::move(callback)](auto&&... arguments) {
            std::shared_ptr<const void> owner;
            if (enter(weak, owner)) callback(std::forward<decltype(arguments)>(arguments)...);
        };
    }
    // Returns a pointer that expires at the cancellation, for a callback that must still respond.
    std::weak_ptr<const void> token() const { return state_; }
    // Cancels all callbacks, including those that are guarded later.
    void cancel() { state_.reset(); }
    // Cancels only the callbacks that have been guarded so far.  It must not follow cancel().
    void restart() { state_ = std::make_shared<State>(*state_); }

private:
    struct State {
        std::function<std::shared_ptr<const void>()> lock_owner;
        std::function<bool()> may_continue;
    };

    // Returns true if a callback may run, and then stores the reference to keep in `owner`.
    static bool enter(const std::weak_ptr<State>& weak, std::shared_ptr<const void>& owner) {
        const std::shared_ptr<State> state = weak.lock();
        if (state == nullptr) return false;
        if (!state->lock_owner) return true;
        owner = state->lock_owner();
        return owner != nullptr && (!state->may_continue || state->may_continue());
    }

    std::shared_ptr<State> state_ = std::make_shared<State>();
};

}  // namespace walrus::broker
