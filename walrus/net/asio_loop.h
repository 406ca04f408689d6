// AsioLoop: the Loop of a server, on asio.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "walrus/base/clock.h"
#include "walrus/net/loop.h"

namespace asio {
class io_context;
}

namespace walrus::net {

class SocketPoll;

// Work that was posted and timers that are set when the loop is destroyed never run.  What uses the
// loop (a FrameServer) must be gone before it.
//
// Waking a thread costs more than a small request does.  The thread of a loop in a group therefore
// runs the work that it has posted to an idle loop of that group itself, if such work has recently
// been short.  A loop's work still runs in order and never concurrently, but not always on the
// same thread.  Long work wakes the loop's own thread, so busy loops run in parallel.
class AsioLoop final : public Loop {
public:
    explicit AsioLoop(Clock& clock = system_clock());
    ~AsioLoop() override;

    // Joins the group that `group` identifies.  Call it before any of the group's loops runs.  All
    // of them must have stopped before one is destroyed, and none may wait for another.
    void join_group(const void* group);

    // Serves until stop(); the calling thread is the loop.
    void run();
    // Makes run() return soon.  From any thread; also before run().
    void stop();

    // Calls `on_signal` on the loop for each of these signals instead of their usual effect.  Once.
    void watch_signals(const std::vector<int>& signals, std::function<void(int)> on_signal);

    void post(std::function<void()> work) override;
    void post_with_owner(std::shared_ptr<const void> owner, std::function<void()> work) override;
    void dispatch(std::function<void()> work) override;
    TimerId after_ms(std::uint64_t delay_ms, std::function<void()> work) override;
    void cancel(TimerId timer) override;
    bool watch(int fd, std::function<void()> readable) override;
    void unwatch(int fd) override;
    std::uint64_t now_ms() const override;
    std::uint64_t wall_ms() const override;

    // For this room only.
    asio::io_context& context();
    SocketPoll& sockets();
    // Returns a handler for asio that runs `handler` as work of this loop.  Every handler of
    // context() needs this.  Work that it posts follows the other handlers that are ready, so that
    // the messages of several peers are processed together.
    template <class Handler>
    auto serving(Handler handler) {
        return [this, handler = std::move(handler)](const auto&... results) mutable {
            const std::scoped_lock lock(running_mutex_);
            Handler destroyed_under_the_lock = std::move(handler);
            destroyed_under_the_lock(results...);
        };
    }

private:
    struct Impl;

    std::mutex running_mutex_;  // The thread that runs the loop's work holds it.
    std::unique_ptr<Impl> impl_;
};

}  // namespace walrus::net
