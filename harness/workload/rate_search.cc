#include "harness/workload/rate_search.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <span>
#include <utility>

#include "harness/driver/settings.h"
#include "walrus/base/assert.h"

namespace walrus::harness {
namespace {

constexpr std::size_t kLeastIntervals = 4;

std::int64_t records_due_in(std::uint64_t ns, const StepObservation& step) {
    return static_cast<std::int64_t>(static_cast<double>(step.rate_per_s) *
                                     static_cast<double>(ns) / 1e9);
}

// Returns the growth of the lowest backlog from the first quarter to the last.  Jitter and pauses
// raise the peaks of a backlog, but only overload keeps it from falling again.
std::int64_t growth_of_backlog(const StepObservation& step) {
    const std::span backlog(step.backlog);
    const std::size_t quarter = backlog.size() / 4;
    // Without a warm-up, the backlog first has to grow to the records that are always in flight.
    const std::int64_t in_flight = records_due_in(step.latency_ns.min(), step);
    return std::max(in_flight, std::ranges::min(backlog.last(quarter))) -
           std::max(in_flight, std::ranges::min(backlog.first(quarter)));
}

// Returns the growth that jitter explains.  It rises with the latency bound, and with the amount by
// which the backlog also fell.  It is capped, so that a generous bound does not hide an overload.
std::int64_t tolerated_growth(const StepObservation& step, std::uint64_t p99_bound_ns) {
    std::int64_t peak = 0;
    std::int64_t largest_fall = 0;
    for (const std::int64_t backlog : step.backlog) {
        peak = std::max(peak, backlog);
        largest_fall = std::max(largest_fall, peak - backlog);
    }
    const auto due = static_cast<std::int64_t>(step.due_per_interval * step.backlog.size());
    const std::int64_t for_bound =
        std::clamp(records_due_in(p99_bound_ns / 10, step), due / 100, due / 30);
    return std::min(std::max(for_bound + largest_fall / 2, largest_fall), due / 10);
}

}  // namespace

RateSearch::RateSearch(const RateSearchPlan& plan)
    : plan_(plan), rate_(std::clamp<std::uint64_t>(plan.start_per_s, 1, plan.most_per_s)) {}

void RateSearch::observe(bool sustained) {
    WALRUS_ASSERT(!over_);
    repeating_ = !sustained && !repeating_;
    if (repeating_) return;
    ++steps_;
    if (confirming_ && sustained) {
        found_ = rate_;
        over_ = true;
        return;
    }
    if (sustained) {
        sustained_ = std::max(sustained_, rate_);
    } else if (unsustained_ == 0 || rate_ < unsustained_) {
        unsustained_ = rate_;
    }
    if (!sustained && sustained_ >= rate_) {
        // It was sustained once and is not any more: what was known below it is in doubt, too.
        sustained_ = 0;
        step_down_ = step_down_after_doubt_;
        step_down_after_doubt_ = std::max(0.5, step_down_ * step_down_);
    }
    choose_next();
    if (steps_ >= plan_.most_steps) over_ = true;
}

void RateSearch::choose_next() {
    confirming_ = false;
    if (unsustained_ == 0) {
        if (sustained_ < plan_.most_per_s) {
            rate_ = std::min(plan_.most_per_s, sustained_ * 2);
            return;
        }
    } else if (sustained_ == 0) {
        rate_ = static_cast<std::uint64_t>(static_cast<double>(unsustained_) * step_down_);
        step_down_ = std::max(0.5, step_down_ * step_down_);
        over_ = rate_ == 0;
        return;
    } else {
        const auto limit =
            static_cast<std::uint64_t>(static_cast<double>(sustained_) * (1 + plan_.precision));
        const std::uint64_t middle = sustained_ + (unsustained_ - sustained_) / 2;
        if (unsustained_ > limit && middle > sustained_) {
            rate_ = middle;
            return;
        }
    }
    rate_ = sustained_;
    confirming_ = true;
}

std::string unfinished_search_text(const WriteFigures& write) {
    if (!write.has_unconfirmed_search()) return "";
    std::vector<std::uint64_t> passed;
    std::uint64_t lowest_failed = ~std::uint64_t{0};
    for (const SearchStep& step : write.search) {
        if (step.sustained) passed.push_back(step.rate_per_s);
        if (!step.sustained) lowest_failed = std::min(lowest_failed, step.rate_per_s);
    }
    if (passed.empty()) return "";
    std::ranges::sort(passed);
    // The range begins at the highest rate up to which no step failed.
    const auto doubtful = std::ranges::lower_bound(passed, lowest_failed);
    const std::uint64_t low = doubtful == passed.begin() ? lowest_failed : *(doubtful - 1);
    return fmt::format(
        "the rate search confirmed no rate, although {} of its {} steps passed. The limit varied "
        "between {} and {} records/s. Stop other load, or raise the p99 limit",
        passed.size(), write.search.size(), format_count(low), format_count(passed.back()));
}

RateRange rate_range(const std::vector<const WriteFigures*>& searches) {
    std::set<std::uint64_t> passed;
    std::set<std::uint64_t> failed;
    std::uint64_t lowest_result = ~std::uint64_t{0};
    for (const WriteFigures* write : searches) {
        // A search that confirmed nothing ends at the lowest rate that failed.
        std::uint64_t result =
            write->has_unconfirmed_search() ? lowest_result : write->sustained_rate_per_s;
        for (const SearchStep& step : write->search) {
            (step.sustained ? passed : failed).insert(step.rate_per_s);
            if (!step.sustained && write->has_unconfirmed_search())
                result = std::min(result, step.rate_per_s);
        }
        lowest_result = std::min(lowest_result, result);
    }
    RateRange range;
    const std::uint64_t highest_passed = passed.empty() ? 0 : *passed.rbegin();
    if (const auto above = failed.upper_bound(highest_passed); above != failed.end())
        range.failed_per_s = *above;
    for (const std::uint64_t rate : passed)
        if (rate <= lowest_result && !failed.contains(rate)) range.held_per_s = rate;
    range.is_noisy = range.held_per_s < highest_passed;
    return range;
}

SearchStep judge_step(const StepObservation& step, std::uint64_t p99_bound_ns,
                      std::uint64_t slack) {
    SearchStep judged;
    judged.rate_per_s = step.rate_per_s;
    judged.achieved_per_s = step.achieved_per_s;
    judged.lag_ns = step.lag_ns;
    judged.p99_ns = step.latency_ns.quantile(0.99);
    judged.latency_ns = step.latency_ns;
    if (!step.error.empty() || step.backlog.size() < kLeastIntervals) {
        judged.reason = step.error.empty() ? "the step was too short to judge" : step.error;
        return judged;
    }
    judged.backlog = static_cast<std::uint64_t>(std::max<std::int64_t>(0, step.backlog.back()));
    judged.backlog_growth = growth_of_backlog(step);
    const auto growth =
        static_cast<std::uint64_t>(std::max<std::int64_t>(0, judged.backlog_growth));
    const auto tolerated =
        std::max(slack, static_cast<std::uint64_t>(tolerated_growth(step, p99_bound_ns)));
    const char* kind = step.is_end_to_end ? "end-to-end " : "";
    if (step.latency_ns.count() == 0) {
        judged.reason =
            step.is_end_to_end ? "no record was consumed" : "no record was acknowledged";
    } else if (judged.p99_ns > p99_bound_ns) {
        judged.reason =
            fmt::format("{}p99 is above the limit of {}", kind, format_duration(p99_bound_ns));
    } else if (growth > tolerated) {
        judged.reason = fmt::format("the backlog grew by {} records, and the limit is {}",
                                    format_count(growth), format_count(tolerated));
    } else if (step.consumer_lag > step.rate_per_s) {
        judged.reason = fmt::format("the consumers lag by {} records, which is more than a second",
                                    format_count(step.consumer_lag));
    } else {
        judged.sustained = true;
        judged.reason = fmt::format("{}p99 is within {}, and the backlog is steady", kind,
                                    format_duration(p99_bound_ns));
    }
    return judged;
}

}  // namespace walrus::harness
