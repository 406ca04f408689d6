#include "harness/resilience/clients/load_burst.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "harness/metrics/machine.h"
#include "harness/resilience/fault/fault.h"

namespace walrus::harness {
namespace {

class LoadBurst final : public Fault {
public:
    LoadBurst(std::uint64_t factor, LoadPace& pace, PacedClock& clock, HistoryWriter& history)
        : factor_(factor), pace_(pace), clock_(clock), history_(history) {}

    Result<std::string> inject() override {
        before_ = processor_times();
        pace_.set_factor(clock_.monotonic_ns(), factor_);
        return fmt::format("records are due at {} times the usual rate", factor_);
    }

    Result<std::string> heal() override {
        pace_.set_factor(clock_.monotonic_ns(), 1);
        return std::string("records are due at the usual rate again");
    }

    Result<std::string> await_healed() override {
        constexpr std::uint64_t kSaturatedPercent = 85;
        const ProcessorTimes after = processor_times();
        const std::uint64_t total_us = after.total_us - before_.total_us;
        if (100 * (total_us - (after.idle_us - before_.idle_us)) > kSaturatedPercent * total_us) {
            history_.busy("fault: the host's CPUs were saturated during the load burst");
        }
        return std::string();
    }

private:
    const std::uint64_t factor_;
    LoadPace& pace_;
    PacedClock& clock_;
    HistoryWriter& history_;
    ProcessorTimes before_;
};

}  // namespace

void LoadPace::set_factor(std::uint64_t now_ns, std::uint64_t factor) {
    const std::lock_guard lock(mutex_);
    const Change last = changes_.back();
    changes_.push_back({now_ns, last.usual_ns + (now_ns - last.at_ns) * last.factor, factor});
}

std::uint64_t LoadPace::due_ns(std::uint64_t usual_ns) const {
    const std::lock_guard lock(mutex_);
    const Change change =
        *std::prev(std::ranges::upper_bound(changes_, usual_ns, {}, &Change::usual_ns));
    return change.at_ns + (usual_ns - change.usual_ns) / change.factor;
}

std::unique_ptr<Fault> make_load_burst(std::uint64_t factor, LoadPace& pace, PacedClock& clock,
                                       HistoryWriter& history) {
    return std::make_unique<LoadBurst>(factor, pace, clock, history);
}

}  // namespace walrus::harness
