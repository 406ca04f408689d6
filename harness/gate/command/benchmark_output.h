// Reads the results that other benchmark tools print.  This code is pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "harness/gate/gate_result.h"
#include "walrus/base/result.h"

namespace walrus::harness {

enum class OutputFormat {
    kTime,  // The output is ignored, and the process itself is measured.
    kGoogleBenchmark,
    kGo,
    kJmh,
};

struct BenchmarkFigure {
    std::string name;
    double value = 0;  // It is greater than 0, and more is better.
    FigureUnit unit = FigureUnit::kInverseSeconds;
    std::string error = {};  // The benchmark's own error message.  If it is set, `value` is 0.
};

// Returns one figure for each benchmark, in the order of the output.  A benchmark that ran several
// times gets its median.  Fails with kInvalidArgument if `text` has no result in that format.
Result<std::vector<BenchmarkFigure>> parse_benchmark_output(OutputFormat format,
                                                            std::string_view text);

}  // namespace walrus::harness
