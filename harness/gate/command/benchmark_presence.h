// Tracks in which runs each build reported a benchmark, and judges the gaps.  This code is pure.
#pragma once

#include <cstdint>
#include <string>

#include "harness/gate/command/benchmark_output.h"

namespace walrus::harness {

class BenchmarkPresence {
public:
    // Records one pair of runs.  A null figure means that the output lacks the benchmark.
    void add(const BenchmarkFigure* base, const BenchmarkFigure* head);

    // Marks `row` as failed or left out, unless both builds had a result in all `pairs` pairs.
    // `removal` is the Perf-Accept line that allows the head to lack the benchmark, or null.
    void judge(std::uint32_t pairs, const Accepted* removal, GatedRow& row) const;

private:
    struct Runs {
        std::uint32_t results = 0;
        std::string error;  // The last error that the benchmark reported.

        void add(const BenchmarkFigure* figure);
        std::string describe_gap(std::string_view build, std::uint32_t pairs) const;
    };

    Runs base_;
    Runs head_;
};

}  // namespace walrus::harness
