// RateSearch: finds the highest rate that is sustained; pure, knows neither clock nor system.
//
//   grow: double from the start until a step is not sustained (or halve until one is)
//   bisect: between the highest sustained and the lowest unsustained rate, to within the precision
//   confirm: the rate that was found once more, in a step of its own; when it fails, lower
//
// A step that fails is repeated, and only a second failure counts against its rate.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "harness/workload/figures.h"

namespace walrus::harness {

struct RateSearchPlan {
    std::uint64_t start_per_s = 1'000;
    std::uint64_t most_per_s = 1'000'000'000;
    double precision = 0.05;        // Ends when the unsustained rate is at most this much higher.
    std::uint32_t most_steps = 32;  // Repetitions of failed steps do not count.
};

// Used by one thread at a time.
class RateSearch {
public:
    explicit RateSearch(const RateSearchPlan& plan);

    // The rate of the next step; 0: the search is over.
    std::uint64_t next_rate() const { return over_ ? 0 : rate_; }
    // The next step confirms what was found.
    bool confirming() const { return confirming_; }
    // What came of the step at next_rate().
    void observe(bool sustained);

    // The confirmed rate; 0: none, or not within the allowed number of steps.
    std::uint64_t found() const { return found_; }

private:
    void choose_next();

    const RateSearchPlan plan_;
    std::uint64_t rate_;
    std::uint64_t sustained_ = 0;    // The highest rate that was.
    std::uint64_t unsustained_ = 0;  // The lowest rate that was not; 0: none yet.
    std::uint64_t found_ = 0;
    std::uint32_t steps_ = 0;
    bool confirming_ = false;
    bool repeating_ = false;
    // The factor for the next rate while none is known to be sustained.
    double step_down_ = 0.5;
    double step_down_after_doubt_ = 0.95;  // It shrinks with each confirmation that fails.
    bool over_ = false;
};

// Describes the range of rates that passed in a search that confirmed none of them.  Returns "" if
// the search has a result, or if no step passed.
std::string unfinished_search_text(const WriteFigures& write);

// The rates between which the limit of a system lies.
struct RateRange {
    std::uint64_t held_per_s = 0;    // 0 if no rate held.
    std::uint64_t failed_per_s = 0;  // 0 if no rate above those that passed has failed.
    bool is_noisy = false;           // The range is wider, because steps contradict each other.

    bool operator==(const RateRange&) const = default;
};

// Returns the range that one or more searches of the same load support.  A rate held if none of its
// steps failed, and no search ended below that rate.  A rate failed if it is above every step that
// passed.  Rates with mixed outcomes therefore lie inside the range.
RateRange rate_range(const std::vector<const WriteFigures*>& searches);

// What an open-loop step showed.
struct StepObservation {
    std::uint64_t rate_per_s = 0;
    std::uint64_t achieved_per_s = 0;
    std::uint64_t lag_ns = 0;
    Histogram latency_ns;
    std::vector<std::int64_t> backlog;  // Records due and not acknowledged, by interval.
    std::uint64_t due_per_interval = 0;
    std::uint64_t consumer_lag = 0;  // Records per consumer group, at the end.
    std::string error = {};
    bool is_end_to_end = false;  // `latency_ns` lasts until a consumer has received the record.
};

// Judges a step, and states the reason.  The rate is sustained if p99 is within the bound, the
// consumers lag by at most a second, and the backlog does not grow by more than jitter explains.
// A growth of `slack` records is always tolerated.  At least four intervals are needed.
SearchStep judge_step(const StepObservation& step, std::uint64_t p99_bound_ns, std::uint64_t slack);

}  // namespace walrus::harness
