// The settings of share groups.
#pragma once

#include <string>
#include <vector>

#include "walrus/node/config/config.h"

namespace walrus::node {

std::vector<Setting> share_settings();
// Adds a line for each contradiction among the settings.
void check_share_settings(const Config& config, std::vector<std::string>& problems);
// Returns the settings under the names that Kafka's brokers use.
std::vector<broker::ConfigEntry> share_broker_configs(const Config& config);

}  // namespace walrus::node
