// The top of the benchmark page: warnings, expectations, the opening lines, and one chart.
#pragma once

#include <string>
#include <vector>

#include "harness/report/summary.h"

namespace walrus::harness {

// The first chart shows which system was faster.  If nothing was compared, it shows latency against
// load.  Without a sweep over rates, it shows the latency of a single fixed rate, the busy
// resources of a single measurement, or the throughput.
std::string page_overview(const RunResult& result, const std::vector<Line>& lines);

}  // namespace walrus::harness
