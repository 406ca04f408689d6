#include "harness/gate/command/benchmark_figure.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <cmath>
#include <utility>

namespace walrus::harness {

double seconds_in(const std::string& unit) {
    // The micro sign and the Greek letter mu look the same, and tools use both.
    static const std::map<std::string, double> kSeconds = {
        {"ps", 1e-12}, {"ns", 1e-9}, {"us", 1e-6}, {"\u00b5s", 1e-6}, {"\u03bcs", 1e-6},
        {"ms", 1e-3},  {"s", 1},     {"min", 60},  {"hr", 3600}};
    const auto found = kSeconds.find(unit);
    return found == kSeconds.end() ? 0 : found->second;
}

BenchmarkFigure checked_figure(std::string name, double value, FigureUnit unit) {
    if (std::isfinite(value) && value > 0) return {std::move(name), value, unit};
    return {.name = std::move(name), .error = "its result is zero or has an unknown unit"};
}

BenchmarkFigure time_figure(std::string name, double seconds) {
    return checked_figure(std::move(name), seconds > 0 ? 1 / seconds : 0,
                          FigureUnit::kInverseSeconds);
}

BenchmarkFigure allocation_figure(std::string name, std::string metric, double amount) {
    BenchmarkFigure figure{.name = std::move(name),
                           .unit = FigureUnit::kInverseAllocations,
                           .metric = std::move(metric),
                           .is_exact = true};
    if (std::isfinite(amount) && amount >= 0) {
        figure.value = 1 / std::max(amount, kZeroAllocations);
    } else {
        figure.error = "its result is not a number";
    }
    return figure;
}

BenchmarkFigure amount_figure(std::string name, std::string metric, double amount,
                              std::string unit_name, bool is_lower_better) {
    if (!(amount >= (is_lower_better ? 0 : 1 / kLargestAmount) && amount <= kLargestAmount)) {
        return unjudged_figure(std::move(name), std::move(metric), amount, std::move(unit_name),
                               "its value is zero, negative or not finite");
    }
    return {.name = std::move(name),
            .value = is_lower_better ? 1 / std::max(amount, kZeroAmount) : amount,
            .unit = is_lower_better ? FigureUnit::kInverseAmount : FigureUnit::kAmount,
            .metric = std::move(metric),
            .unit_name = std::move(unit_name)};
}

BenchmarkFigure unjudged_figure(std::string name, std::string metric, double amount,
                                std::string unit_name, std::string reason) {
    return {.name = std::move(name),
            .value = amount,
            .unit = FigureUnit::kAmount,
            .metric = std::move(metric),
            .unit_name = std::move(unit_name),
            .unjudged = std::move(reason)};
}

void set_selector(std::vector<BenchmarkFigure>& figures, std::size_t first,
                  const std::string& selector) {
    for (std::size_t i = first; i < figures.size(); ++i) figures[i].selector = selector;
}

bool names_unwanted_events(std::string name) {
    constexpr std::array kStems = {"abort",  "alloc", "conflict", "drop",  "err",    "evict",
                                   "fail",   "fault", "gc",       "loss",  "lost",   "miss",
                                   "reject", "retri", "retry",    "stall", "timeout"};
    for (char& c : name) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
    return std::ranges::any_of(kStems,
                               [&](const char* stem) { return name.find(stem) != name.npos; });
}

std::string UniqueNames::name_for(const std::string& name, const std::string& origin) {
    auto& numbers = numbers_[name];
    const std::size_t number = numbers.try_emplace(origin, numbers.size() + 1).first->second;
    return number == 1 ? name : fmt::format("{} #{}", name, number);
}

}  // namespace walrus::harness
