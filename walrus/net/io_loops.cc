#include "walrus/net/io_loops.h"

#include <algorithm>
#include <atomic>
#include <mutex>
#include <string>
#include <thread>
#include <utility>

#include "walrus/base/assert.h"
#include "walrus/base/thread_name.h"
#include "walrus/net/asio_loop.h"

namespace walrus::net {

struct IoJob::State {
    std::mutex mutex;            // Held while `work` runs.  Only a cancellation waits for it.
    std::function<void()> work;  // Null after a cancellation.
    std::function<void()> done;  // Used by the main loop only.
};

IoJob::~IoJob() {
    if (state_ == nullptr) return;
    const std::scoped_lock lock(state_->mutex);
    state_->work = nullptr;
    state_->done = nullptr;
}

struct IoLoops::Worker {
    Loop* loop = nullptr;
    std::atomic<std::size_t> backlog = 0;  // Jobs that are queued or running.
    std::unique_ptr<AsioLoop> own_loop;
    std::thread thread;
};

IoLoops::IoLoops(Loop& main, std::uint32_t count) : main_(main) {
    for (std::uint32_t number = 1; number <= count; ++number) {
        Worker& worker = *workers_.emplace_back(std::make_unique<Worker>());
        worker.own_loop = std::make_unique<AsioLoop>();
        worker.loop = worker.own_loop.get();
        worker.thread = std::thread([&worker, number] {
            set_thread_name(("event-loop-" + std::to_string(number)).c_str());
            worker.own_loop->run();
        });
    }
}

IoLoops::IoLoops(Loop& main, const std::vector<Loop*>& loops) : main_(main) {
    for (Loop* const loop : loops) workers_.emplace_back(std::make_unique<Worker>())->loop = loop;
}

IoLoops::~IoLoops() {
    for (const auto& worker : workers_) {
        if (worker->own_loop == nullptr) continue;
        worker->own_loop->stop();
        worker->thread.join();
    }
}

std::vector<Loop*> IoLoops::loops() const {
    std::vector<Loop*> all;
    all.reserve(workers_.size());
    for (const auto& worker : workers_) all.push_back(worker->loop);
    return all;
}

AsioLoop& IoLoops::asio_loop(std::size_t index) const {
    return *workers_.at(index)->own_loop;
}

// With few loops the main loop has to take its share.  With many, its own time is the limit.
bool IoLoops::has_capacity() const {
    const std::size_t max_backlog = 2 * workers_.size();
    return std::ranges::any_of(workers_,
                               [&](const auto& worker) { return worker->backlog < max_backlog; });
}

void IoLoops::run(IoJob& job, std::function<void()> work, std::function<void()> done) {
    WALRUS_ASSERT(job.state_ == nullptr && !workers_.empty());
    job.state_ = std::make_shared<IoJob::State>();
    job.state_->work = std::move(work);
    job.state_->done = std::move(done);
    next_ = (next_ + 1) % workers_.size();
    Worker* chosen = workers_[next_].get();
    for (const auto& worker : workers_)
        if (worker->backlog < chosen->backlog) chosen = worker.get();
    ++chosen->backlog;
    chosen->loop->post([&main = main_, chosen, state = job.state_]() mutable {
        {
            const std::scoped_lock lock(state->mutex);
            if (state->work) state->work();
        }
        --chosen->backlog;
        main.post([state = std::move(state)] {
            if (state->done) std::exchange(state->done, nullptr)();
        });
    });
}

}  // namespace walrus::net
