// The steps of each search for the highest rate, with the reason why each passed or failed.
#pragma once

#include <string>

#include "harness/report/result.h"

namespace walrus::harness {

// Both return "" if the run has no search, or if its bundle holds no reasons.
std::string search_tables_text(const RunResult& result);
std::string search_tables_markdown(const RunResult& result);

}  // namespace walrus::harness
