// Finds a benchmark tool's JSON results among the other text that a program prints.
#pragma once

#include <nlohmann/json.hpp>
#include <string_view>
#include <vector>

#include "walrus/base/result.h"

namespace walrus::harness {

// Returns the elements of the JSON arrays in `text` that are objects with one of `keys`.  Any text
// may stand between the elements.  NaN and infinite numbers, which JSON lacks, become null.
//
// Fails with kInvalidArgument if such an element is malformed, or if the last array does not end.
Result<std::vector<nlohmann::json>> embedded_results(std::string_view text,
                                                     const std::vector<std::string>& keys);

}  // namespace walrus::harness
