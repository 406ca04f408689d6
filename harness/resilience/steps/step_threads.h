// The threads on which the steps of a fault injection run are carried out.
#pragma once

#include <condition_variable>
#include <functional>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

namespace walrus::harness {

// A node is killed when the thread that started it ends.  These threads therefore stay after their
// work until this object is destroyed, and the object must outlive the system under test.  It is
// used by one thread at a time.
class StepThreads {
public:
    // Calls `work` on a new thread.
    void start(std::function<void()> work) {
        threads_.emplace_back([work = std::move(work)](const std::stop_token& stop) {
            work();
            std::mutex mutex;
            std::unique_lock lock(mutex);
            std::condition_variable_any().wait(lock, stop, [] { return false; });
        });
    }

private:
    std::vector<std::jthread> threads_;
};

}  // namespace walrus::harness
