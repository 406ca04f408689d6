#include "harness/resilience/explore/search_budget.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

namespace walrus::harness {

void SearchBudget::add_crash_points(const CrashSearchResult& result, std::uint64_t elapsed_ns) {
    const std::uint64_t untried = result.kinds.total - result.kinds.checked;
    const std::uint64_t tried = result.states.checked + result.unreached_faults;
    is_exceeded_ = is_exceeded_ || untried > 0;
    shares_time_ = limits_.max_runs == UINT64_MAX && tried < result.states.total;
    // If the recording took all the time, its four starts show how long a state takes.
    const std::uint64_t state_ns = tried == 0 ? elapsed_ns / 2 : result.checking_ns / tried;
    crash_points_ns_ = elapsed_ns + untried * state_ns;
    // The recoveries add kinds of their own.
    states_ = untried == 0 ? 0 : 2 * (tried + untried);
}

void SearchBudget::add_schedules(const CoverageCount& kinds, std::uint64_t runs,
                                 std::uint64_t elapsed_ns) {
    const std::uint64_t untried = kinds.total - kinds.checked;
    is_exceeded_ = is_exceeded_ || untried > 0;
    // A run has two kinds.  A kind whose run proved nothing comes again in the next round.
    const std::uint64_t round = kinds.total / 2 + 1;
    runs_ = untried > 0 && runs >= round ? runs + round : round;
    schedules_ns_ = elapsed_ns / std::max<std::uint64_t>(runs, 1) * runs_;
}

std::uint64_t SearchBudget::duration_s() const {
    constexpr std::uint64_t kMinuteNs = 60'000'000'000;
    const std::uint64_t needed_ns =
        std::max(crash_points_ns_, shares_time_ ? schedules_ns_ : 0) + schedules_ns_;
    // The kinds differ in how long they take, so the estimate has a margin of a half.
    return (std::max(needed_ns + needed_ns / 2, limits_.duration_ns) + kMinuteNs - 1) / kMinuteNs *
           60;
}

std::string SearchBudget::options() const {
    std::string text = fmt::format("--for {}m", duration_s() / 60);
    if (limits_.max_runs < runs_) text += fmt::format(" --runs {}", runs_);
    if (limits_.max_states < states_) text += fmt::format(" --states {}", states_);
    return text;
}

nlohmann::json SearchBudget::json() const {
    return {{"duration_s", duration_s()}, {"runs", runs_}, {"options", options()}};
}

}  // namespace walrus::harness
