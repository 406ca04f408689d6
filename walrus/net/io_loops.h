// IoLoops: the threads of a broker's event loops other than the main one.
//
// The main loop owns the connections to other brokers.  It lends the socket of one large transfer
// to another loop with a message, and does not touch the socket until a second message returns it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "walrus/net/loop.h"

namespace walrus::net {

class AsioLoop;

// A job that was handed to another loop.  Used on the main loop.  Destroying it cancels the job,
// and waits if the job is running, so the lent data can be freed afterwards.
class IoJob {
public:
    IoJob() = default;
    ~IoJob();
    IoJob(const IoJob&) = delete;
    IoJob& operator=(const IoJob&) = delete;
    IoJob(IoJob&&) = delete;
    IoJob& operator=(IoJob&&) = delete;

private:
    friend class IoLoops;
    struct State;

    std::shared_ptr<State> state_;
};

// Used on the main loop, which must outlive it.
class IoLoops {
public:
    // Starts `count` loops on threads named event-loop-1, event-loop-2, and so on.
    IoLoops(Loop& main, std::uint32_t count);
    // Uses loops that the caller runs, and does not run after this object is destroyed.
    IoLoops(Loop& main, const std::vector<Loop*>& loops);
    ~IoLoops();
    IoLoops(const IoLoops&) = delete;
    IoLoops& operator=(const IoLoops&) = delete;
    IoLoops(IoLoops&&) = delete;
    IoLoops& operator=(IoLoops&&) = delete;

    std::vector<Loop*> loops() const;
    // Returns one of the loops that this object has started.
    AsioLoop& asio_loop(std::size_t index) const;
    // Returns false if every loop has a backlog.  The main loop should then do the work itself.
    bool has_capacity() const;
    // Runs `work` on the least busy loop, and then `done` on the main loop.  `job` must be unused,
    // and `done` may destroy it.  Both functions are destroyed on the main loop.
    void run(IoJob& job, std::function<void()> work, std::function<void()> done);

private:
    struct Worker;

    Loop& main_;
    std::vector<std::unique_ptr<Worker>> workers_;
    std::size_t next_ = 0;  // The search for the least busy loop starts here.
};

}  // namespace walrus::net
