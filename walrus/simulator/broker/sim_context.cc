#include "walrus/simulator/broker/sim_context.h"

#include <utility>

namespace walrus::broker_sim {

void SimContext::after_ms(std::uint64_t delay_ms, std::function<void()> action) {
    schedule_.after(delay_ms * testing::kMsNs, std::move(action));
}

bool SimContext::run_until(const std::function<bool()>& done, std::uint64_t timeout_ms) {
    constexpr std::uint64_t kPollMs = 50;
    const std::uint64_t deadline_ms = now_ms() + timeout_ms;
    while (!violation_ && !done()) {
        if (now_ms() >= deadline_ms) return false;
        const std::uint64_t until_ns = schedule_.now_ns() + kPollMs * testing::kMsNs;
        while (!violation_ && schedule_.run_next(until_ns)) continue;
    }
    return !violation_;
}

void SimContext::record_violation(std::string_view invariant, const std::string& details) {
    if (violation_) return;
    violation_ = fmt::format("{}: {} (at {} ms)", invariant, details, now_ms());
    trace("VIOLATION {}", *violation_);
}

void SimContext::print(const std::string& line) const {
    fmt::print("{:6} {}\n", now_ms(), line);
}

}  // namespace walrus::broker_sim
