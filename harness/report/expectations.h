// Checks the results of a run against the expectations of its rows, such as "p99<20ms".
#pragma once

#include <string>
#include <vector>

#include "harness/report/summary.h"

namespace walrus::harness {

struct ExpectationOutcome {
    std::string row;
    std::string system;
    std::string expectation;  // As the user wrote it.
    std::string measured;     // The value with its unit, or the reason why there is no value.
    bool met = false;
    bool is_client_bound = false;  // A rate was missed, but the client limited that rate.
};

// Returns one outcome for each expectation of each line, in the order of `lines`.  A line without
// the measured value, such as a skipped or failed one, does not meet the expectation.
std::vector<ExpectationOutcome> check_expectations(const RunResult& result,
                                                   const std::vector<Line>& lines);

// Returns "All 4 expectations were met" or "1 of 4 expectations was missed".
std::string expectations_summary(const std::vector<ExpectationOutcome>& outcomes);

}  // namespace walrus::harness
