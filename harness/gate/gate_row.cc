#include "harness/gate/gate_row.h"

#include <algorithm>
#include <string_view>

#include "harness/scenario/expectation.h"

namespace walrus::harness {
namespace {

constexpr std::string_view kSide = "{side}";
constexpr std::uint64_t kLeastTurnNs = 100'000'000;
// A Kafka workload has client buffers and fetches that take longer to fill than one append.
constexpr std::uint64_t kMinStreamTurnNs = 400'000'000;
constexpr std::uint64_t kMostTurns = 16;

void put_in(std::string& value, const std::string& place) {
    for (std::size_t at = 0; (at = value.find(kSide, at)) != std::string::npos;
         at += place.size()) {
        value.replace(at, kSide.size(), place);
    }
}

// Returns true for a limit on a rate or on the lag, both of which the rests between turns distort.
bool needs_continuous_load(const std::string& limit) {
    using enum ExpectedMetric;
    const ExpectedMetric metric = parse_expectation(limit).value_or(Expectation{}).metric;
    return metric == kRecordsPerSecond || metric == kBytesPerSecond || metric == kLag;
}

Error lacks(const Build& build, const char* program) {
    return Error{Errc::kNotFound, build.typed + " has no " + program};
}

}  // namespace

bool is_engine(const SystemSpec& system) {
    return system.driver == "walrus";
}

Result<SystemSpec> system_on(const SystemSpec& system, const Build& build) {
    SystemSpec placed = system;
    for (auto& [name, value] : placed.settings) put_in(value, build.place);
    if (is_engine(system) && build.engine_load.empty()) return lacks(build, "walrus-engine-load");
    const bool ours = system.driver == "walrusd" && !placed.settings.contains("binary") &&
                      !placed.settings.contains("address");
    if (ours && build.walrusd.empty()) return lacks(build, "walrusd");
    if (ours) placed.settings["binary"] = build.walrusd;
    return placed;
}

bool is_one_window(const Row& row) {
    return (row.measure == Measure::kAppend || row.measure == Measure::kTail) &&
           row.workload.max_bytes == 0;
}

std::uint32_t turns_of(const Row& row) {
    if (!is_one_window(row) || std::ranges::any_of(row.expect, needs_continuous_load)) return 1;
    const std::uint64_t turn_ns = row.workload.stream.enabled() ? kMinStreamTurnNs : kLeastTurnNs;
    const std::uint64_t turns = std::min(kMostTurns, row.workload.duration_ns / turn_ns);
    return turns < 2 ? 1 : static_cast<std::uint32_t>(turns / 2 * 2);
}

}  // namespace walrus::harness
