// Committer: decides which thread writes a LogWriter's staged bytes.
//
// One thread has the turn at a time.  In durability class disk, an appender that finds the turn
// free writes its own group, so a single writer needs no thread switch.  It then offers the turn to
// a member of the next group.  The commit thread, or a Driver in its place, writes everything else.
#pragma once

#include <functional>
#include <memory>
#include <thread>
#include <utility>

#include "walrus/base/mutex.h"
#include "walrus/base/strong.h"
#include "walrus/env/env.h"

namespace walrus::wal {

class LogWriter;

// All methods need the writer's lock, except for start() and join().
class Committer {
public:
    // Without a `queue`, the commit thread uses blocking writes.
    Committer(LogWriter& writer, std::unique_ptr<env::IoQueue> queue)
        : writer_(writer), queue_(std::move(queue)) {}

    void start() {
        thread_ = std::thread([this] { run(); });
    }
    // Makes the commit thread see that the writer is stopping.
    void stop() {
        if (queue_) queue_->wake();
        notify();
    }
    void join() {
        if (thread_.joinable()) thread_.join();
    }

    bool is_writing() const { return leading_; }
    // Writes on the calling thread until everything before `until` is durable.  The turn must be
    // free, or must have been offered to the caller.
    void lead(MutexLock& lock, Lsn until);

    // Returns true if a new append would not be written without notice_work().
    bool needs_notice(bool appender_writes) const {
        return queue_waiting_ || (!leading_ && !appender_writes);
    }
    void notice_work() { queue_waiting_ ? interrupt_wait() : kick(); }
    // Wakes the driver, or else the commit thread if it is idle.
    void kick();
    // Wakes the commit thread if it waits for a completion.
    void interrupt_wait() {
        if (std::exchange(queue_waiting_, false)) queue_->wake();
    }
    // Wakes the commit thread even if there is a driver, because only that thread retries on a full
    // disk.
    void notify() { wake_.notify_one(); }

    // From now on, drive() does the commit thread's work.  `wake` is called under the lock to ask
    // for it.  kBusy: the log already has a driver.
    Status attach_driver(env::IoQueue& queue, std::function<void()> wake);
    // Takes completions, submits the staged bytes and runs callbacks, without waiting.
    void drive(MutexLock& lock);
    // Submits the staged bytes, waits for one completion and runs callbacks.
    void drive_and_wait(MutexLock& lock);
    // Waits for the driver's requests, and returns the work to the commit thread.
    void detach_driver(MutexLock& lock);

private:
    void hand_over();
    void run();
    void wait_for_disk_space(MutexLock& lock);
    void pump_queue(MutexLock& lock);
    bool begin_driving();
    // Returns false if the driver has nothing in flight.
    bool await_driven(MutexLock& lock);
    void end_driving();

    LogWriter& writer_;
    const std::unique_ptr<env::IoQueue> queue_;
    bool leading_ = false;        // Some thread has the turn.
    bool driver_leads_ = false;   // The driver has the turn.
    bool driver_woken_ = false;   // A call of drive() has been requested.
    bool queue_waiting_ = false;  // The commit thread waits for a completion.
    bool is_idle_ = false;        // The commit thread waits for work.
    env::IoQueue* driver_ = nullptr;
    std::function<void()> driver_wake_;
    CondVar wake_;
    std::thread thread_;
};

}  // namespace walrus::wal
