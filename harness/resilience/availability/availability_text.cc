#include "harness/resilience/availability/availability_text.h"

#include <fmt/format.h>

#include <cmath>
#include <nlohmann/json.hpp>

#include "harness/driver/settings.h"

namespace walrus::harness {
namespace {

std::string_view limit_verdict_name(LimitVerdict verdict) {
    switch (verdict) {
        case LimitVerdict::kNoLimit: return "no limit";
        case LimitVerdict::kMet: return "met";
        case LimitVerdict::kNotMeasured: return "not measured";
        case LimitVerdict::kInconclusive: return "inconclusive";
        case LimitVerdict::kMissed: return "missed";
    }
    return "";
}

std::string in_limit_unit(LimitUnit unit, std::uint64_t value) {
    switch (unit) {
        case LimitUnit::kNanoseconds: return value == 0 ? "0 s" : format_duration(value);
        case LimitUnit::kPercent: return fmt::format("{} %", value);
        case LimitUnit::kCount: return format_count(value);
        case LimitUnit::kBytes: return format_bytes(value);
    }
    return "";
}

std::string measure_with_detail(const AvailabilityKey& key, const AvailabilityValue& found) {
    return fmt::format("{}: {}{}", key.title, measured_text(key, found),
                       found.detail.empty() ? "" : fmt::format(" ({})", found.detail));
}

// Percentages are rounded, so that every platform computes the same document.
nlohmann::json measured_json(const AvailabilityKey& key, const AvailabilityValue& found) {
    if (!found.value || std::isinf(*found.value)) return nullptr;
    if (key.unit == LimitUnit::kPercent) return std::round(*found.value * 1000) / 1000;
    return static_cast<std::uint64_t>(*found.value);
}

}  // namespace

std::string measured_text(const AvailabilityKey& key, const AvailabilityValue& found) {
    if (!found.value) return "not measured";
    if (std::isinf(*found.value)) return "unbounded";
    if (key.unit == LimitUnit::kPercent) return fmt::format("{:.1f} %", *found.value);
    return in_limit_unit(key.unit, static_cast<std::uint64_t>(*found.value));
}

std::string limit_text(const AvailabilityKey& key, const AvailabilityValue& found) {
    if (!found.limit) return "";
    return fmt::format("at {} {}: {}", key.is_minimum() ? "least" : "most",
                       in_limit_unit(key.unit, *found.limit), limit_verdict_name(found.verdict));
}

std::string limit_reason(const AvailabilityKey& key, const AvailabilityValue& found) {
    return fmt::format("{}, but {} is {}", measure_with_detail(key, found), key.key,
                       in_limit_unit(key.unit, found.limit.value_or(0)));
}

std::string availability_lines(const Availability& availability) {
    std::string text = "  availability:\n";
    if (availability.partitions > 0) {
        text += fmt::format(
            "    unavailable for writes: {} (gaps over {} in any of {} partitions)\n",
            in_limit_unit(LimitUnit::kNanoseconds, covered_ns(availability.outages.front())),
            format_duration(availability.late_after_ns), availability.partitions);
    }
    for (const AvailabilityKey& key : kAvailabilityKeys) {
        const AvailabilityValue& found = availability.values.at(key.measure);
        if (!found.value && !found.limit) continue;
        text += fmt::format("    {}{}{}\n", measure_with_detail(key, found),
                            found.limit ? "; " : "", limit_text(key, found));
    }
    return text;
}

nlohmann::json availability_json(const Availability& availability) {
    nlohmann::json document = {{"late_after_ns", availability.late_after_ns},
                               {"partitions", availability.partitions},
                               {"disturbances", availability.disturbances},
                               {"unavailable_ns", nullptr}};
    if (availability.partitions > 0)
        document["unavailable_ns"] = covered_ns(availability.outages.front());
    for (const AvailabilityKey& key : kAvailabilityKeys) {
        const AvailabilityValue& found = availability.values.at(key.measure);
        const std::string name = fmt::format("{}{}", key.key.substr(key.key.find('_') + 1),
                                             key.unit == LimitUnit::kNanoseconds ? "_ns" : "");
        document["measures"][name] = {
            {"value", measured_json(key, found)},
            {"unbounded", std::isinf(found.value.value_or(0))},
            {"limit", found.limit ? nlohmann::json(*found.limit) : nlohmann::json()},
            {"verdict", limit_verdict_name(found.verdict)}};
    }
    return document;
}

}  // namespace walrus::harness
