#include "walrus/simulator/broker/platform/process_loop.h"

#include <utility>

namespace walrus::broker_sim {

ProcessLoop::ProcessLoop(SimContext& context, std::function<void()> after_work)
    : context_(context),
      after_work_(std::move(after_work)),
      skew_ms_(context.between(0, kMaxClockSkewMs)) {}

void ProcessLoop::post(std::function<void()> work) {
    posted_.push_back(std::move(work));
    schedule_batch();
}

void ProcessLoop::dispatch(std::function<void()> work) {
    posted_.push_back(std::move(work));
    for (std::size_t left = posted_.size(); left > 0; --left) run_first();
}

net::TimerId ProcessLoop::after_ms(std::uint64_t delay_ms, std::function<void()> work) {
    const net::TimerId timer = ++last_timer_;
    timers_.emplace(timer, std::move(work));
    context_.after_ms(delay_ms, [this, timer] {
        if (is_paused_) return post([this, timer] { fire(timer); });
        fire(timer);
        after_work_();
    });
    return timer;
}

// The work is destroyed outside the map, because its destructor may cancel other timers.
void ProcessLoop::cancel(net::TimerId timer) {
    const auto cancelled = timers_.extract(timer);
}

std::uint64_t ProcessLoop::wall_ms() const {
    return testing::SimClock::kStartWallMs + now_ms() + skew_ms_;
}

void ProcessLoop::set_paused(bool paused) {
    is_paused_ = paused;
    schedule_batch();
}

void ProcessLoop::clear() {
    is_paused_ = false;
    while (!posted_.empty() || !timers_.empty()) {
        const auto posted = std::exchange(posted_, {});
        const auto timers = std::exchange(timers_, {});
    }
}

void ProcessLoop::schedule_batch() {
    constexpr std::uint64_t kMaxDelayNs = 400'000;
    if (is_paused_ || posted_.empty() || std::exchange(is_scheduled_, true)) return;
    context_.schedule().after(context_.between(1, kMaxDelayNs), [this] { run_batch(); });
}

void ProcessLoop::run_batch() {
    constexpr std::uint64_t kMaxBusyBatches = 5'000;  // They take about one second.
    for (std::size_t left = posted_.size(); left > 0 && !is_paused_; --left) run_first();
    is_scheduled_ = false;
    busy_batches_ = posted_.empty() ? 0 : busy_batches_ + 1;
    if (busy_batches_ > kMaxBusyBatches)
        context_.fail("busy-loop", "an event loop has kept waking itself {} times", busy_batches_);
    after_work_();
    schedule_batch();
}

void ProcessLoop::run_first() {
    const Scope scope(this);
    const std::function<void()> work = std::move(posted_.front());
    posted_.pop_front();
    work();
}

void ProcessLoop::fire(net::TimerId timer) {
    const Scope scope(this);
    if (const auto due = timers_.extract(timer)) due.mapped()();
}

}  // namespace walrus::broker_sim
