// ProcessLoop: the event loop of one simulated broker, in virtual time.
#pragma once

#include <deque>
#include <functional>
#include <unordered_map>

#include "walrus/net/loop.h"
#include "walrus/simulator/broker/sim_context.h"

namespace walrus::broker_sim {

// Posted work runs in order after a random fraction of a millisecond, so a crash can fall between a
// write and its flush.  One loop serves all successive processes of a broker.
class ProcessLoop final : public net::Loop {
public:
    // Calls `after_work` after each batch of work.
    explicit ProcessLoop(
        SimContext& context, std::function<void()> after_work = [] {});

    void post(std::function<void()> work) override;
    // Runs the posted work and then `work` immediately, even if the loop is paused.
    void dispatch(std::function<void()> work) override;
    net::TimerId after_ms(std::uint64_t delay_ms, std::function<void()> work) override;
    void cancel(net::TimerId timer) override;
    std::uint64_t now_ms() const override { return context_.now_ms(); }
    std::uint64_t wall_ms() const override;

    // A paused loop runs nothing, like a process that was stopped with SIGSTOP.
    void set_paused(bool paused);
    bool is_paused() const { return is_paused_; }
    // Discards all posted work and all timers, because the process has ended.
    void clear();

private:
    void schedule_batch();
    // Runs the work that was posted before this call.
    void run_batch();
    void run_first();
    // Runs the timer's work unless the timer was cancelled.
    void fire(net::TimerId timer);

    SimContext& context_;
    const std::function<void()> after_work_;
    const std::uint64_t skew_ms_;
    std::deque<std::function<void()>> posted_;
    std::unordered_map<net::TimerId, std::function<void()>> timers_;
    net::TimerId last_timer_ = 0;
    std::uint64_t busy_batches_ = 0;  // The successive batches that have left more work.
    bool is_scheduled_ = false;
    bool is_paused_ = false;
};

}  // namespace walrus::broker_sim
