// IoLoops: the event loops that run socket transfers, TLS and batch checks for the main loop.
//
// The main loop owns the connections.  It lends the data of one job to another loop with a message,
// and does not touch that data until a second message returns it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "walrus/net/loop.h"

namespace walrus::net {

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

    // Returns the loops, which can also run shards.
    std::vector<Loop*> loops() const;
    // Returns false if every loop has a backlog.  The main loop should then do the work itself.
    bool has_capacity() const;
    // Runs `work` on the least busy loop, and then `done` on the main loop.  `job` must be unused,
    // and `done` may destroy it.  Both functions are destroyed on the main loop.
    void run(IoJob& job, std::function<void()> work, std::function<void()> done);

    // Between these two calls, run() hands jobs over in groups.  A group costs one wake-up, so even
    // the write of a small response is worth a job.
    void begin_grouping() { is_grouping_ = true; }
    void end_grouping();
    bool is_grouping() const { return is_grouping_; }
    // Returns true if this many small jobs are cheaper for the main loop to hand over than to run.
    bool is_worth_grouping(std::size_t jobs) const;

private:
    struct Worker;

    // Sends `group_` to the least busy loop.
    void dispatch();

    Loop& main_;
    std::vector<std::unique_ptr<Worker>> workers_;
    std::vector<std::shared_ptr<IoJob::State>> group_;
    bool is_grouping_ = false;
    std::size_t next_ = 0;  // The search for the least busy loop starts here.
};

}  // namespace walrus::net
