// Trends as a table for the terminal, as JSON and as a page.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>

#include "harness/trend/trend.h"

namespace walrus::harness {

inline constexpr const char* kTrendsSchema = "walrus.trends/v1";

// The latest figure of each line and its last change.
std::string render_trends(const Trends& trends);
// Every point and every change.
nlohmann::json trends_json(const Trends& trends);
// One self-contained page: a chart for each row, and the same table.
std::string render_trends_page(const Trends& trends);

}  // namespace walrus::harness
