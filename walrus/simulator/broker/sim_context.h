// SimContext: the virtual time, the verdict and the statistics of one simulated run.
#pragma once

#include <fmt/format.h>

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "walrus/base/random.h"
#include "walrus/testing/sim_schedule.h"

namespace walrus::broker_sim {

// How often each kind of event has happened.  The keys are string literals.
using EventCounts = std::map<std::string_view, std::uint64_t>;

// The wall clocks of two brokers differ by at most this much.
inline constexpr std::uint64_t kMaxClockSkewMs = 200;

// Shared by every part of a run, on one thread.  It outlives them all.
class SimContext {
public:
    SimContext(std::uint64_t seed, bool traces) : random_(seed), traces_(traces) {}

    testing::SimSchedule& schedule() { return schedule_; }
    Random& random() { return random_; }
    std::uint64_t now_ms() const { return schedule_.now_ns() / testing::kMsNs; }
    std::int64_t wall_ms() const {
        return static_cast<std::int64_t>(testing::SimClock::kStartWallMs + now_ms());
    }
    // Returns a random number in [min, max].
    std::uint64_t between(std::uint64_t min, std::uint64_t max) {
        return min + random_.below(max - min + 1);
    }
    bool one_in(std::uint64_t count) { return random_.chance(1, count); }
    // Returns a copy of a random element.  `choices` must not be empty.
    template <class Choices>
    auto pick(const Choices& choices) {
        return choices[random_.below(choices.size())];
    }
    std::int32_t index_below(std::int32_t count) {
        return static_cast<std::int32_t>(random_.below(static_cast<std::uint64_t>(count)));
    }

    void after_ms(std::uint64_t delay_ms, std::function<void()> action);
    // Advances time until `done` returns true.  Returns false after `timeout_ms`, or as soon as an
    // invariant is violated.
    bool run_until(const std::function<bool()>& done, std::uint64_t timeout_ms);

    // Records a violation, which ends the run.  Only the first violation is kept.
    template <class... Args>
    void fail(std::string_view invariant, fmt::format_string<Args...> format, const Args&... args) {
        record_violation(invariant, fmt::vformat(format, fmt::make_format_args(args...)));
    }
    // The name of the violated invariant, a colon, and the details.
    const std::optional<std::string>& violation() const { return violation_; }

    // Prints a line with the virtual time if tracing is on.
    template <class... Args>
    void trace(fmt::format_string<Args...> format, const Args&... args) const {
        if (traces_) print(fmt::vformat(format, fmt::make_format_args(args...)));
    }

    void count(std::string_view event) { ++counts_[event]; }
    const EventCounts& counts() const { return counts_; }

private:
    void record_violation(std::string_view invariant, const std::string& details);
    void print(const std::string& line) const;

    testing::SimSchedule schedule_;
    SeededRandom random_;
    const bool traces_;
    std::optional<std::string> violation_;
    EventCounts counts_;
};

}  // namespace walrus::broker_sim
