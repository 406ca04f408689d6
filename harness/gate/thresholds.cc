#include "harness/gate/thresholds.h"

#include <fmt/format.h>
#include <fnmatch.h>

#include <algorithm>
#include <limits>

#include "harness/gate/accept.h"
#include "harness/runner/run_identity.h"
#include "walrus/base/printable.h"
#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

constexpr double kDefaultTailBar = 0.25;

// Only * and ? are special.  As a shell pattern, "test_sort[10]" would also match "test_sort1".
bool pattern_matches(const std::string& pattern, const ThresholdTarget& target) {
    std::string quoted;
    for (const char each : pattern) {
        if (each == '[' || each == '\\') quoted += '\\';
        quoted += each;
    }
    return std::ranges::any_of(target.names, [&](const std::string& name) {
        return ::fnmatch(quoted.c_str(), name.c_str(), 0) == 0 ||
               ::fnmatch(quoted.c_str(), as_file_name(name).c_str(), 0) == 0;
    });
}

std::string closest_name(const std::string& pattern, const std::vector<ThresholdTarget>& targets) {
    std::string closest;
    std::size_t shortest = std::numeric_limits<std::size_t>::max();
    for (const ThresholdTarget& target : targets) {
        for (const std::string& name : target.names) {
            const std::size_t distance = edit_distance(pattern, name);
            if (distance >= shortest) continue;
            shortest = distance;
            closest = name;
        }
    }
    return closest;
}

}  // namespace

Status Thresholds::read(const std::string& option, const std::string& value,
                        std::vector<Rule>& rules, double& plain) {
    // The name of a Go benchmark can contain "=".
    const std::size_t equals = value.rfind('=');
    const bool has_pattern = equals != std::string::npos;
    const double share = parse_share(has_pattern ? value.substr(equals + 1) : value);
    if (share == 0 || equals == 0) {
        return Error{Errc::kInvalidArgument,
                     fmt::format("{0}: \"{1}\" is not a percentage between 0 and 100; write {0} "
                                 "10% for all benchmarks, or {0} 'PATTERN=10%' for some",
                                 option, value)};
    }
    if (has_pattern) {
        rules.push_back({value.substr(0, equals), share});
    } else {
        plain = share;
    }
    return {};
}

Result<Thresholds> Thresholds::parse(const std::vector<std::string>& bars,
                                     const std::vector<std::string>& tail_bars,
                                     const std::vector<std::string>& exclusions) {
    Thresholds parsed;
    for (const std::string& value : bars)
        WALRUS_RETURN_IF_ERROR(read("--bar", value, parsed.bars_, parsed.bar_));
    for (const std::string& value : tail_bars)
        WALRUS_RETURN_IF_ERROR(read("--tail-bar", value, parsed.tail_bars_, parsed.tail_bar_));
    if (std::ranges::any_of(exclusions, &std::string::empty)) {
        return Error{Errc::kInvalidArgument,
                     "--exclude: the pattern is empty; pass a benchmark's name or a shell pattern"};
    }
    parsed.exclusions_ = exclusions;
    return parsed;
}

double Thresholds::last_match(const std::vector<Rule>& rules, const ThresholdTarget& target,
                              double fallback) {
    for (const Rule& rule : rules) {
        if (pattern_matches(rule.pattern, target)) fallback = rule.share;
    }
    return fallback;
}

double Thresholds::of_row(const ThresholdTarget& row) const {
    const double bar = last_match(bars_, row, bar_);
    if (!row.is_tail) return bar;
    const double general = tail_bar_ > 0 ? tail_bar_ : std::max(kDefaultTailBar, bar_);
    // A benchmark that needs a wide threshold needs one for its tail, too.
    return last_match(tail_bars_, row, std::max(general, last_match(bars_, row, 0)));
}

double Thresholds::of_cost(const ThresholdTarget& cost, double fallback) const {
    return last_match(bars_, cost, fallback);
}

bool Thresholds::is_excluded(const ThresholdTarget& target) const {
    return std::ranges::any_of(
        exclusions_, [&](const std::string& pattern) { return pattern_matches(pattern, target); });
}

std::vector<std::string> Thresholds::unused_patterns(
    const std::vector<ThresholdTarget>& targets) const {
    std::vector<std::string> messages;
    const auto check = [&](const char* option, const std::string& pattern, const auto& applies,
                           const char* otherwise) {
        bool has_match = false;
        for (const ThresholdTarget& target : targets) {
            if (!pattern_matches(pattern, target)) continue;
            if (applies(target)) return;
            has_match = true;
        }
        messages.push_back(printable(
            has_match ? fmt::format("{}: the pattern \"{}\" {}", option, pattern, otherwise)
                      : fmt::format("{}: the pattern \"{}\" matches no benchmark; correct or "
                                    "remove it (the closest name is \"{}\")",
                                    option, pattern, closest_name(pattern, targets))));
    };
    for (const Rule& rule : bars_) {
        check(
            "--bar", rule.pattern,
            [&](const ThresholdTarget& each) {
                return !each.is_tail || of_row(each) == rule.share;
            },
            "matches only tail latencies; pass it to --tail-bar");
    }
    for (const Rule& rule : tail_bars_) {
        check(
            "--tail-bar", rule.pattern, [](const ThresholdTarget& each) { return each.is_tail; },
            "matches no tail latency; pass it to --bar");
    }
    for (const std::string& pattern : exclusions_)
        check(
            "--exclude", pattern, [](const ThresholdTarget&) { return true; }, "");
    return messages;
}

}  // namespace walrus::harness
