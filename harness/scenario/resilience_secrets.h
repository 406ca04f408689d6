// Removes secrets from the scenario and from the JSON documents that a bundle stores.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "harness/driver/secrets.h"
#include "harness/scenario/resilience.h"

namespace walrus::harness {

// Returns `text` unchanged if its settings and commands hold no secret.  Otherwise returns the same
// scenario with the secrets masked, written anew without its comments.
std::string mask_scenario_text(const std::string& text, const SecretValues& secrets = {});

// Returns the overrides with their secrets masked.  They still apply to the scenario.
std::vector<Override> mask_overrides(std::vector<Override> overrides,
                                     const SecretValues& secrets = {});

// Masks the messages in a result or in a line of a history.  Names and keywords stay, so that the
// document can still be read if a password is a word such as "walrus".
void mask_messages(nlohmann::json& document, const SecretValues& secrets);

// Masks the messages in a file with one JSON document per line.  A missing file is not an error.
Status mask_message_lines(const std::string& path, const SecretValues& secrets);

}  // namespace walrus::harness
