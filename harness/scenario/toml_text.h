// Writes the parts of a scenario file, for scenarios that the harness generates.
#pragma once

#include <string>
#include <string_view>

#include "harness/scenario/scenario.h"

namespace walrus::harness {

// Returns `text` as a TOML string, with its quotes.
std::string toml_string(std::string_view text);

// Returns the [[system]] table of `system`, with one line for each setting.
std::string system_toml(const SystemSpec& system);

}  // namespace walrus::harness
