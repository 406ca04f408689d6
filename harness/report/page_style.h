// The style sheet of report.html.
#pragma once

#include <string>
#include <string_view>

namespace walrus::harness {

std::string_view page_style();
// Returns the style sheet for the chart of who won as an SVG file of its own.
std::string standalone_chart_style();

}  // namespace walrus::harness
