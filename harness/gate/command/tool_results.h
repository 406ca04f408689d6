// Parsers for Go, JMH, Criterion, pytest-benchmark, hyperfine and the generic JSON format.  They
// are pure.
//
// Each returns one figure for each result, including repetitions, and may throw json::exception.
// `side` is the path of the build, which is replaced with "{side}" in names.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "harness/gate/command/benchmark_figure.h"
#include "walrus/base/result.h"

namespace walrus::harness {

// Fails with kInvalidArgument if the JSON `text` has `key` with another value than `supported`.
Status check_schema_version(std::string_view text, std::string_view tool, std::string_view key,
                            int supported);

Result<std::vector<BenchmarkFigure>> parse_go(std::string_view text);
Result<std::vector<BenchmarkFigure>> parse_jmh(std::string_view text);
Result<std::vector<BenchmarkFigure>> parse_generic_json(std::string_view text,
                                                        const std::string& side);
std::vector<BenchmarkFigure> parse_criterion(std::string_view text);
Result<std::vector<BenchmarkFigure>> parse_pytest_benchmark(std::string_view text);
Result<std::vector<BenchmarkFigure>> parse_hyperfine(std::string_view text,
                                                     const std::string& side);

}  // namespace walrus::harness
