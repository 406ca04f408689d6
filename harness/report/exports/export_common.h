// What the exporters share.
#pragma once

#include <string>
#include <vector>

#include "harness/report/chart_common.h"
#include "harness/report/exports/exports.h"

namespace walrus::harness {

// "disk/closed loop, 1 writer/walrus".
std::string export_line_name(const Line& line);
// The same as a file name: letters, digits, '-' and '.'.
std::string export_file_name(const Line& line, std::string_view extension);

std::string export_open_messaging(const RunResult& result, const Line& line);
std::string export_google_benchmark(const RunResult& result, const std::vector<Line>& lines);
std::string export_hdr(const Histogram& latency_ns);
// Returns what to append to a description of the line, such as ", saturated", or "".
std::string export_caveats(const Line& line);

}  // namespace walrus::harness
