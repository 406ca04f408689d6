// Shows the history of gate results in the terminal, as JSON and as a section of the page.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>

#include "harness/trend/gate_trend.h"

namespace walrus::harness {

// Returns a table of the changes, and one of the rows.
std::string render_gate_trends(const GateTrends& trends);
// Returns every point and every change.
nlohmann::json gate_trends_json(const GateTrends& trends);
// Returns the same tables and a chart of each row, or "" if there is no row.
std::string gate_trends_section(const GateTrends& trends);

}  // namespace walrus::harness
