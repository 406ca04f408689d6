// Removes secrets from the parts of a resilience scenario that a bundle stores.
#pragma once

#include <string>
#include <vector>

#include "harness/scenario/resilience.h"

namespace walrus::harness {

// Returns `text` unchanged if no system's settings hold a secret.  Otherwise returns the same
// scenario with the secrets masked, written anew without its comments.
std::string mask_scenario_text(const std::string& text);

// Returns the overrides with their secrets masked.  They still apply to the scenario.
std::vector<Override> mask_overrides(std::vector<Override> overrides);

// Masks the values of the system's secret settings wherever they appear in `message`.
std::string mask_secrets_in_message(std::string message, const SystemSpec& system);

}  // namespace walrus::harness
