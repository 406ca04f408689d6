// The top of the benchmark page: warnings, expectations, the result in a sentence, and one chart.
#pragma once

#include <string>
#include <vector>

#include "harness/report/summary.h"

namespace walrus::harness {

struct PageOverview {
    std::string html;
    // The overview already has the charts of the run's only row.
    bool has_row_charts = false;
};

// The first chart shows which system was faster.  If nothing was compared, it shows latency against
// load.  Without a sweep over rates, it shows the throughput.
PageOverview page_overview(const RunResult& result, const std::vector<Line>& lines);

}  // namespace walrus::harness
