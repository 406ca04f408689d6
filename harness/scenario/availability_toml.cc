#include "harness/scenario/availability_toml.h"

#include <fmt/format.h>

#include <algorithm>

#include "harness/scenario/expectation.h"

namespace walrus::harness {
namespace {

// Copies what the measures need to know about the load and the faults.
void describe_offered_load(const ResilienceScenario& scenario, AvailabilityLimits& limits) {
    const ResilienceLoad& load = scenario.load;
    if (load.stream.payload_file.empty() && load.stream.compressible_percent == 0) {
        limits.record_bytes = mean_payload_bytes(load);
    }
    const auto& faults = scenario.faults;
    if (std::ranges::count(faults, FaultKind::kThrottleLink, &FaultPlan::kind) == 1) {
        limits.link_bytes_per_s =
            std::ranges::find(faults, FaultKind::kThrottleLink, &FaultPlan::kind)->bytes_per_s;
    }
    limits.offered_per_s = load.rate_per_s;
    for (const DueFault& due : due_faults(scenario)) {
        if (due.plan->kind != FaultKind::kLoadBurst) continue;
        limits.offered_per_s *= due.plan->load_factor;
        break;
    }
}

// Returns what the scenario lacks for the measure, or "".
std::string_view missing_for_measure(AvailabilityMeasure measure,
                                     const ResilienceScenario& scenario,
                                     const AvailabilityLimits& limits) {
    using enum AvailabilityMeasure;
    if (measure == kReadGap && scenario.load.stream.consumers == 0) {
        return "needs a consumer: set consumers in the workload";
    }
    if (measure == kCommitGap && scenario.load.readers == 0) {
        return "needs a consumer group: set groups in the workload";
    }
    if (measure == kCatchUp &&
        std::ranges::count(scenario.faults, FaultKind::kLoadBurst, &FaultPlan::kind) == 0) {
        return "needs a fault with kind = \"load-burst\"";
    }
    if (measure == kLinkUse && limits.link_bytes_per_s == 0) {
        return "needs exactly one fault with kind = \"throttle-link\"";
    }
    const bool needs_sizes = measure == kReplicationShare || measure == kLinkUse;
    if (needs_sizes && limits.record_bytes == 0) {
        return "needs records of a known size: remove payload_file and compressible_percent";
    }
    if ((needs_sizes || measure == kReplicationBytes) && scenario.network == NetworkKind::kNone) {
        return "needs a private network: set network = \"auto\" at the top level";
    }
    return "";
}

std::uint64_t read_availability_limit(TomlTable& table, const AvailabilityKey& key,
                                      std::uint64_t multiplier) {
    if (key.unit == LimitUnit::kNanoseconds) return multiplier * table.duration_ns(key.key, 0);
    if (key.unit == LimitUnit::kBytes) return table.bytes(key.key, 0);
    const bool is_share =
        key.unit == LimitUnit::kPercent && key.measure != AvailabilityMeasure::kReplicationShare;
    return table.count(key.key, 0, 0, is_share ? 100 : 1'000'000);
}

// Adds a limit of `expect`.  Returns why that is not possible, or "".
std::string_view add_expected_limit(const NamedLimit& limit, ResilienceScenario& scenario) {
    if (!scenario.check.availability)
        describe_offered_load(scenario, scenario.check.availability.emplace());
    AvailabilityLimits& limits = *scenario.check.availability;
    // "p99<1s" means that at most 1 % of the records are later than 1 s.
    const bool is_percentile = limit.name == "p50" || limit.name == "p99";
    const AvailabilityKey& key = *std::ranges::find(
        kAvailabilityKeys, is_percentile ? "max_late_percent" : std::string_view(limit.name),
        &AvailabilityKey::key);
    if (limit.bound.is_upper_limit == key.is_minimum())
        return key.is_minimum() ? "needs > or >=" : "needs < or <=";
    auto value = static_cast<std::uint64_t>(limit.bound.limit);
    if (value == 0 && (is_percentile || !limit.bound.allows_equal)) return "needs a limit above 0";
    if (is_percentile) {
        limits.late_after_ns = value * scenario.check.timeout_multiplier;
        value = limit.name == "p50" ? 50 : 1;
    } else if (key.unit == LimitUnit::kNanoseconds) {
        value *= scenario.check.timeout_multiplier;
    } else if (key.unit == LimitUnit::kCount && !limit.bound.allows_equal) {
        --value;
    }
    if (!limits.limits.emplace(key.measure, value).second)
        return "is the second limit on its measure; p50, p99 and late_percent count as one measure";
    return missing_for_measure(key.measure, scenario, limits);
}

}  // namespace

void read_expected_limits(const toml::table* check, ResilienceScenario& scenario,
                          Problems& problems) {
    if (check == nullptr) return;
    TomlTable table(*check, "[check]", problems);
    for (const std::string& text : table.texts("expect")) {
        if (!is_limit_text(text)) continue;
        const auto limit = parse_availability_limit(text);
        if (!limit) {
            table.problem("expect", limit.error().message);
        } else if (const std::string_view why = add_expected_limit(*limit, scenario);
                   !why.empty()) {
            table.problem("expect", fmt::format("\"{}\" {}", text, why));
        }
    }
}

void read_availability(const toml::table* node, ResilienceScenario& scenario, Problems& problems) {
    if (node == nullptr) return;
    TomlTable table(*node, "[availability]", problems);
    AvailabilityLimits& limits = scenario.check.availability.emplace();
    describe_offered_load(scenario, limits);
    const std::uint64_t multiplier = scenario.check.timeout_multiplier;
    limits.late_after_ns = multiplier * table.duration_ns("late_after", limits.late_after_ns);
    if (limits.late_after_ns == 0) table.problem("late_after", "must be more than 0");
    limits.only_healthy_leaders = table.flag("only_healthy_leaders", false);
    for (const AvailabilityKey& key : kAvailabilityKeys) {
        const std::uint64_t limit = read_availability_limit(table, key, multiplier);
        if (!table.has(key.key)) continue;
        limits.limits[key.measure] = limit;
        const std::string_view missing = missing_for_measure(key.measure, scenario, limits);
        if (!missing.empty()) table.problem(key.key, missing);
    }
    table.finish();
}

}  // namespace walrus::harness
