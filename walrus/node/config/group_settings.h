// The settings of consumer groups and of their committed offsets.
#pragma once

#include <cstdint>
#include <vector>

#include "walrus/node/config/config.h"

namespace walrus::node {

std::vector<Setting> group_settings();

// Returns the interval between checks for expired offsets that is in effect, in milliseconds.
std::uint64_t offsets_check_interval_ms(const Config& config);

}  // namespace walrus::node
