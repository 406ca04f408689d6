#include "harness/scenario/expectation.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <string>
#include <vector>

#include "harness/driver/settings.h"
#include "harness/scenario/availability_limits.h"
#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

struct NamedMetric {
    std::string_view name;
    ExpectedMetric metric;
};

constexpr std::array<NamedMetric, 12> kExpectedMetrics = {{
    {"p50", ExpectedMetric::kProduceP50},
    {"p99", ExpectedMetric::kProduceP99},
    {"p99.9", ExpectedMetric::kProduceP999},
    {"p999", ExpectedMetric::kProduceP999},
    {"max", ExpectedMetric::kProduceMax},
    {"e2e-p50", ExpectedMetric::kEndToEndP50},
    {"e2e-p99", ExpectedMetric::kEndToEndP99},
    {"e2e-p99.9", ExpectedMetric::kEndToEndP999},
    {"e2e-p999", ExpectedMetric::kEndToEndP999},
    {"rate", ExpectedMetric::kRecordsPerSecond},
    {"throughput", ExpectedMetric::kBytesPerSecond},
    {"lag", ExpectedMetric::kLag},
}};

Result<double> parse_limit(ExpectedMetric metric, std::string_view text) {
    if (text.ends_with("/s")) text.remove_suffix(2);
    if (metric == ExpectedMetric::kRecordsPerSecond || metric == ExpectedMetric::kLag) {
        return parse_count(text);
    }
    const bool is_bytes = metric == ExpectedMetric::kBytesPerSecond;
    if (is_bytes && !text.ends_with('B')) {
        return Error{Errc::kInvalidArgument,
                     "throughput needs a unit, for example 50MB/s; use rate for records/s"};
    }
    const auto value = is_bytes ? parse_bytes(text) : parse_duration_ns(text);
    if (!value) return value.error();
    return static_cast<double>(*value);
}

// Parses "NAME<VALUE".  Unless `names` is empty, the name must be among them.
template <class ParseValue>
Result<NamedLimit> parse_named_limit(std::string_view text, std::string_view example,
                                     std::span<const std::string_view> names,
                                     const ParseValue& parse_value) {
    const auto invalid = [&](const std::string& why) {
        return Error{Errc::kInvalidArgument, fmt::format("expectation \"{}\": {}", text, why)};
    };
    std::string compact(text);
    std::erase(compact, ' ');
    const std::size_t sign = compact.find_first_of("<>");
    if (sign == std::string::npos)
        return invalid(
            fmt::format("must be a metric, < or >, and a limit, for example '{}'", example));
    const std::string name = compact.substr(0, sign);
    if (!names.empty() && std::ranges::count(names, name) == 0)
        return invalid(fmt::format("unknown metric \"{}\"{}", name, did_you_mean(name, names)));
    const bool allows_equal = compact[sign + 1] == '=';
    const Result<double> limit = parse_value(name, compact.substr(sign + (allows_equal ? 2 : 1)));
    if (!limit) return invalid(limit.error().message);
    return NamedLimit{
        name,
        {.is_upper_limit = compact[sign] == '<', .allows_equal = allows_equal, .limit = *limit}};
}

}  // namespace

bool Expectation::needs_consumers() const {
    return metric == ExpectedMetric::kEndToEndP50 || metric == ExpectedMetric::kEndToEndP99 ||
           metric == ExpectedMetric::kEndToEndP999 || metric == ExpectedMetric::kLag;
}

Result<double> parse_count(std::string_view text) {
    std::string_view digits = text;
    double unit = 1;
    if (text.ends_with('k') || text.ends_with('K')) unit = 1e3;
    if (text.ends_with('M') || text.ends_with('m')) unit = 1e6;
    if (unit > 1) digits.remove_suffix(1);
    const auto value = parse_number<double>(digits);
    if (value && std::isfinite(*value) && *value >= 0) return *value * unit;
    return Error{Errc::kInvalidArgument,
                 fmt::format("\"{}\" is not a count such as 500, 50k or 1.5M", text)};
}

Result<std::uint64_t> parse_whole_count(std::string_view text) {
    const auto count = parse_count(text);
    if (count && *count < 1e15 && std::abs(*count - std::round(*count)) < 1e-6)
        return static_cast<std::uint64_t>(std::llround(*count));
    return Error{Errc::kInvalidArgument,
                 fmt::format("\"{}\" is not a whole number such as 500 or 10k", text)};
}

Result<NamedLimit> parse_availability_limit(std::string_view text) {
    const auto short_name = [](const AvailabilityKey& key) {
        return key.key.substr(key.key.find('_') + 1);
    };
    std::vector<std::string_view> names = {"p50", "p99", "max"};
    std::ranges::transform(kAvailabilityKeys, std::back_inserter(names), short_name);
    std::string key_name;
    auto limit = parse_named_limit(
        text, "write_gap<2s", names, [&](const std::string& name, std::string_view value) {
            const auto key = std::ranges::find(
                kAvailabilityKeys, name == "max" ? "wait" : std::string_view(name), short_name);
            const bool is_percentile = key == kAvailabilityKeys.end();
            key_name = is_percentile ? std::string_view(name) : key->key;
            const LimitUnit unit = is_percentile ? LimitUnit::kNanoseconds : key->unit;
            if (unit == LimitUnit::kPercent && value.ends_with('%')) value.remove_suffix(1);
            const auto number = unit == LimitUnit::kNanoseconds ? parse_duration_ns(value)
                                : unit == LimitUnit::kBytes     ? parse_bytes(value)
                                                                : parse_whole_count(value);
            return number ? Result<double>(static_cast<double>(*number)) : number.error();
        });
    if (limit) limit->name = key_name;
    return limit;
}

Result<Expectation> parse_expectation(std::string_view text) {
    std::vector<std::string_view> names;
    names.reserve(kExpectedMetrics.size());
    for (const NamedMetric& known : kExpectedMetrics) names.push_back(known.name);
    ExpectedMetric metric{};
    auto limit = parse_named_limit(
        text, "p99<20ms", names, [&](const std::string& name, std::string_view value) {
            metric = std::ranges::find(kExpectedMetrics, name, &NamedMetric::name)->metric;
            return parse_limit(metric, value);
        });
    if (!limit) return limit.error();
    limit->bound.metric = metric;
    return limit->bound;
}

Result<NamedLimit> parse_metric_limit(std::string_view text) {
    return parse_named_limit(
        text, "walrus_segments<=10", {},
        [](const std::string&, std::string_view value) { return parse_count(value); });
}

Result<NamedLimit> parse_step_limit(std::string_view text) {
    constexpr std::array<std::string_view, 6> kNames = {"time", "cpu",    "stall",
                                                        "p99",  "memory", "peak_memory"};
    auto limit = parse_named_limit(
        text, "stall<50ms", kNames, [](const std::string& name, std::string_view value) {
            const auto number =
                name.ends_with("memory") ? parse_bytes(value) : parse_duration_ns(value);
            return number ? Result<double>(static_cast<double>(*number)) : number.error();
        });
    if (limit) limit->name += limit->name.ends_with("memory") ? "_bytes" : "_ns";
    return limit;
}

}  // namespace walrus::harness
