// The remarks below a table.
#pragma once

#include <string>
#include <vector>

#include "harness/report/table_model.h"

namespace walrus::harness {

// Returns the failures, anomalies and warnings of `lines`, and the reasons for missing verdicts.
std::vector<std::string> remarks_of(const std::vector<TableLine>& lines);

}  // namespace walrus::harness
