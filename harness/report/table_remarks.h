// The remarks below a table.
#pragma once

#include <string>
#include <vector>

#include "harness/report/table_model.h"

namespace walrus::harness {

// Returns the failures, anomalies and warnings of `lines`.  With `explains_verdicts`, it adds
// the reasons for missing verdicts.
std::vector<std::string> remarks_of(const std::vector<TableLine>& lines, bool explains_verdicts);

// Returns what limited each line that has results, with the evidence.
std::vector<std::string> limits_of(const std::vector<TableLine>& lines);

}  // namespace walrus::harness
