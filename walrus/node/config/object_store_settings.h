// The settings of tiered storage, checkpoints and restores.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "walrus/node/config/config.h"

namespace walrus::node {

std::vector<Setting> object_store_settings();
// Adds a line for each impossible combination of these settings.
void check_object_store_settings(const Config& config, std::vector<std::string>& problems);
// Returns the variables that the object store reads, from the "NAME=value" lines of an environment.
objectstore::Environment aws_environment(std::span<const std::string> variables);

}  // namespace walrus::node
