// Jobs: work of a member that would block the loop, run elsewhere.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "walrus/base/mutex.h"
#include "walrus/net/loop.h"

namespace walrus::member {

// All on the loop, but for the work itself.
class Jobs {
public:
    // Runs what it is given on another thread, or drops it.  Null: jobs run in place.
    using Runner = std::function<void(std::function<void()>)>;

    // `loop` outlives it.
    Jobs(net::Loop& loop, Runner runner) : loop_(loop), runner_(std::move(runner)) {}
    ~Jobs() { stop(); }
    Jobs(const Jobs&) = delete;
    Jobs& operator=(const Jobs&) = delete;

    // Calls `done` with what `work` returns.  Both are copyable.  `work` may use what lives until
    // stop(), and nothing that the loop changes.
    template <class Work, class Done>
    void run(Work work, Done done) {
        if (!runner_) return done(work());
        if (completions_ == nullptr) return;
        // The result and `done` stay with this object.  The loop's queue can outlive the member.
        const auto result = std::make_shared<std::optional<decltype(work())>>();
        const std::uint64_t id = ++last_id_;
        completions_->emplace(id, [result, done = std::move(done)] { done(std::move(**result)); });
        run_and_forget([&loop = loop_, completions = std::weak_ptr(completions_), id,
                        result = result.get(), work = std::move(work)] {
            result->emplace(work());
            loop.post([completions, id] {
                if (const auto open = completions.lock()) open->extract(id).mapped()();
            });
        });
    }

    // Destroys `value` in a job.  For values that take long to free.
    template <class Value>
    void discard(Value value) {
        const auto held = std::make_shared<std::optional<Value>>(std::move(value));
        run_and_forget([held] { held->reset(); });
    }
    // As run(), for work without a result.
    void run_and_forget(std::function<void()> work) {
        if (!runner_) return work();
        runner_([gate = gate_, id = gate_->add(std::move(work))] { gate->run(id); });
    }

    // Waits for what has begun.  What has not never begins, and no `done` is called any more.
    void stop() {
        gate_->close();
        if (const auto open = std::exchange(completions_, nullptr)) open->clear();
    }

private:
    using Completions = std::map<std::uint64_t, std::function<void()>>;

    // Owns the work that has not begun.  The destructors of what a job has captured may use the
    // member, so they must run before close() returns, however long the runner keeps its queue.
    class Gate {
    public:
        std::uint64_t add(std::function<void()> work) {
            const MutexLock lock(mutex_);
            if (open_) queued_.emplace(++last_id_, std::move(work));
            return last_id_;
        }
        void run(std::uint64_t id) {
            std::function<void()> work;
            {
                const MutexLock lock(mutex_);
                auto found = queued_.extract(id);
                if (found.empty()) return;
                work = std::move(found.mapped());
                ++inside_;
            }
            std::exchange(work, nullptr)();
            const MutexLock lock(mutex_);
            if (--inside_ == 0) left_.notify_all();
        }
        void close() {
            std::map<std::uint64_t, std::function<void()>> dropped;  // Destroyed without the lock.
            MutexLock lock(mutex_);
            open_ = false;
            dropped.swap(queued_);
            while (inside_ > 0) left_.wait(lock);
        }

    private:
        Mutex mutex_;
        CondVar left_;
        std::map<std::uint64_t, std::function<void()>> queued_;
        std::uint64_t last_id_ = 0;
        std::uint64_t inside_ = 0;
        bool open_ = true;
    };

    net::Loop& loop_;
    const Runner runner_;
    const std::shared_ptr<Gate> gate_ = std::make_shared<Gate>();
    std::shared_ptr<Completions> completions_ = std::make_shared<Completions>();  // Null: stopped.
    std::uint64_t last_id_ = 0;
};

}  // namespace walrus::member
