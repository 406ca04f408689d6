// NodeFault: what faults of one node have in common.  Only for this folder.
#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <csignal>
#include <cstdint>
#include <optional>
#include <string>

#include "harness/driver/supervised_process.h"
#include "harness/metrics/paced_clock.h"
#include "harness/resilience/fault/fault.h"

namespace walrus::harness {

// The node is started again, or was never down.
class NodeFault : public Fault {
public:
    NodeFault(const FaultTools& tools, std::uint32_t node) : tools_(tools), node_(node) {}

    Result<std::string> heal() override {
        if (tools_.is_destroyed(node_))
            return std::string("the node has left for good and stays down");
        WALRUS_RETURN_IF_ERROR(tools_.nodes.start(node_));
        return fmt::format("started as {}", process_name(facts()));
    }
    Result<std::string> await_healed() override {
        if (has_survived_ || tools_.is_destroyed(node_)) return std::string();
        WALRUS_RETURN_IF_ERROR(await_recovery(
            [&](std::uint64_t timeout_ms) { return tools_.nodes.wait_ready(node_, timeout_ms); }));
        return fmt::format("{} answers at {}", process_name(facts()), facts().address);
    }
    std::uint64_t last_unfinished_ns() const final { return last_unfinished_ns_; }

protected:
    // Returns the pause between two polls of an operation that has run for `elapsed_ns`.  The pause
    // grows, so that the polls put little load on the brokers.
    static std::uint64_t poll_pause_ns(std::uint64_t elapsed_ns) {
        return std::clamp<std::uint64_t>(elapsed_ns / 20, 5'000'000, 100'000'000);
    }

    // Returns the result of `wait`, which gets a timeout in milliseconds, within the start timeout.
    // A watched fault polls instead, because only a poll that fails shows an unfinished recovery.
    template <class Wait>
    auto await_recovery(const Wait& wait) -> decltype(wait(0)) {
        if (!tools_.is_watched) return wait(tools_.start_timeout_ms);
        PacedClock& clock = machine_clock();
        const std::uint64_t begin_ns = clock.monotonic_ns();
        for (;;) {
            const std::uint64_t asked_ns = clock.monotonic_ns();
            auto result = wait(0);
            if (result) return result;
            last_unfinished_ns_ = asked_ns;
            if (result.error().code != Errc::kTimeout) return result;
            if ((asked_ns - begin_ns) / 1'000'000 >= tools_.start_timeout_ms) {
                return Error{
                    Errc::kTimeout,
                    fmt::format("{} did not recover within {} ms; the last poll found: {}",
                                facts().name, tools_.start_timeout_ms, result.error().message)};
            }
            clock.wait_until(clock.monotonic_ns() + poll_pause_ns(asked_ns - begin_ns));
        }
    }

    NodeFacts facts() const { return tools_.nodes.facts(node_); }

    // Ends the healing of a fault that the node can survive.  A node that has exited is started
    // again, as its supervisor would do.  Returns `seen`, followed by what that took.
    Result<std::string> restart_if_exited(const std::string& seen) {
        has_survived_ = !has_ended(facts().pid);
        if (has_survived_) return seen;
        const auto started = NodeFault::heal();
        if (!started) return started;
        return fmt::format("{}; the process had already exited; {}", seen, *started);
    }

    const FaultTools tools_;
    const std::uint32_t node_;

    bool has_survived_ = false;  // The node needs no restart, so await_healed() does not wait.
    std::uint64_t last_unfinished_ns_ = 0;
};

// A fault that starts with a signal to the node.
template <int Signal, class Base = NodeFault>
class SignalFault : public Base {
public:
    using Base::Base;

    ProcessSignal* prepare() final {
        if (!signal_) {
            const NodeFacts node = this->facts();
            signal_.emplace(node, Signal == SIGTERM ? node.stop_signal : Signal);
        }
        return &*signal_;
    }
    Result<std::string> inject() override {
        ProcessSignal& signal = *prepare();
        const pid_t pid = this->facts().pid;
        // Only a graceful shutdown takes long enough for another step to happen during it.
        const auto seen = unlocked(Signal == SIGTERM ? this->tools_.mutex : nullptr,
                                   [&] { return signal.await_effect(); });
        if (!seen || Signal == SIGSTOP || this->facts().pid != pid) return seen;
        const auto status = this->tools_.nodes.collected_status(this->node_);
        if (!status) return seen;
        return fmt::format("{} {}", process_name(this->facts()),
                           ProcessExit{.wait_status = *status}.text());
    }

private:
    std::optional<ProcessSignal> signal_;
};

}  // namespace walrus::harness
