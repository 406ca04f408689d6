#include "harness/scenario/expectation.h"

#include <fmt/format.h>

#include <array>
#include <cmath>
#include <string>
#include <vector>

#include "harness/driver/settings.h"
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

Result<Expectation> parse_expectation(std::string_view text) {
    const auto invalid = [&](const std::string& why) {
        return Error{Errc::kInvalidArgument, fmt::format("expectation \"{}\": {}", text, why)};
    };
    std::string compact(text);
    std::erase(compact, ' ');
    const std::size_t sign = compact.find_first_of("<>");
    if (sign == std::string::npos) {
        return invalid("must be a metric, < or >, and a limit, for example 'p99<20ms'");
    }
    const std::string name = compact.substr(0, sign);
    const auto found = std::ranges::find(kExpectedMetrics, name, &NamedMetric::name);
    if (found == kExpectedMetrics.end()) {
        std::vector<std::string_view> names;
        names.reserve(kExpectedMetrics.size());
        for (const NamedMetric& known : kExpectedMetrics) names.push_back(known.name);
        return invalid(fmt::format("unknown metric \"{}\"{}", name, did_you_mean(name, names)));
    }
    Expectation expectation{.metric = found->metric,
                            .is_upper_limit = compact[sign] == '<',
                            .allows_equal = compact[sign + 1] == '='};
    const auto limit =
        parse_limit(found->metric, compact.substr(sign + (expectation.allows_equal ? 2 : 1)));
    if (!limit) return invalid(limit.error().message);
    expectation.limit = *limit;
    return expectation;
}

}  // namespace walrus::harness
