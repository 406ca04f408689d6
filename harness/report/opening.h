// The first lines of every report: the result, why a verdict is missing, and what the limit was.
#pragma once

#include <string>
#include <vector>

#include "harness/report/summary.h"

namespace walrus::harness {

struct Opening {
    std::vector<std::string> results;  // Which system was faster, and the rates of a small run.
    std::vector<std::string> limits;   // At most one sentence for each system.
};

Opening opening_of(const RunResult& result, const std::vector<Line>& lines);

// Returns true if the line was compared with a baseline, and neither got a verdict nor lost its
// ratio.  A lost ratio has its reason in the table.
bool lacks_verdict(const Line& line);
// Returns true if all such lines have the same reason.  The opening then gives that reason.
bool has_one_reason_for_no_verdict(const std::vector<Line>& lines);
// Returns true if the opening has the evidence for the limit of every line.
bool opening_has_all_limits(const std::vector<Line>& lines);

}  // namespace walrus::harness
