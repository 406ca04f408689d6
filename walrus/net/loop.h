// Loop: the one thread on which a server's state lives.
//
// Everything that a server decides, it decides here, one function after the other; so its rooms
// need no locks.  What blocks (a cold read, a sync) runs elsewhere and comes back with post().
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

namespace walrus::net {

// A timer that was set; 0 is none.
using TimerId = std::uint64_t;

class Loop {
public:
    virtual ~Loop() = default;

    // Runs `work` on the loop, after what was posted before.  From any thread.
    virtual void post(std::function<void()> work) = 0;
    // Posts `work` and keeps `owner` alive until it has run.  Work that captures a shared pointer
    // needs an allocation, whereas work that captures only a plain pointer does not.
    virtual void post_with_owner(std::shared_ptr<const void> owner, std::function<void()> work) {
        post([owner = std::move(owner), work = std::move(work)] { work(); });
    }

    // Like post(), but `work` also runs if the caller, which is another loop, then blocks.  Loops
    // that share one thread must therefore run it before they return.
    virtual void dispatch(std::function<void()> work) { post(std::move(work)); }
    // Dispatches `work` and waits for it.  It blocks, so it is only for starting and stopping.
    void run_and_wait(const std::function<void()>& work);
    // Returns true if the calling thread is running the work of a different loop.  State that
    // belongs to this loop asserts the opposite.
    bool is_foreign() const { return running != nullptr && running != this; }

    // Declares, for as long as it exists, that this thread runs the work of a loop.
    class Scope {
    public:
        explicit Scope(const Loop* loop) : previous_(std::exchange(running, loop)) {}
        ~Scope() { running = previous_; }
        Scope(const Scope&) = delete;
        Scope& operator=(const Scope&) = delete;

    private:
        const Loop* const previous_;
    };

    // --- on the loop only ---
    // Runs `work` once, not before `delay_ms` have passed.
    virtual TimerId after_ms(std::uint64_t delay_ms, std::function<void()> work) = 0;
    // The timer's work will not run.  Fine when it has run, or is 0.
    virtual void cancel(TimerId timer) = 0;
    // Calls `readable` whenever the descriptor is, until unwatch(), which has to come before the
    // descriptor is closed.  False: this loop cannot, and nothing will be called.
    virtual bool watch(int /*fd*/, std::function<void()> /*readable*/) { return false; }
    virtual void unwatch(int /*fd*/) {}
    // Monotonic, in milliseconds since some moment; and the wall clock's, since 1970.
    virtual std::uint64_t now_ms() const = 0;
    virtual std::uint64_t wall_ms() const = 0;

private:
    static inline constinit thread_local const Loop* running = nullptr;
};

}  // namespace walrus::net
