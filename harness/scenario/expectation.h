// Expectations: limits such as "p99<20ms" that the results of a row must meet.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "walrus/base/result.h"

namespace walrus::harness {

enum class ExpectedMetric {
    kProduceP50,
    kProduceP99,
    kProduceP999,
    kProduceMax,
    kEndToEndP50,
    kEndToEndP99,
    kEndToEndP999,
    kRecordsPerSecond,
    kBytesPerSecond,
    kLag,
};

struct Expectation {
    ExpectedMetric metric = ExpectedMetric::kProduceP99;
    bool is_upper_limit = true;
    bool allows_equal = false;
    double limit = 0;  // In nanoseconds, records per second, bytes per second or records.

    bool is_met_by(double value) const {
        if (value == limit) return allows_equal;
        return is_upper_limit == (value < limit);
    }
    // Returns true if only a workload with consumers has this metric.
    bool needs_consumers() const;
};

// Parses "METRIC<VALUE", with <, <=, > or >=.  Fails with kInvalidArgument and an example.
Result<Expectation> parse_expectation(std::string_view text);

// A limit for a named value.  The metric of its bound has no meaning.
struct NamedLimit {
    std::string name;
    Expectation bound;
};
// Parses a limit for a metric of the brokers, such as "walrus_segments<=10".
Result<NamedLimit> parse_metric_limit(std::string_view text);
// Parses a limit for a step, such as "stall<50ms".  The name is that in StepFigures::values.
Result<NamedLimit> parse_step_limit(std::string_view text);

// Parses a limit for a fault injection run, such as "write_gap<2s".  The name is p50, p99, or a key
// of [availability].
Result<NamedLimit> parse_availability_limit(std::string_view text);

// Parses a count such as "500", "50k" or "1.5M".  Fails with kInvalidArgument.
Result<double> parse_count(std::string_view text);
// The same, but a fraction is an error.
Result<std::uint64_t> parse_whole_count(std::string_view text);

}  // namespace walrus::harness
